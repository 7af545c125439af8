package bundle

import (
	"bytes"
	"testing"
)

func TestHintSurvivesTheWireAndLeavesLaterFieldsAlone(t *testing.T) {
	plain := Hop{Age: 70000, Count: 200, Budget: 32}
	for size := range MaxHint + 2 {
		hint := bytes.Repeat([]byte{7}, size)
		back, err := ParseHop(plain.WithHint([]byte{1}).WithHint(hint).Next(1).Append(nil))
		if err != nil || !bytes.Equal(back.Hint(), hint[:min(size, MaxHint)]) {
			t.Fatalf("%d bytes: %x, %v", size, back.Hint(), err)
		}
		if !bytes.Equal(back.WithHint(nil).Append(nil), plain.Next(1).Append(nil)) {
			t.Errorf("%d bytes: removing the hint leaves something", size)
		}
	}
	for _, later := range [][]byte{{0x84, 0, 0, 0, 5}, {0x85, 0, 0, 0, 0x41, 1, 5}} {
		h, err := ParseHop(later)
		if err != nil || !bytes.Equal(h.WithHint(nil).Append(nil), later) {
			t.Errorf("%x is changed: %v", later, err)
		}
	}
}

func FuzzHint(f *testing.F) {
	f.Add(Hop{}.WithHint([]byte{1, 2, 3, 4}).Append(nil))
	f.Fuzz(func(t *testing.T, raw []byte) {
		h, err := ParseHop(raw)
		if err != nil {
			return
		}
		if _, err := ParseHop(h.WithHint(h.Hint()).Append(nil)); err != nil {
			t.Fatal(err)
		}
	})
}
