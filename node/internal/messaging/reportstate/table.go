// Package reportstate tells who is asked by each report and SOS, and whether it is open, taken or
// done. Start with [Service].
//
// It stores nothing. The state is derived from the texts in the user's history ([reportstep.Step]),
// so all users who have the same texts see the same state, in whatever order those arrived.
package reportstate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/base/reportstep"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/fieldreport"
)

// OpenFor is how long a report waits for a taker after it arrived or was reopened.
const OpenFor = 24 * time.Hour

// A Service has no state of its own, and is safe for concurrent use.
type Service struct {
	Now     func() time.Time
	Session func(identity.UserID) (*users.Session, bool)
	// Actors returns the names that a sender's policy gives for a form, with commas between them.
	Actors func(sender identity.UserID, form string) string
}

// A Table holds a user's reports and emergencies.
type Table struct {
	Entries []*Entry // in the order of byUrgency
	byID    map[string]*Entry
}

// Find returns the entry of a report, a repetition, a step or an SOS, or nil.
func (t Table) Find(id string) *Entry { return t.byID[id] }

// Table returns the entries that had news within the given time, or with 0 all of them.
func (s Service) Table(ctx context.Context, c httpd.Caller, within time.Duration) (Table, error) {
	session, ok := s.Session(c.User)
	if !ok {
		return Table{}, chat.ErrLocked
	}
	personal, err := session.Personals(ctx)
	if err != nil {
		return Table{}, err
	}
	now := s.Now()
	recent := func(t time.Time) bool { return within == 0 || now.Sub(t) < within }
	emergencies := emergencyEntries(personal)
	reach := within
	for _, e := range emergencies {
		if within > 0 && recent(e.Ends) {
			reach = max(reach, now.Sub(e.Sent.Time)) // an SOS lasts as long as it moves, and needs all its steps
		}
	}
	texts, err := session.ReportTexts(ctx, reach)
	if err != nil {
		return Table{}, err
	}
	t := collect(emergencies, texts, c.Session.MessageView)
	t.Entries = slices.DeleteFunc(t.Entries, func(e *Entry) bool { return !recent(e.lastNews()) })
	rooms := roomCache{session: session, known: map[identity.Conversation]chat.Room{}}
	for _, e := range t.Entries {
		if err := s.address(ctx, e, rooms); err != nil {
			return Table{}, err
		}
		e.settle(c.User, now)
	}
	slices.SortFunc(t.Entries, byUrgency)
	return t, nil
}

// collect makes an entry of each report, and gives each entry its steps.
func collect(emergencies []*Entry, texts []chat.Message, view func(chat.Message) wire.Message) Table {
	slices.SortFunc(texts, func(a, b chat.Message) int { return cmp.Or(a.Sent.Compare(b.Sent), cmp.Compare(a.Place, b.Place)) })
	t := Table{Entries: slices.Clone(emergencies), byID: map[string]*Entry{}}
	for _, e := range emergencies {
		t.byID[e.ID] = e
	}
	t.addReports(texts, view)
	for _, m := range texts {
		parsed, ok := reportstep.Parse(m.Text)
		if !ok || m.State == chat.StateFailed || m.Reason.Code == "unverified" {
			continue
		}
		s := step{parsed, m}
		e := t.subjectOf(s, emergencies)
		if e != nil && (s.Kind != Cancelled || m.From.ID == e.sender) {
			e.log = append(e.log, s)
			t.byID[m.ID.String()] = e
		}
	}
	return t
}

// addReports takes texts in the order in which they were sent.
func (t *Table) addReports(texts []chat.Message, view func(chat.Message) wire.Message) {
	type wording struct {
		by   identity.UserID
		text string
	}
	type marker struct {
		in identity.Conversation
		id string
	}
	originals, markers := map[wording]*Entry{}, map[marker]*Entry{}
	for _, m := range texts {
		report := view(m).Report
		if report == nil {
			continue
		}
		if original := originals[wording{m.From.ID, m.Text}]; m.Again && original != nil {
			t.byID[m.ID.String()] = original
			continue
		}
		e := reportEntry(m, report)
		t.Entries = append(t.Entries, e)
		t.byID[e.ID] = e
		originals[wording{m.From.ID, m.Text}] = e
		if report.Marker == "" {
			continue
		}
		// Anybody can change a marker, but a report of somebody else must not silence a call for help.
		if earlier := markers[marker{m.In, report.Marker}]; earlier != nil && earlier.sender == e.sender {
			earlier.replaced = true
		}
		markers[marker{m.In, report.Marker}] = e
	}
}

// subjectOf returns the entry that a step is about, or nil.
func (t Table) subjectOf(s step, emergencies []*Entry) *Entry {
	if s.Emergency == "" {
		if s.Quote == nil {
			return nil
		}
		if e := t.byID[s.Quote.ID.String()]; e != nil && e.Report != nil {
			return e
		}
		return nil
	}
	for _, e := range emergencies {
		if e.isNamedBy(s) {
			return e
		}
	}
	return nil
}

// A roomCache reads each room once for a table.
type roomCache struct {
	session *users.Session
	known   map[identity.Conversation]chat.Room
}

// of returns the zero Room for one that is gone.
func (rc roomCache) of(ctx context.Context, in identity.Conversation) (chat.Room, error) {
	if room, ok := rc.known[in]; ok {
		return room, nil
	}
	room, err := rc.session.Room(ctx, in)
	if err != nil && !errors.Is(err, chat.ErrNotFound) {
		return room, err
	}
	rc.known[in] = room
	return room, nil
}

// address finds out who must act. Only recipients count, so an urgent report never asks nobody.
func (s Service) address(ctx context.Context, e *Entry, rooms roomCache) error {
	recipients := []chat.Person{e.Message.To}
	if e.in.Kind != identity.Direct {
		room, err := rooms.of(ctx, e.in)
		if err != nil {
			return err
		}
		e.To, e.ReadOnly = cmp.Or(e.To, room.Title), !room.MayWrite
		recipients = nil
		for _, m := range room.Members {
			recipients = append(recipients, m.Person)
		}
	}
	if e.Report == nil {
		return nil
	}
	recipients = slices.DeleteFunc(recipients, func(p chat.Person) bool { return p.ID == e.sender })
	lists := []string{fieldreport.MustAct(e.Report)}
	if e.urgent || e.Message.Ask { // a new policy does not open the routine reports that are there already
		lists = append(lists, s.Actors(e.sender, e.Form))
	}
	for _, names := range lists {
		if names != "" && e.Asked == nil {
			e.Asked = persons(fieldreport.Named(names, recipients))
		}
	}
	return nil
}

// byUrgency puts open entries first and then taken ones, with the oldest emergency leading each.
// The others follow, the newest first.
func byUrgency(a, b *Entry) int {
	rank := func(e *Entry) int {
		open, taken := e.State == Open, e.State == Taken
		return slices.Index([]bool{open && e.IsEmergency(), open, taken && e.IsEmergency(), taken, true}, true)
	}
	age := a.Sent.Compare(b.Sent.Time)
	if a.State != Open && a.State != Taken {
		age = -age
	}
	return cmp.Or(rank(a)-rank(b), age, cmp.Compare(a.ID, b.ID))
}
