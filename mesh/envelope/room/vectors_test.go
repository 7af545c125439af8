package room

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

var update = flag.Bool("update", false, "rewrite testdata/rooms.json")

const vectorFile = "testdata/rooms.json"

type vectors struct {
	Network string         `json:"network"`
	Signers []vectorSigner `json:"signers"`
	Rooms   []vectorRoom   `json:"rooms"`
}

type vectorSigner struct {
	Key   string `json:"key"`
	User  string `json:"user"`
	Admin bool   `json:"admin,omitempty"`
}

type vectorRoom struct {
	Name       string            `json:"name"`
	ID         string            `json:"id"`
	Operations []string          `json:"operations"`
	Refused    map[string]string `json:"refused,omitempty"` // operation: class
	Title      string            `json:"title"`
	Members    map[string]Role   `json:"members"`
	Void       []string          `json:"void,omitempty"` // hashes of changes
	Deleted    bool              `json:"deleted,omitempty"`
}

func class(err error) string {
	for name, c := range map[string]error{"malformed": envelope.ErrMalformed, "forged": envelope.ErrForged, "unsupported": envelope.ErrUnsupported} {
		if errors.Is(err, c) {
			return name
		}
	}
	return fmt.Sprint(err)
}

func (v *vectorRoom) judged(r *Room) {
	v.Title, v.Members, v.Void, v.Deleted = r.Title, map[string]Role{}, nil, r.Deleted
	for _, m := range r.Members {
		v.Members[hex.EncodeToString(m.User[:])] = m.Role
	}
	for _, s := range r.Steps {
		if !s.Stood {
			v.Void = append(v.Void, hex.EncodeToString(s.Hash[:]))
		}
	}
}

func writeVectors(t *testing.T) {
	v := vectors{Network: hex.EncodeToString(network[:])}
	start := company(t)
	type story struct {
		name string
		play func(a, b side)
	}
	tell := func(c story) {
		a, b := start.fork(), start.fork()
		c.play(a, b)
		a.hear(b)
		r := vectorRoom{Name: c.name, ID: a.id.String()}
		for _, o := range a.ops {
			r.Operations = append(r.Operations, hex.EncodeToString(o.raw))
		}
		r.judged(a.room())
		v.Rooms = append(v.Rooms, r)
	}
	for _, c := range []story{
		{"a removal wins over an add beside it", func(a, b side) { a.do("anna", a.remove("hans")); b.do("olga", b.add(Moderator, "hans")) }},
		{"backdated operations are void", func(a, b side) {
			a.do("anna", a.remove("max"))
			b.do("max", b.remove("hans"))
			b.do("max", title("mine"))
		}},
		{"a removal that was seen in time stands", func(a, b side) {
			a.do("anna", a.remove("max"))
			b.do("max", b.remove("hans"))
			b.do("wim", merge)
		}},
		{"two remove each other", func(a, b side) { a.do("anna", a.remove("max")); b.do("max", b.remove("anna hans")) }},
		{"two remove each other, one is seen", func(a, b side) {
			a.do("anna", a.remove("max"))
			a.do("hans", merge)
			b.do("max", b.remove("anna"))
		}},
		{"the owner's title wins", func(a, b side) { a.do("olga", title("Bravo")); b.do("max", title("Charlie")) }},
		{"handed to two", func(a, b side) { a.do("olga", a.make(Owner, "hans")); b.do("olga", b.make(Owner, "wim")) }},
		{"an admin names the owner", func(a, b side) { a.appoint("admin", "hans"); b.do("olga", b.make(Owner, "wim")) }},
	} {
		tell(c)
	}
	s, anna := start, start.grantOf("anna")
	v.Rooms[0].Refused = map[string]string{}
	for _, raw := range [][]byte{
		s.sign("stranger", s.forge(merge, anna)).Raw, s.sign("hans", s.forge(s.remove("wim"), s.grantOf("hans"))).Raw,
		s.sign("anna", s.forge(title("a\u202eb"), anna)).Raw, s.sign("anna", s.forge(s.add(Owner, "wim"), anna)).Raw,
		s.sign("anna", s.forge(s.add(4, "wim"), anna)).Raw,
	} {
		v.Rooms[0].Refused[hex.EncodeToString(raw)] = class(s.Add(raw))
	}
	tell(story{"the owner deletes it", func(a, b side) { a.do("olga", deletion); b.do("anna", b.remove("hans")) }})
	tell(story{"a moderator does not", func(a, _ side) { a.put("anna", a.forge(deletion, anna)) }})
	tell(story{"nor does a former owner", func(a, b side) { a.do("olga", a.make(Owner, "hans")); b.do("olga", deletion) }})
	for _, who := range s.signers {
		v.Signers = append(v.Signers, vectorSigner{hex.EncodeToString(who.Key[:]), hex.EncodeToString(who.User[:]), who.Admin})
	}
	slices.SortFunc(v.Signers, func(a, b vectorSigner) int { return strings.Compare(a.Key, b.Key) })
	text, err := json.MarshalIndent(v, "", " ")
	s.must(errors.Join(err, os.MkdirAll("testdata", 0o755), os.WriteFile(vectorFile, append(text, '\n'), 0o644)))
}

func TestVectors(t *testing.T) {
	if *update {
		writeVectors(t)
	}
	w := newWorld(t)
	unhex := func(s string) []byte {
		b, err := hex.DecodeString(s)
		w.must(err)
		return b
	}
	text, err := os.ReadFile(vectorFile)
	w.must(err)
	var v vectors
	w.must(json.Unmarshal(text, &v))
	for _, s := range v.Signers {
		key := identity.PublicKey(unhex(s.Key))
		w.signers[key.DeviceID()] = Signer{key, identity.UserID(unhex(s.User)), s.Admin}
	}
	if len(v.Rooms) == 0 {
		t.Fatal("no vectors")
	}
	for _, want := range v.Rooms {
		l := NewLog(identity.NetworkID(unhex(v.Network)), envelope.ConversationID(unhex(want.ID)), w.signer)
		for _, o := range slices.Backward(want.Operations) {
			w.must(l.Add(unhex(o)))
		}
		for o, why := range want.Refused {
			if got := class(l.Add(unhex(o))); got != why {
				t.Errorf("%s: %s, want %s", want.Name, got, why)
			}
		}
		got := want
		if got.judged(l.Judge(Facts{})); !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %q, void %v", want.Name, got.Members, got.Title, got.Void)
		}
	}
}
