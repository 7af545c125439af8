package room

import (
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"outrider/mesh/envelope"
)

// A history is a room that lives through splits, drawn from a seed.
type history struct {
	*world
	rand   *rand.Rand
	people []string
	sides  []side
	states []*Room // all that any side ever saw
	raws   [][]byte
	cheats bool // members also draft from old states, and what Draft refuses
}

func newHistory(t *testing.T, seed uint64) *history {
	h := &history{world: newWorld(t), rand: rand.New(rand.NewPCG(seed, 12)), people: []string{"olga"}, cheats: seed%2 == 0}
	for i := range 4 + h.rand.IntN(8) {
		h.people = append(h.people, fmt.Sprint("p", i))
	}
	s := h.found(seed%5 == 0)
	role := Moderator
	if s.room().Group {
		role = Member
	}
	s.do("olga", h.add(role, "p0 p1 p2"))
	h.raws = s.All()
	for range 2 + h.rand.IntN(4) {
		h.sides = append(h.sides, s.fork())
	}
	for range 60 {
		if a, b := pick(h, h.sides), pick(h, h.sides); h.rand.IntN(5) == 0 {
			a.hear(b)
		} else {
			h.act(a)
		}
	}
	return h
}

func pick[T any](h *history, from []T) T { return from[h.rand.IntN(len(from))] }

func (h *history) change() Change {
	who := pick(h, h.people)
	return pick(h, []Change{
		h.add(Member, who), h.add(Member, who+" p3"), h.add(Moderator, who), h.add(Moderator, who), h.remove(who), h.remove(who), h.remove(who),
		h.make(Moderator, who), h.make(Member, who), title(fmt.Sprint("t", h.made)), edit(Edit{Burn: new(uint32(h.made))}), merge, merge, merge, leave,
		pick(h, []Change{h.make(Owner, who), merge}),
	})
}

// act lets a member try a change. An honest one has what was asked for.
func (h *history) act(s side) {
	now := s.room()
	h.states = append(h.states, now)
	from := now
	if h.cheats && h.rand.IntN(4) == 0 {
		from = pick(h, h.states)
	}
	by, c := pick(h, from.Members).User, h.change()
	name := h.names[by]
	o, err := from.Draft(by, c)
	switch {
	case h.rand.IntN(60) == 0:
		name, c = pick(h, []string{"admin", "admin2"}), h.make(Owner, name)
		o, err = from.Appoint(by)
	case err != nil && h.cheats && c.check() == nil:
		o, err = from.draft(c, from.seats[by].grant)
		from = nil
	}
	if err != nil {
		return
	}
	signed := h.sign(name, o)
	h.raws = append(h.raws, signed.Raw)
	if err := s.Add(signed.Raw); from == now {
		h.must(err)
		h.tookEffect(s.room(), by, c)
	}
}

func (h *history) tookEffect(r *Room, by [16]byte, c Change) {
	ok := true
	for _, u := range c.Users {
		if c.Kind == envelope.OpRemove || c.demotes() {
			ok = ok && r.Role(u) == c.Role
		} else {
			ok = ok && r.Role(u) >= c.Role
		}
	}
	if !ok || c.Kind == envelope.OpLeave && r.Role(by) != Outside || c.Edit.Title != nil && r.Title != *c.Edit.Title {
		h.t.Errorf("%s made %+v, and the room is %s, %q", h.names[by], c, h.who(r.Members), r.Title)
	}
}

// shuffled is a replica that got everything in some order, some of it twice.
func (h *history) shuffled() side {
	s := h.sides[0].empty()
	raws := append(slices.Clone(h.raws), h.raws[:h.rand.IntN(len(h.raws))]...)
	h.rand.Shuffle(len(raws), func(i, j int) { raws[i], raws[j] = raws[j], raws[i] })
	for _, raw := range raws {
		_ = s.Add(raw) // what cheats made may be refused
		if h.rand.IntN(40) == 0 {
			s.room()
		}
	}
	return s
}

func TestReplicasEndEqual(t *testing.T) {
	t.Parallel()
	seeds := 40
	if n, err := strconv.Atoi(os.Getenv("ROOM_SEEDS")); err == nil {
		seeds = n
	}
	var void, backdated int
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			h := newHistory(t, seed)
			if seed%7 == 0 {
				h.facts.Revoked[h.key("p1").Public().DeviceID()] = true
			}
			one := h.shuffled()
			r := one.room()
			for _, s := range append(h.sides, h.shuffled()) {
				for _, raw := range h.raws {
					_ = s.Add(raw)
				}
				if !reflect.DeepEqual(s.room().View, r.View) {
					t.Fatalf("two views: %s and %s", h.who(r.Members), h.who(s.room().Members))
				}
			}
			h.isSound(one, r)
			backdated += h.outsidersChangeNothing(one)
			void += len(slices.DeleteFunc(slices.Clone(r.Steps), func(s Step) bool { return s.Stood }))
		})
	}
	if void < seeds || backdated < seeds {
		t.Errorf("the histories are too tame: %d void steps, %d backdated", void, backdated)
	}
}

// isSound holds a room against its steps.
func (h *history) isSound(s side, r *Room) {
	if !slices.ContainsFunc(r.Members, func(m Seat) bool { return m.Role == Owner }) {
		h.t.Errorf("no owner among %s", h.who(r.Members))
	}
	stood := map[Hash]bool{}
	for _, step := range r.Steps {
		stood[step.Hash] = step.Stood
	}
	for _, m := range r.Members {
		since := s.held[m.Since]
		if !stood[m.Since] || !slices.Contains(since.targets(), m.User) {
			h.t.Errorf("nothing that stands has let %s in", h.names[m.User])
		}
		for _, step := range r.Steps {
			if step.Stood && step.Kind == envelope.OpRemove && slices.Contains(step.Users, m.User) && m.Role != Owner && !since.follows(s.held[step.Hash]) {
				h.t.Errorf("%s is in by an add that did not know of a removal", h.names[m.User])
			}
		}
	}
}

// outsidersChangeNothing has the owner remove somebody, who then drafts from every state
// in which they were a member.
func (h *history) outsidersChangeNothing(s side) (tried int) {
	r := s.room()
	owner := r.Members[slices.IndexFunc(r.Members, func(m Seat) bool { return m.Role == Owner })].User
	out := pick(h, r.Members)
	if out.Role == Owner || len(h.facts.Revoked) > 0 { // anybody can vouch for a revoked key
		return 0
	}
	s.do(h.names[owner], h.remove(h.names[out.User]))
	before := s.room()
	for _, old := range h.states {
		c := h.change()
		if o, err := old.Draft(out.User, c); err == nil && !c.handsOver() {
			s.put(h.names[out.User], o)
			tried++
		}
	}
	if after := s.room(); h.who(after.Members) != h.who(before.Members) || after.Settings != before.Settings {
		h.t.Errorf("%s, who is out, has made %s of %s", h.names[out.User], h.who(after.Members), h.who(before.Members))
	}
	return tried
}
