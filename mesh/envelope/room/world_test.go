package room

import (
	"crypto/sha256"
	"encoding/binary"
	"reflect"
	"slices"
	"strings"
	"testing"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
)

var network = identity.NetworkID{7}

// A world is people, each with one device. Who is called "admin" is one. A name with a
// slash is a further device of the user before it.
type world struct {
	t       testing.TB
	keys    map[string]identity.PrivateKey
	signers map[identity.DeviceID]Signer
	names   map[identity.UserID]string
	made    uint64
	facts   Facts
}

func newWorld(t testing.TB) *world {
	return &world{
		t: t, keys: map[string]identity.PrivateKey{}, signers: map[identity.DeviceID]Signer{}, names: map[identity.UserID]string{},
		facts: Facts{Ended: map[identity.UserID]bool{}, Revoked: map[identity.DeviceID]bool{}},
	}
}

func (w *world) user(name string) identity.UserID {
	name, _, _ = strings.Cut(name, "/")
	h := sha256.Sum256([]byte("user " + name))
	w.names[identity.UserID(h[:16])] = name
	return identity.UserID(h[:16])
}

func (w *world) users(names string) (us []identity.UserID) {
	for name := range strings.FieldsSeq(names) {
		us = append(us, w.user(name))
	}
	slices.SortFunc(us, identity.UserID.Compare)
	return us
}

func (w *world) key(name string) identity.PrivateKey {
	if _, ok := w.keys[name]; !ok {
		k := identity.PrivateKeyFromSeed(sha256.Sum256([]byte("device " + name)))
		w.keys[name], w.signers[k.Public().DeviceID()] = k, Signer{k.Public(), w.user(name), strings.HasPrefix(name, "admin")}
	}
	return w.keys[name]
}

func (w *world) signer(d identity.DeviceID) (Signer, bool) {
	s, ok := w.signers[d]
	return s, ok
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) sign(name string, o envelope.Op) envelope.SignedOp {
	w.t.Helper()
	w.made++
	binary.BigEndian.PutUint64(o.Nonce[8:], w.made)
	if o.Sent == 0 {
		o.Sent = 1_800_000_000_000 + w.made
	}
	s, err := envelope.SignOp(network, w.key(name), o)
	w.must(err)
	return s
}

// A side is a replica.
type side struct {
	*world
	*Log
}

// found makes a room or group whose owner is olga.
func (w *world) found(group bool) side {
	w.t.Helper()
	o, err := Create(Edit{Title: new("Alpha")}, group)
	w.must(err)
	first := w.sign("olga", o)
	s := side{w, NewLog(network, Of(first), w.signer)}
	w.must(s.Add(first.Raw))
	return s
}

// company is a room with the moderators anna and max, and the members hans and wim.
func company(t testing.TB) side {
	s := newWorld(t).found(false)
	s.do("olga", s.add(Moderator, "anna max"))
	s.do("olga", s.add(Member, "hans wim"))
	return s
}

func (s side) empty() side { return side{s.world, NewLog(network, s.id, s.world.signer)} }

// fork returns a replica that knows what this one knows now.
func (s side) fork() side {
	s.t.Helper()
	f := s.empty()
	f.hear(s)
	return f
}

func (s side) hear(others ...side) {
	s.t.Helper()
	for _, o := range others {
		for _, raw := range o.All() {
			s.must(s.Add(raw))
		}
	}
}

func (s side) room() *Room { return s.Judge(s.facts) }

func (s side) do(name string, c Change) Hash {
	s.t.Helper()
	o, err := s.room().Draft(s.user(name), c)
	s.must(err)
	return s.put(name, o)
}

func (s side) put(name string, o envelope.Op) Hash {
	s.t.Helper()
	signed := s.sign(name, o)
	s.must(s.Add(signed.Raw))
	return signed.Hash
}

func (s side) appoint(admin, owner string) Hash {
	s.t.Helper()
	o, err := s.room().Appoint(s.user(owner))
	s.must(err)
	return s.put(admin, o)
}

// forge drafts what Draft would refuse.
func (s side) forge(c Change, grant Hash, parents ...Hash) envelope.Op {
	s.t.Helper()
	if parents == nil {
		for _, h := range s.room().heads {
			parents = append(parents, h.hash)
		}
	}
	body, err := c.encode(grant)
	s.must(err)
	return envelope.Op{Kind: c.Kind, Conversation: s.id, Parents: parents, Body: body}
}

func (s side) grantOf(name string) Hash { return s.room().seats[s.user(name)].grant.hash }

func (w *world) add(r Role, names string) Change {
	return Change{Kind: envelope.OpAdd, Users: w.users(names), Role: r}
}

func (w *world) remove(names string) Change {
	return Change{Kind: envelope.OpRemove, Users: w.users(names)}
}

func (w *world) make(r Role, names string) Change {
	return Change{Kind: envelope.OpSetRole, Users: w.users(names), Role: r}
}

func edit(e Edit) Change { return Change{Kind: envelope.OpSetPolicy, Edit: e} }

func title(s string) Change { return edit(Edit{Title: &s}) }

var (
	merge = Change{Kind: envelope.OpMerge}
	leave = Change{Kind: envelope.OpLeave}
)

// who writes the members by name: an owner with a star, a moderator with a plus.
func (w *world) who(seats []Seat) string {
	var names []string
	for _, m := range seats {
		names = append(names, w.names[m.User]+[...]string{Member: "", Moderator: "+", Owner: "*"}[m.Role])
	}
	slices.Sort(names)
	return strings.Join(names, " ")
}

// meet lets sides hear each other, each in another order, and demands one view with
// these members.
func meet(want string, sides ...side) *Room {
	t := sides[0].t
	t.Helper()
	var before []side
	for _, s := range sides {
		before = append(before, s.fork())
	}
	for i, s := range sides {
		s.hear(before[i:]...)
		s.hear(before[:i]...)
	}
	r := sides[0].room()
	for _, s := range sides[1:] {
		if !reflect.DeepEqual(s.room().View, r.View) {
			t.Fatalf("two views:\n%+v\n%+v", r.View, s.room().View)
		}
	}
	if got := sides[0].who(r.Members); got != want {
		t.Fatalf("members: %s\nwant:    %s", got, want)
	}
	return r
}
