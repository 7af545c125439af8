package content

import (
	"reflect"
	"testing"

	"outrider/mesh/identity"
)

func TestRecordOfAConference(t *testing.T) {
	secret, pass := make([]byte, conferenceSecretSize), make([]byte, conferencePassSize)
	for _, c := range []struct {
		status CallStatus
		k      Conference
		good   bool
	}{
		{CallStarting, Conference{Secret: secret, Pass: pass, Invite: true, Video: true}, true},
		{CallCompleted, Conference{}, true},
		{CallStarting, Conference{}, false},
		{CallStarting, Conference{Secret: secret, Pass: secret}, false},
		{CallMissed, Conference{Secret: secret}, false},
	} {
		want := CallRecord{Status: c.status, Conference: &c.k}
		body, err := identity.Marshal(wireCallRecord{Call: want.Call[:], Status: uint64(c.status), Conference: &c.k})
		if err != nil {
			t.Fatal(err)
		}
		got, err := ParseCallRecord(body)
		if _, refused := want.Encode(); (err == nil) != c.good || (refused == nil) != c.good || c.good && !reflect.DeepEqual(got, want) {
			t.Errorf("%+v: %+v, %v, %v", c, got, err, refused)
		}
	}
}
