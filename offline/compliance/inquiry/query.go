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

// A Query selects records. An empty field matches all records.
type Query struct {
	From, Until   time.Time
	People        []string // sent by or visible to one of these users, given by name or id
	Conversations []string // in one of these: a vgroupid, a room's title, or two users as "a+b"
	Words         []string // contains every word, as in chat search
}

// A Filter is a Query resolved against the users and rooms of one archive.
type Filter struct {
	from, until   int64 // Unix microseconds
	people        []*personMatcher
	conversations []*conversationMatcher
	words         [][]byte
}

// Filter resolves the names in q against c, the archive's membership history.
func (c *Cast) Filter(q Query) *Filter {
	f := &Filter{from: math.MinInt64, until: math.MaxInt64}
	if !q.From.IsZero() {
		f.from = q.From.UnixMicro()
	}
	if !q.Until.IsZero() {
		f.until = q.Until.UnixMicro()
	}
	for _, who := range q.People {
		f.people = append(f.people, c.matchPerson(who))
	}
	for _, name := range q.Conversations {
		f.conversations = append(f.conversations, c.matchConversation(name))
	}
	for _, w := range q.Words {
		f.words = append(f.words, bytes.Fields(typed.Fold(w))...)
	}
	return f
}

// Wants reports whether a record matches the query.
func (f *Filter) Wants(r *compliance.Record) bool {
	at := micros(r)
	return f.from <= at && at < f.until &&
		(f.people == nil || slices.ContainsFunc(f.people, func(p *personMatcher) bool { return p.matches(r) })) &&
		(f.conversations == nil || slices.ContainsFunc(f.conversations, func(p *conversationMatcher) bool { return p.matches(r) })) &&
		(f.words == nil || f.containsWords([]byte(r.Words())))
}

// mayMatch tests a search index entry. It is true for every record that matches, and for few others.
func (f *Filter) mayMatch(g *compliance.Glimpse) bool {
	return f.from <= g.Time && g.Time < f.until && f.containsWords(g.Words) &&
		(f.people == nil || slices.ContainsFunc(f.people, func(p *personMatcher) bool { return p.mayMatch(g) })) &&
		(f.conversations == nil || slices.ContainsFunc(f.conversations, func(p *conversationMatcher) bool { return p.mayMatch(g) }))
}

func (f *Filter) containsWords(text []byte) bool {
	for _, w := range f.words {
		if !bytes.Contains(text, w) {
			return false
		}
	}
	return true
}

// Search calls visit for the records that match q, in archive order, up to limit records (0
// means no limit). The result more reports whether there are further matches. Search uses the
// index and verifies no signatures.
func (c *Cast) Search(o compliance.Options, q Query, limit int, visit func(line []byte, r *compliance.Record) error) (more bool, err error) {
	f := c.Filter(q)
	n := 0
	enough := errors.New("enough")
	err = o.Scan(f.mayMatch, func(line []byte, r *compliance.Record) error {
		if !f.Wants(r) {
			return nil
		}
		n++
		if limit > 0 && n > limit {
			return enough
		}
		return visit(line, r)
	})
	if errors.Is(err, enough) {
		return true, nil
	}
	return false, err
}

// A personMatcher matches the records that were sent by or visible to the users with a given
// name or id.
type personMatcher struct {
	who          string // the name or id from the query
	ids          []string
	keys         []compliance.Key                // search index keys of the name and the ids
	audiences    map[string]bool                 // ids of the audiences (recorded recipient lists) that include the user
	rooms        map[string]membership           // by vgroupid
	audienceKeys map[compliance.Key]bool         // audiences, by index key
	roomsByKey   map[compliance.Key][]membership // rooms, by index key
}

// A membership says for each state of a room whether a user is a member.
type membership struct {
	states []roomState
	in     []bool
}

// includes reports whether the user could see a record made at the given time, in Unix
// microseconds. hasAudience says that the record has a recipient list. changesRoom says that it
// is a membership change, which is also visible to the members that it removes.
func (s membership) includes(at int64, hasAudience, changesRoom bool) bool {
	i := stateFor(s.states, at, hasAudience)
	return i >= 0 && s.in[i] || changesRoom && s.includes(at-1, hasAudience, false)
}

