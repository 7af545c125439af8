package room

import (
	"errors"
	"reflect"
	"testing"

	"outrider/mesh/envelope"
)

var deletion = Change{Kind: envelope.OpSetPolicy, Delete: true}

func TestOnlyTheOwnerDeletes(t *testing.T) {
	const all = "anna+ hans max+ olga* wim"
	a := company(t)
	if _, err := a.room().Draft(a.user("anna"), deletion); !errors.Is(err, ErrNotAllowed) {
		t.Errorf("a moderator's draft: %v", err)
	}
	a.put("anna", a.forge(deletion, a.grantOf("anna")))
	if a.room().Deleted {
		t.Error("a moderator has deleted it")
	}
	b, handed, backdated := a.fork(), a.fork(), a.fork()
	a.do("olga", deletion)
	b.do("max", title("Bravo"))
	r := meet(all, a, b)
	if _, err := r.Draft(a.user("olga"), title("x")); !r.Deleted || r.MayWrite(a.user("olga")) || !errors.Is(err, ErrDeleted) {
		t.Errorf("after the owner's deletion: %+v, %v", r.View, err)
	}
	a.do("hans", merge)

	handed.do("olga", handed.make(Owner, "hans"))
	backdated.do("olga", deletion)
	if meet("anna+ hans* max+ olga+ wim", handed, backdated).Deleted {
		t.Error("a former owner has deleted it")
	}
}

func TestPetitionIsWhatAppointDrafts(t *testing.T) {
	s := company(t)
	s.do("olga", title("Bravo"))
	want, err := s.room().Appoint(s.user("hans"))
	s.must(err)
	p, err := ReadPetition(network, s.ops[0].raw, s.user("hans"), want.Parents)
	if err != nil || p.Title != "Alpha" || !reflect.DeepEqual(p.Op, want) {
		t.Errorf("%+v, %v", p, err)
	}
	if owner, err := Appointed(s.sign("admin", p.Op)); err != nil || owner != s.user("hans") {
		t.Errorf("appointed: %v, %v", owner, err)
	}
	for name, c := range map[string]struct {
		create  []byte
		parents []Hash
	}{"no operation": {nil, want.Parents}, "no create": {s.ops[1].raw, want.Parents}, "no parent": {s.ops[0].raw, nil}, "17 parents": {s.ops[0].raw, make([]Hash, 17)}} {
		if _, err := ReadPetition(network, c.create, s.user("hans"), c.parents); err == nil {
			t.Errorf("%s is read", name)
		}
	}
}

func TestIdOfADefaultRoom(t *testing.T) {
	id := Default(network, "convoy", "Convoy")
	if want := "73bb0a411e952c1b33b669c52d204619"; id.String() != want {
		t.Errorf("%s, want %s", id, want)
	}
	if id == Default(network, "convo", "yConvoy") || id == Default(network, "", "Convoy") {
		t.Error("two rooms have one id")
	}
}
