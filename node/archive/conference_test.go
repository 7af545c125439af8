package archive

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"net/netip"
	"strings"
	"testing"

	"outrider/media/conference"
	"outrider/mesh/envelope/content"
	"outrider/node/chat"
	"outrider/offline/compliance"
)

// Start, invitation and end are one record each, which name the start; none has the secret.
func TestC08RecordsOfAConference(t *testing.T) {
	m := conference.Meeting{Host: anEntry(chat.TypeCall).From.ID}
	copy(m.Secret[:], strings.Repeat("secret", 6))
	record := func(status content.CallStatus, k content.Conference) *compliance.Record {
		rs := theRecorder.Records(callOf(func(c *chat.Call) { c.ID, c.Status, c.Conference = m.ID(), status, &k }))
		line, err := json.Marshal(rs)
		if err != nil || len(rs) != 1 || rs[0].MsgType != compliance.TypeCall || rs[0].Call.Status != int(status) {
			t.Fatalf("status %d: %s, %v", status, line, err)
		}
		for _, form := range []string{"secret", hex.EncodeToString(m.Secret[:6]), base64.StdEncoding.EncodeToString(m.Secret[:6])} {
			if strings.Contains(string(line), form) {
				t.Errorf("the secret is in %s", line)
			}
		}
		return rs[0]
	}
	start := record(content.CallStarting, content.Conference{Secret: m.Secret[:]})
	if start.Call.StartMsgID != "" || len(start.Participants()) != 2 {
		t.Errorf("the start: %+v", start.Call)
	}
	invite := record(content.CallStarting, content.Conference{Secret: m.Secret[:], Invite: true})
	if c := invite.Call; invite.MessageID == start.MessageID || c.StartMsgID != start.MessageID || c.InviteMsgID != start.MessageID {
		t.Errorf("an invitation: %+v", c)
	}
	for _, status := range []content.CallStatus{content.CallCompleted, content.CallMissed, content.CallCancelled} {
		if c := record(status, content.Conference{}).Call; c.StartMsgID != start.MessageID || *c.Duration != 74 {
			t.Errorf("an end: %+v", c)
		}
	}
	if record(content.CallStarting, content.Conference{Secret: make([]byte, 32)}).MessageID == start.MessageID {
		t.Error("who has only the id writes the start")
	}
}

func TestC08StartHasTheAddress(t *testing.T) {
	for _, want := range [][2]string{{"192.0.2.1:7412", ""}, {"", "[2001:db8::1]:7412"}, {}} {
		for _, k := range []*content.Conference{nil, {}, {Invite: true}} {
			address, _ := netip.ParseAddrPort(want[0] + want[1])
			c := theRecorder.Records(callOf(func(c *chat.Call) { c.Status, c.Conference, c.Address = content.CallStarting, k, address }))[0].Call
			if [2]string{c.CallURI, c.CallURIIPv6} != want {
				t.Errorf("%+v, want %q", c, want)
			}
		}
	}
}
