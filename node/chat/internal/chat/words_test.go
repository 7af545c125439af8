package chat

import (
	"errors"
	"testing"
	"time"
)

func TestIDs(t *testing.T) {
	m, c := MessageID{7, 1}, ConversationID{0xfe, 15: 1}
	if got, err := ParseMessageID(m.String()); err != nil || got != m {
		t.Errorf("%v, %v", got, err)
	}
	if got, err := ParseConversationID(c.String()); err != nil || got != c {
		t.Errorf("%v, %v", got, err)
	}
	for _, bad := range []string{"", "x", m.String() + "a", m.String()[1:], "0" + m.String()[1:]} {
		if _, err := ParseMessageID(bad); !errors.Is(err, ErrInvalid) {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestLocationRoundTrip(t *testing.T) {
	for _, l := range []Location{{}, {Lat: -90, Lon: 180}, {Lat: 48.1371541, Lon: 11.5761242, AccuracyM: 12, Note: "n", Live: true}, {AccuracyM: 1 << 31}} {
		b, err := EncodeLocation(l, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		got := LocationView(b)
		if got != nil {
			got.Fix = nil // TestFixRoundTrip
		}
		l.AccuracyM = min(l.AccuracyM, 42949673)
		if got == nil || *got != l {
			t.Errorf("%+v became %+v", l, got)
		}
	}
}

func FuzzKeystore(f *testing.F) {
	f.Add([]byte{0xa0})
	f.Fuzz(func(t *testing.T, b []byte) {
		if k, err := parseKeystore(b); err == nil && k.Device.IsZero() {
			t.Error("keys without a device key")
		}
	})
}
