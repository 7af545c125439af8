// Package inquiry answers a compliance officer's questions from an archive alone: who said
// what, who could see it, what is under legal hold, and where the archive has gaps. Start with
// [ReadCast] or [QuickCast], and use the methods of [Cast].
package inquiry

import (
	"cmp"
	"slices"
	"sort"
	"strings"
	"time"

	"outrider/offline/compliance"
	"outrider/offline/typed"
)

// A Cast is the membership history of an archive: its users, and the members of each room at
// any time. Its size grows with membership changes, not with the number of messages.
type Cast struct {
	people    []compliance.Person            // one entry for each name that a user has had
	audiences map[string][]compliance.Person // the users that messages were encrypted for, by audience id
	rooms     map[string][]roomState         // by vgroupid (conversation id), in time order
}

// A roomState is a room's title and members from a given time on.
type roomState struct {
	from    int64 // microseconds since 1970
	title   string
	members []string
}

// Records iterates over the records of an archive, as compliance.Options.Each does.
type Records func(each func(line []byte, r *compliance.Record) error) error

// QuickCast is like ReadCast but finds the room changes with the search index.
func QuickCast(o compliance.Options) (*Cast, error) {
	return ReadCast(o, func(each func([]byte, *compliance.Record) error) error {
		return o.Scan(func(g *compliance.Glimpse) bool { return g.ChangesRoom }, each)
	})
}