func (c *Cast) matchPerson(who string) *personMatcher {
	p := &personMatcher{
		who: who, ids: []string{strings.ToLower(who)}, keys: []compliance.Key{compliance.NameKey(who)},
		audiences: map[string]bool{}, rooms: map[string]membership{}, audienceKeys: map[compliance.Key]bool{}, roomsByKey: map[compliance.Key][]membership{},
	}
	for _, known := range c.people {
		if matchesPerson(known, who) {
			p.ids = append(p.ids, known.ID)
		}
	}
	for _, id := range p.ids {
		p.keys = append(p.keys, compliance.IDKey(id))
	}
	theirs := map[string]bool{} // room records have names but no ids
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
			p.audiences[id], p.audienceKeys[compliance.IDKey(id)] = true, true
		}
	}
	for id, states := range c.rooms {
		s := membership{states: states}
		for _, st := range states {
			s.in = append(s.in, slices.ContainsFunc(st.members, named))
		}
		if key := compliance.IDKey(id); slices.Contains(s.in, true) {
			p.rooms[id] = s
			p.roomsByKey[key] = append(p.roomsByKey[key], s)
		}
	}
	return p
}

// is reports whether id or name identifies the user. An empty string matches nobody.
func (p *personMatcher) is(id, name string) bool {
	return id != "" && slices.Contains(p.ids, strings.ToLower(id)) || name != "" && typed.SameName(name, p.who)
}

func (p *personMatcher) matches(r *compliance.Record) bool {
	x := r.X()
	return p.is(x.From, r.Sender) || p.is(x.To, r.Receiver) || p.audiences[x.Audience] || !Private(r) && p.rooms[r.VGroupID].includes(micros(r), x.Audience != "", r.ChangesRoom()) ||
		slices.ContainsFunc(r.Event().People, func(o compliance.Person) bool { return p.is(o.ID, o.Name) })
}

// named reports whether the index entry may have the user as its sender or receiver.
func (p *personMatcher) named(g *compliance.Glimpse) bool {
	for _, k := range p.keys {
		if slices.Contains(g.People[:], k) {
			return true
		}
	}
	return false
}

func (p *personMatcher) mayMatch(g *compliance.Glimpse) bool {
	return p.named(g) || p.audienceKeys[g.Audience] || slices.ContainsFunc(p.roomsByKey[g.Conversation], func(s membership) bool { return s.includes(g.Time, g.Audience != 0, g.ChangesRoom) })
}

// A conversationMatcher matches the records of every conversation with a given id or title.
type conversationMatcher struct {
	ids  []string
	keys []compliance.Key
	a, b *personMatcher // the two users of a direct conversation; nil otherwise
}

func (c *Cast) matchConversation(name string) *conversationMatcher {
	p := &conversationMatcher{ids: append(c.roomsCalled(name), name)}
	for _, id := range p.ids {
		p.keys = append(p.keys, compliance.IDKey(id))
	}
	if a, b, ok := strings.Cut(name, "+"); ok {
		p.a, p.b = c.matchPerson(strings.TrimSpace(a)), c.matchPerson(strings.TrimSpace(b))
	}
	return p
}

func (p *conversationMatcher) matches(r *compliance.Record) bool {
	x := r.X()
	between := func(a, b *personMatcher) bool { return a.is(x.From, r.Sender) && b.is(x.To, r.Receiver) }
	return r.VGroupID != "" && slices.ContainsFunc(p.ids, func(id string) bool { return strings.EqualFold(id, r.VGroupID) }) ||
		p.a != nil && (between(p.a, p.b) || between(p.b, p.a))
}

func (p *conversationMatcher) mayMatch(g *compliance.Glimpse) bool {
	return slices.Contains(p.keys, g.Conversation) || p.a != nil && p.a.named(g) && p.b.named(g)
}
