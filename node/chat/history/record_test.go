package history

import (
	"bytes"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

func TestPadding(t *testing.T) {
	for n := range 3 * rowPad {
		b := bytes.Repeat([]byte{0x80}, n)
		p := Pad(b)
		if len(p)%rowPad != 0 || len(p) <= n || len(p) > n+rowPad {
			t.Fatalf("%d bytes padded to %d", n, len(p))
		}
		if got, err := unpad(p); err != nil || !bytes.Equal(got, b) {
			t.Fatalf("%d: %v", n, err)
		}
	}
	for _, bad := range [][]byte{nil, {0}, {0, 0}, {0x80, 1}} {
		if _, err := unpad(bad); err == nil {
			t.Errorf("%v is unpadded", bad)
		}
	}
}

// What an attacker puts in the place of a row's plaintext, having the key, is
// decoded or refused.
func FuzzRow(f *testing.F) {
	good, err := identity.Marshal(&Record{Msg: chat.MessageID{1}, Type: chat.TypeText, Text: "x", Sealed: &SealedRecord{}, Devices: []DeviceRecord{{}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(Pad(good))
	f.Add([]byte{0x80})
	f.Fuzz(func(t *testing.T, b []byte) {
		r := new(Record)
		if err := decodePadded(b, r); err != nil {
			return
		}
		again, err := identity.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		if err := decodePadded(Pad(again), new(Record)); err != nil {
			t.Fatalf("what was read cannot be written and read: %v", err)
		}
	})
}

func FuzzContent(f *testing.F) {
	f.Add(uint64(1), []byte{0xa1, 1, 0x61, 'x'})
	f.Add(uint64(3), make([]byte, 38))
	f.Fuzz(func(t *testing.T, kind uint64, body []byte) {
		r := &Record{}
		if r.FillContent(envelope.Inner{Type: envelope.Type(kind), Body: body}) != nil || r.Type == "" {
			return
		}
		in, err := r.Inner()
		if err != nil {
			t.Fatalf("what was received cannot be sent: %v", err)
		}
		if err := (&Record{}).FillContent(in); err != nil {
			t.Fatalf("what was sent again cannot be read: %v", err)
		}
		r.Live()
	})
}

// What began since the start goes on as it is, whatever row it is part of.
func TestNapLeavesWhatBeganSince(t *testing.T) {
	const began, off, note = 1000, 5000, int64(ExpiredNote / time.Second)
	n := Nap{began: began * 1000, off: off}
	old := Record{Run: 1, At: 500_000, Ends: 9000, BurnEnds: 8000, Burn: 7200, Sealed: &SealedRecord{At: 500}, Past: []SealedRecord{{At: 400}}}
	n.age(&old)
	n.age(&old) // counts once
	if old.At != -4_500_000 || old.Ends != 4000 || old.BurnEnds != 3000 || old.Sealed.At != -4500 || old.Past[0].At != -4600 {
		t.Errorf("old: %+v, sealed %+v", old, old.Sealed)
	}
	read := Record{Run: 1, At: 500_000, Ends: 90_000, BurnEnds: 1100 + 7200, Burn: 7200, Sealed: &SealedRecord{At: 1200}}
	n.age(&read)
	if read.Ends != 85_000 || read.BurnEnds != 1100+7200 || read.Sealed.At != 1200 {
		t.Errorf("read and sealed again since: %+v, sealed %+v", read, read.Sealed)
	}
	ended := Record{Run: 1, Ends: 1100 + note, Note: 100 + note}
	n.age(&ended)
	if ended.Ends != 1100+note || ended.Ends-ended.Note != 1000-off {
		t.Errorf("ended since: %+v", ended)
	}
	fresh := Record{Run: n.began, At: n.began, Ends: 2000}
	n.age(&fresh)
	if fresh.Ends != 2000 || fresh.At != n.began {
		t.Errorf("fresh: %+v", fresh)
	}
}
