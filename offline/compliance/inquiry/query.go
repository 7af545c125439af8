package inquiry

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"strings"
	"time"

	"outrider/offline/compliance"
	"outrider/offline/typed"
)

// A Query asks for records. What is empty asks for all.
type Query struct {
	From, Until   time.Time
	People        []string // one of them wrote it or could see it; by name or id
	Conversations []string // in one of them: a vgroupid, a room's title, or two people as "a+b"
	Words         []string // each word stands in it, as in a search of chats
}

// A Filter is a query put to one archive.
type Filter struct {
	from, until int64
	people      []*person
	places      []*place
	words       [][]byte
}

// Filter prepares a query.
func (c *Cast) Filter(q Query) *Filter {
	f := &Filter{from: math.MinInt64, until: math.MaxInt64}
	if !q.From.IsZero() {
		f.from = q.From.UnixMicro()
	}
	if !q.Until.IsZero() {
		f.until = q.Until.UnixMicro()
	}
	for _, who := range q.People {
		f.people = append(f.people, c.person(who))
	}
	for _, name := range q.Conversations {
		f.places = append(f.places, c.place(name))
	}
	for _, w := range q.Words {
		f.words = append(f.words, bytes.Fields(typed.Fold(w))...)
	}
	return f
}

// Wants tells whether a record is asked for.
func (f *Filter) Wants(r *compliance.Record) bool {
	at := micros(r)
	return f.from <= at && at < f.until &&
		(f.people == nil || slices.ContainsFunc(f.people, func(p *person) bool { return p.has(r) })) &&
		(f.places == nil || slices.ContainsFunc(f.places, func(p *place) bool { return p.has(r) })) &&
		(f.words == nil || f.saidIn([]byte(r.Words())))
}

// may is true for the glimpse of every record that is asked for, and of few others.
func (f *Filter) may(g *compliance.Glimpse) bool {
	return f.from <= g.Time && g.Time < f.until && f.saidIn(g.Words) &&
		(f.people == nil || slices.ContainsFunc(f.people, func(p *person) bool { return p.may(g) })) &&
		(f.places == nil || slices.ContainsFunc(f.places, func(p *place) bool { return p.may(g) }))
}

func (f *Filter) saidIn(text []byte) bool {
	for _, w := range f.words {
		if !bytes.Contains(text, w) {
			return false
		}
	}
	return true
}

// Search gives the first records of a query in the order of the archive, at most so many; 0
// is all. It goes by the index and checks no signature.
func (c *Cast) Search(o compliance.Options, q Query, most int, each func(line []byte, r *compliance.Record) error) (more bool, err error) {
	f, n, enough := c.Filter(q), 0, errors.New("enough")
	err = o.Scan(f.may, func(line []byte, r *compliance.Record) error {
		if !f.Wants(r) {
			return nil
		}
		if n++; most > 0 && n > most {
			return enough
		}
		return each(line, r)
	})
	if errors.Is(err, enough) {
		return true, nil
	}
	return false, err
}

// A person is everybody whom a name or an id means.
type person struct {
	who       string
	ids       []string
	keys      []compliance.Key
	audiences map[string]bool
	rooms     map[string]stay
	heard     map[compliance.Key]bool   // audiences
	stays     map[compliance.Key][]stay // rooms
}

// A stay says for each state of a room whether somebody is a member.
type stay struct {
	states []roomState
	in     []bool
}

// at counts a removal as seen by who was removed.
func (s stay) at(at int64, audience, change bool) bool {
	i := stateFor(s.states, at, audience)
	return i >= 0 && s.in[i] || change && s.at(at-1, audience, false)
}

func (c *Cast) person(who string) *person {
	p := &person{
		who: who, ids: []string{strings.ToLower(who)}, keys: []compliance.Key{compliance.NameKey(who)},
		audiences: map[string]bool{}, rooms: map[string]stay{}, heard: map[compliance.Key]bool{}, stays: map[compliance.Key][]stay{},
	}
	for _, known := range c.people {
		if is(known, who) {
			p.ids = append(p.ids, known.ID)
		}
	}
	for _, id := range p.ids {
		p.keys = append(p.keys, compliance.IDKey(id))
	}
	theirs := map[string]bool{} // the records of rooms have names only
	for _, known := range c.people {
		theirs[known.Name] = theirs[known.Name] || p.is(known.ID, "")
	}
	named := func(name string) bool {
		if _, ok := theirs[name]; !ok {
			theirs[name] = typed.SameName(name, who)
		}
		return theirs[name]
	}
	for id, list := range c.audiences {
		if slices.ContainsFunc(list, func(o compliance.Person) bool { return p.is(o.ID, "") }) {
			p.audiences[id], p.heard[compliance.IDKey(id)] = true, true
		}
	}
	for id, states := range c.rooms {
		s := stay{states: states}
		for _, st := range states {
			s.in = append(s.in, slices.ContainsFunc(st.members, named))
		}
		if key := compliance.IDKey(id); slices.Contains(s.in, true) {
			p.rooms[id], p.stays[key] = s, append(p.stays[key], s)
		}
	}
	return p
}

func (p *person) is(id, name string) bool {
	return id != "" && slices.Contains(p.ids, strings.ToLower(id)) || name != "" && typed.SameName(name, p.who)
}

func (p *person) has(r *compliance.Record) bool {
	x := r.X()
	return p.is(x.From, r.Sender) || p.is(x.To, r.Receiver) || p.audiences[x.Audience] || !Private(r) && p.rooms[r.VGroupID].at(micros(r), x.Audience != "", r.ChangesRoom()) ||
		slices.ContainsFunc(r.Event().People, func(o compliance.Person) bool { return p.is(o.ID, o.Name) })
}

func (p *person) named(g *compliance.Glimpse) bool {
	for _, k := range p.keys {
		if slices.Contains(g.People[:], k) {
			return true
		}
	}
	return false
}

func (p *person) may(g *compliance.Glimpse) bool {
	return p.named(g) || p.heard[g.Audience] || slices.ContainsFunc(p.stays[g.Conversation], func(s stay) bool { return s.at(g.Time, g.Audience != 0, g.ChangesRoom) })
}

// A place is every conversation that a name means.
type place struct {
	ids  []string
	keys []compliance.Key
	a, b *person // of two
}

func (c *Cast) place(name string) *place {
	p := &place{ids: append(c.roomsCalled(name), name)}
	for _, id := range p.ids {
		p.keys = append(p.keys, compliance.IDKey(id))
	}
	if a, b, ok := strings.Cut(name, "+"); ok {
		p.a, p.b = c.person(strings.TrimSpace(a)), c.person(strings.TrimSpace(b))
	}
	return p
}

func (p *place) has(r *compliance.Record) bool {
	x := r.X()
	between := func(a, b *person) bool { return a.is(x.From, r.Sender) && b.is(x.To, r.Receiver) }
	return r.VGroupID != "" && slices.ContainsFunc(p.ids, func(id string) bool { return strings.EqualFold(id, r.VGroupID) }) ||
		p.a != nil && (between(p.a, p.b) || between(p.b, p.a))
}

func (p *place) may(g *compliance.Glimpse) bool {
	return slices.Contains(p.keys, g.Conversation) || p.a != nil && p.a.named(g) && p.b.named(g)
}
