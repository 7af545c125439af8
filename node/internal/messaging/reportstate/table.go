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

	"outrider/atak/object"
	"outrider/mesh/bundle"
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

// Quiets reports whether an urgent message needs no alert, because its report is dealt with. An edit
// or a recall that the user has not seen is news in any state.
func (t Table) Quiets(m chat.Message) bool {
	e := t.Find(m.ID.String())
	return e != nil && e.Quiet && !m.ChangeUnread
}

// A Window selects entries by their age. The zero value selects all. It never changes their state.
type Window struct {
	Within time.Duration // since the last news
	// Active adds the older entries whose state a client still needs: a taken emergency, one that
	// would sound an alert without its state, and one that is on the map.
	Active bool
}

// Table returns the entries in a window.
func (s Service) Table(ctx context.Context, c httpd.Caller, w Window) (Table, error) {
	t, err := s.load(ctx, c, users.ReportQuery{All: w.Within == 0, Within: w.Within, Active: w.Active})
	if err != nil {
		return Table{}, err
	}
	now := s.Now()
	t.Entries = slices.DeleteFunc(t.Entries, func(e *Entry) bool {
		recent := w.Within == 0 || now.Sub(e.lastNews()) < w.Within
		active := !recent && w.Active && e.stillMatters(ctx, c.Session.Talk().Items())
		return !recent && !active
	})
	slices.SortFunc(t.Entries, byUrgency)
	return t, nil
}

// stillMatters implements Window.Active.
func (e *Entry) stillMatters(ctx context.Context, items chat.Items) bool {
	if e.unread || e.State == Taken && e.IsEmergency() {
		return true
	}
	if e.Report == nil || e.Report.Marker == "" || e.replaced {
		return false
	}
	markers, _ := items.List(ctx, object.Space, e.Report.Marker) // no map shows a marker that cannot be listed
	return slices.ContainsFunc(markers, func(i chat.Item) bool { return i.In == e.in && !i.Deleted })
}

// entry returns the entry of a report, a repetition, a step or an SOS, or nil. It reads no other
// reports, and waits for the index after a login only if the entry is not in it yet or is an
// SOS, whose steps can be older than its newest version.
func (s Service) entry(ctx context.Context, c httpd.Caller, id chat.MessageID) (*Entry, error) {
	session, ok := s.Session(c.User)
	if !ok {
		return nil, chat.ErrLocked
	}
	hurried, partial := users.AllowPartial(ctx, session)
	t, err := s.load(hurried, c, users.ReportQuery{ID: id})
	e := t.Find(id.String())
	if err == nil && partial && (e == nil || e.Report == nil) {
		t, err = s.load(ctx, c, users.ReportQuery{ID: id})
	}
	return t.Find(id.String()), err
}

// load returns every SOS and at least the selected reports, in no particular order.
func (s Service) load(ctx context.Context, c httpd.Caller, q users.ReportQuery) (Table, error) {
	session, ok := s.Session(c.User)
	if !ok {
		return Table{}, chat.ErrLocked
	}
	personal, err := session.Personals(ctx)
	if err != nil {
		return Table{}, err
	}
	texts, err := session.ReportTexts(ctx, q)
	if err != nil {
		return Table{}, err
	}
	t := collect(emergencyEntries(personal), texts, c.Session.MessageView)
	now := s.Now()
	rooms := roomCache{session: session, known: map[identity.Conversation]chat.Room{}}
	for _, e := range t.Entries {
		if err := s.address(ctx, e, rooms); err != nil {
			return Table{}, err
		}
		e.settle(c.User, now)
	}
	return t, nil
}

// doubtful reports whether a text may not be from its sender, or its sender may no longer write
// there. Such a text can call for help, but cannot end a call.
func doubtful(m chat.Message) bool {
	return slices.Contains([]string{"cloned", "unverified", "old_key", "late_author"}, m.Reason.Code)
}

// file makes Find return e for one of its texts.
func (t *Table) file(m chat.Message, e *Entry) {
	t.byID[m.ID.String()] = e
	e.unread = e.unread || m.Unread && m.Precedence >= bundle.Immediate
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
		if !ok || doubtful(m) && parsed.Kind != reportstep.Reopened {
			continue
		}
		s := step{parsed, m}
		e := t.subjectOf(s, emergencies)
		if e != nil && m.State == chat.StateFailed {
			e.StepFailed = true
			continue
		}
		if e != nil && (s.Kind != Cancelled || m.From.ID == e.sender) {
			e.log = append(e.log, s)
			t.file(m, e)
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
		by identity.UserID // anybody can change a marker, but must not silence another's call for help
		id string
	}
	originals, markers := map[wording]*Entry{}, map[marker][]*Entry{}
	for _, m := range texts {
		report := view(m).Report
		if report == nil {
			continue
		}
		if original := originals[wording{m.From.ID, m.Text}]; m.Again && original != nil {
			t.file(m, original)
			continue
		}
		e := reportEntry(m, report)
		t.Entries = append(t.Entries, e)
		t.file(m, e)
		originals[wording{m.From.ID, m.Text}] = e
		if report.Marker != "" {
			key := marker{m.In, m.From.ID, report.Marker}
			markers[key] = e.replace(markers[key])
		}
	}
}

// replace takes the standing reports about e's marker that were sent before it, and returns those
// that stand afterwards. If the order in the chat contradicts the sender's clock, both stand.
func (e *Entry) replace(earlier []*Entry) (standing []*Entry) {
	trusted := !doubtful(e.Message) && e.Message.State != chat.StateFailed
	for _, old := range earlier {
		old.replaced = trusted && old.Message.Place < e.Message.Place
		if !old.replaced {
			standing = append(standing, old)
		}
	}
	return append(standing, e)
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
