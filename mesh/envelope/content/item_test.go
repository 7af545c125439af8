package content

import (
	"encoding/hex"
	"reflect"
	"strings"
	"testing"
)

func TestItemAndUnitVectors(t *testing.T) {
	item := Item{Space: "map", Key: "k", Body: []byte{1}, Lead: 2, Personal: true}
	if b, err := item.Encode(); err != nil || hex.EncodeToString(b) != "a501636d617002616b034101040205f5" {
		t.Errorf("%x, %v", b, err)
	}
	for _, bad := range []Item{{Key: "k"}, {Space: "map", Key: "a\nb"}, {Space: "map", Key: strings.Repeat("k", MaxItemName+1)}, {Space: "map", Key: "k", Lead: MaxItemVersion + 1}} {
		if _, err := bad.Encode(); err == nil {
			t.Errorf("%.40v is an item", bad)
		}
	}
	for want, u := range map[string]Unit{
		"0000000a0a0a412d31": {UID: "A-1"},
		"":                   {},
		"015155":             {Track: 1, Battery: 81, Team: "Red", Role: "Medic"},
		"0000a0612d660a0a58": {Team: "Cyan", Role: "X", Type: "a-f"},
	} {
		if b := u.Encode(); hex.EncodeToString(b) != want || ParseUnit(b) != u {
			t.Errorf("%+v is %x, and then %+v", u, b, ParseUnit(b))
		}
	}
}

func FuzzItem(f *testing.F) {
	b, _ := Item{Space: "map", Key: "k", Body: []byte{1}}.Encode()
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		i, err := ParseItem(b)
		if err != nil || len(i.Body) == 0 {
			return
		}
		b, err = i.Encode()
		if again, _ := ParseItem(b); err != nil || !reflect.DeepEqual(i, again) {
			t.Fatalf("%+v became %+v, %v", i, again, err)
		}
	})
}

func FuzzUnit(f *testing.F) {
	f.Add([]byte("\x01\x51\x50a-f-A\n\nPilot"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if u := ParseUnit(b); ParseUnit(u.Encode()) != u {
			t.Fatalf("%+v became %+v", u, ParseUnit(u.Encode()))
		}
	})
}