// ReadCast builds a Cast from the room changes among the given messages and from the audit log
// of archive o.
func ReadCast(o compliance.Options, messages Records) (*Cast, error) {
	c := &Cast{audiences: map[string][]compliance.Person{}, rooms: map[string][]roomState{}}
	known := map[compliance.Person]bool{}
	err := o.Book(compliance.Network).Each(func(_ []byte, r *compliance.Record) error {
		e := r.Event()
		if e.Kind == compliance.EventAudience {
			c.audiences[e.Subject] = e.People
		}
		for _, p := range e.People {
			if !known[p] {
				known[p] = true
				c.people = append(c.people, p)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var changes []*compliance.Record
	err = messages(func(_ []byte, r *compliance.Record) error {
		if r.ChangesRoom() {
			changes = append(changes, r)
		}
		return nil
	})
	slices.SortStableFunc(changes, func(a, b *compliance.Record) int { return cmp.Compare(micros(a), micros(b)) })
	for _, r := range changes {
		c.rooms[r.VGroupID] = append(c.rooms[r.VGroupID], c.roomAt(r.VGroupID, micros(r)).after(r))
	}
	return c, err
}

func micros(r *compliance.Record) int64 { return Time(r).UnixMicro() }

// Time returns a record's time, or the zero time if it has none.
func Time(r *compliance.Record) time.Time {
	at, _ := r.When() // Parse has rejected malformed times
	return at
}

// after returns the state that results from applying the room change r to s.
func (s roomState) after(r *compliance.Record) roomState {
	s.from = micros(r)
	c := cmp.Or(r.Control, new(compliance.Control))
	gone := c.DeletedUsers
	switch r.MsgType {
	case compliance.TypeLeaveRoom:
		gone = []string{r.Sender}
	case compliance.TypeDeleteRoom:
		gone = s.members
	}
	if c.Title != nil {
		s.title = *c.Title
	}
	if c.Members != nil {
		s.members = c.Members
	}
	s.members = slices.DeleteFunc(slices.Concat(s.members, c.AddedUsers), func(name string) bool { return slices.Contains(gone, name) })
	slices.Sort(s.members)
	s.members = slices.Compact(s.members)
	return s
}

// stateAt returns the index of the state in effect at a time, or -1 before the first.
func stateAt(states []roomState, at int64) int {
	return sort.Search(len(states), func(i int) bool { return states[i].from > at }) - 1
}

// stateFor is like stateAt, but for a message. A room that predates the archive is first
// recorded just after its first archived message. For such an early message, stateFor returns
// the first state. But if the message has an audience, the recorded list of its recipients,
// stateFor returns -1, because the audience is more accurate.
func stateFor(states []roomState, at int64, hasAudience bool) int {
	i := stateAt(states, at)
	if i < 0 && !hasAudience && len(states) > 0 {
		return 0
	}
	return i
}

func (c *Cast) roomAt(id string, at int64) roomState {
	if i := stateAt(c.rooms[id], at); i >= 0 {
		return c.rooms[id][i]
	}
	return roomState{}
}

// Title returns the title that a record's room had at the time, or "" for a direct conversation.
func (c *Cast) Title(r *compliance.Record) string {
	states := c.rooms[r.VGroupID]
	if len(states) == 0 {
		return ""
	}
	return states[max(0, stateAt(states, micros(r)))].title
}

// Where returns a readable name for a record's conversation.
func (c *Cast) Where(r *compliance.Record) string {
	switch {
	case r.Receiver != "" && r.Receiver == r.Sender:
		return "notes of " + r.Sender
	case r.Receiver != "":
		return min(r.Sender, r.Receiver) + " and " + max(r.Sender, r.Receiver)
	}
	return cmp.Or(c.Title(r), r.VGroupID)
}

// A Witness is a user who could see a message, as a member of the conversation or because the
// message was encrypted for that user. Members and recipients differ until a membership change
// reaches the sender: a member who was just removed may still have the key.
type Witness struct {
	compliance.Person
	Member bool `json:"member"` // of the conversation at that moment
	Sealed bool `json:"sealed"` // the message was encrypted for this user
}

// Witnesses returns the users who could see a record, sorted by name.
func (c *Cast) Witnesses(r *compliance.Record) (out []Witness) {
	x := r.X()
	add := func(w Witness) {
		for i, o := range out {
			if o.Name == w.Name && (o.ID == w.ID || w.ID == "") {
				out[i].Member, out[i].Sealed = o.Member || w.Member, o.Sealed || w.Sealed
				return
			}
		}
		out = append(out, w)
	}
	states := c.rooms[r.VGroupID]
	state := stateFor(states, micros(r), x.Audience != "")
	for _, p := range c.audiences[x.Audience] {
		out = append(out, Witness{Person: p, Member: state < 0, Sealed: true})
	}
	if r.Sender != "" {
		add(Witness{compliance.Person{ID: x.From, Name: r.Sender}, r.Receiver != "", true})
	}
	if Private(r) {
		return out
	}
	if r.Receiver != "" {
		add(Witness{compliance.Person{ID: x.To, Name: r.Receiver}, true, true})
	}
	if state >= 0 {
		for _, name := range states[state].members {
			add(Witness{Person: compliance.Person{Name: name}, Member: true})
		}
	}
	slices.SortStableFunc(out, func(a, b Witness) int { return strings.Compare(a.Name, b.Name) })
	return out
}

// Private reports whether only the sender's own devices received a record: a star, a pin, a
// deletion for oneself, or a key verification.
func Private(r *compliance.Record) bool {
	deleted := r.Control != nil && r.Control.IsRecall != nil && !*r.Control.IsRecall
	return deleted || r.MsgType == compliance.TypeAttributes || r.MsgType == compliance.TypePrivate || r.MsgType == compliance.TypeVerify
}

// Knows tells whether the archive has a person or a room of that name or id.
func (c *Cast) Knows(who string) bool {
	return len(c.roomsCalled(who)) > 0 || c.knowsPerson(who)
}

func matchesPerson(p compliance.Person, who string) bool {
	return p.ID != "" && strings.EqualFold(p.ID, who) || p.Name != "" && typed.SameName(p.Name, who)
}

// roomsCalled returns the ids of the rooms that have name as their id or as a current or former
// title.
func (c *Cast) roomsCalled(name string) (ids []string) {
	for id, states := range c.rooms {
		if strings.EqualFold(id, name) || slices.ContainsFunc(states, func(s roomState) bool { return typed.SameName(s.title, name) }) {
			ids = append(ids, id)
		}
	}
	return ids
}
