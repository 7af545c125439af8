package stranger

import (
	"encoding/hex"
	"encoding/json"
	"maps"
	"os"
	"strings"
	"testing"
)

func TestRoomVectors(t *testing.T) {
	raw, err := os.ReadFile("../../mesh/envelope/room/testdata/rooms.json")
	if err != nil {
		t.Fatal(err)
	}
	var v struct {
		Network string
		Signers []struct {
			Key, User string
			Admin     bool
		}
		Rooms []struct {
			Name, ID, Title  string
			Operations, Void []string
			Refused          map[string]string
			Members          map[string]int
			Deleted          bool
		}
	}
	if err := json.Unmarshal(raw, &v); err != nil || len(v.Rooms) == 0 {
		t.Fatalf("%d rooms: %v", len(v.Rooms), err)
	}
	unhex := func(s string) []byte {
		b, err := hex.DecodeString(s)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	var signers []Signer
	for _, s := range v.Signers {
		signers = append(signers, Signer{Key: [32]byte(unhex(s.Key)), User: ID(unhex(s.User)), Admin: s.Admin})
	}
	for _, want := range v.Rooms {
		l := NewRoomLog([32]byte(unhex(v.Network)), ID(unhex(want.ID)), signers)
		for i, op := range want.Operations {
			if err := l.Add(unhex(op)); err != nil {
				t.Fatalf("%s: operation %d: %v", want.Name, i, err)
			}
		}
		for op, class := range want.Refused {
			if err := l.Add(unhex(op)); err == nil || !strings.HasPrefix(err.Error(), class) {
				t.Errorf("%s: %v, want %s: %s", want.Name, err, class, op)
			}
		}
		members, voided := map[ID]int{}, map[Hash]bool{}
		for u, role := range want.Members {
			members[ID(unhex(u))] = role
		}
		for _, h := range want.Void {
			voided[Hash(unhex(h))] = true
		}
		if got := l.Judge(Facts{}); got.Title != want.Title || got.Deleted != want.Deleted || !maps.Equal(got.Members, members) || !maps.Equal(got.Void, voided) {
			t.Errorf("%s: %q, members %x, void %v; want %q, %x, %v", want.Name, got.Title, got.Members, got.Void, want.Title, members, voided)
		}
	}
}
