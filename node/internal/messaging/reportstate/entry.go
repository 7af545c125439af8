package reportstate

import (
	"cmp"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/items"
	"outrider/node/internal/base/reportstep"
	"outrider/node/internal/messaging/fieldreport"
)

// An Entry is a report or an SOS with its state.
type Entry struct {
	wire.ReportRow
	Message  chat.Message // of a report
	Ends     time.Time    // when it expires, or expired, unless somebody takes it
	Reopened time.Time    // when the reopening arrived that keeps it open, if any
	ReadOnly bool         // the user may not write in its room, and so can add no step
	// StepFailed is set if one of the user's own steps could not be sent.
	StepFailed bool

	in          identity.Conversation
	sender      identity.UserID
	urgent      bool
	replaced    bool
	unconfirmed bool             // an SOS from a TAK server that nothing confirms any more; Done closes it
	unread      bool             // one of its urgent texts is
	copies      []items.Personal // of an SOS, one for each conversation, the newest first
	log         log
}

func reportEntry(m chat.Message, r *wire.Report) *Entry {
	e := &Entry{Message: m, in: m.In, sender: m.From.ID, urgent: fieldreport.IsUrgent(r.Form, m.Precedence)}
	e.Ends = e.endAfter(arrival(m))
	e.ReportRow = wire.ReportRow{
		ID: m.ID.String(), Form: r.Form, From: person(m.From), Mine: m.Out, In: m.In.String(), To: m.To.Name, Precedence: m.Precedence.String(),
		Conversation: m.Conversation.String(), Sent: wire.At(m.Sent), Summary: r.Summary, Location: fieldreport.LocationOf(r), Report: r, Object: r.Marker,
	}
	if r.Symbol != nil {
		e.Point = []float64{r.Symbol.Lat, r.Symbol.Lon}
	}
	return e
}

// endAfter returns when e expires if it is open from the given time. A report vanishes with its
// message, so it expires early enough to say so: by a quarter of the time left, or an hour.
func (e *Entry) endAfter(opened time.Time) time.Time {
	open := OpenFor
	if !e.Message.Expires.IsZero() {
		left := e.Message.Expires.Sub(opened)
		open = min(open, left-min(left/4, time.Hour))
	}
	return opened.Add(open)
}

// arrival is when the user could first act on a message. A courier may have carried it for days.
func arrival(m chat.Message) time.Time { return cmp.Or(m.Received, m.Sent) }

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// IsEmergency reports whether it is an SOS or a MEDEVAC.
func (e *Entry) IsEmergency() bool { return e.Report == nil || e.Form == "MEDEVAC" }

// Asks reports whether a recipient is among those who must act while it is open.
func (e *Entry) Asks(user string) bool {
	if e.Asked == nil {
		return e.urgent
	}
	return includes(e.Asked, user)
}

// lastNews is when it last changed. For an active SOS that is in the future.
func (e *Entry) lastNews() time.Time {
	last := e.Ends
	if e.Report != nil {
		last = arrival(e.Message)
	}
	for _, s := range e.log {
		last = later(last, arrival(s.Message))
	}
	return last
}

// settle derives the state, and what it means for the user.
func (e *Entry) settle(user identity.UserID, now time.Time) {
	state, deciding := e.log.state()
	for _, s := range deciding {
		e.Ends = later(e.Ends, e.endAfter(arrival(s.Message)))
		if state == Open {
			e.Reopened = later(e.Reopened, arrival(s.Message))
		}
	}
	e.Steps = e.stepViews()
	by := authors(deciding)
	switch {
	case e.replaced:
		state = Replaced
	case e.withdrawn() && state != Done:
		state, by = Cancelled, []wire.Person{e.From}
	case state != Open:
	case !e.urgent && e.Asked == nil:
		state = Info
	case !now.Before(e.Ends):
		state = Expired
	}
	e.State = state
	switch state {
	case Taken:
		e.Takers = by
	case Done, Cancelled:
		e.EndedBy = by
	}
	e.AsksYou = state == Open && !e.Mine && !e.ReadOnly && e.Asks(user.String())
	// Everybody should still learn of an enemy that somebody is dealing with.
	e.Quiet = state == Done || state == Cancelled || state == Replaced || state == Taken && e.IsEmergency()
	e.Next = e.nextSteps(user.String())
}

func (e *Entry) nextSteps(user string) (next []string) {
	if e.ReadOnly || e.withdrawn() || e.State == Replaced || e.State == Info {
		return nil
	}
	unfinished := e.State != Done && e.State != Cancelled
	ownSOS := e.Mine && e.Report == nil
	if unfinished && !ownSOS && !includes(e.Takers, user) {
		next = append(next, Taken)
	}
	if unfinished || e.unconfirmed {
		next = append(next, Done)
	}
	if e.State != Open {
		next = append(next, reportstep.Reopened)
	}
	if e.Mine && (unfinished || e.active()) {
		next = append(next, Cancelled)
	}
	return next
}

func (e *Entry) stepViews() (out []wire.ReportStep) {
	listed := map[string]bool{} // the step of an SOS is sent to each of its conversations
	for _, s := range e.log {
		key := s.Step.ID + s.Message.From.ID.String()
		if !listed[key] {
			listed[key] = true
			out = append(out, wire.ReportStep{Step: s.Kind, By: person(s.Message.From), Time: wire.At(s.Sent), Message: s.Message.ID.String(), Pending: e.isPending(s.Message)})
		}
	}
	if e.withdrawn() {
		out = append(out, wire.ReportStep{Step: Cancelled, By: e.From, Time: wire.At(e.copies[0].Changed)})
	}
	return out
}

// isPending reports whether the user's own step has yet to reach the report's sender. For a step of
// that sender, any recipient will do.
func (e *Entry) isPending(m chat.Message) bool {
	arrived := func(state chat.State) bool { return state == chat.StateDelivered || state == chat.StateRead }
	confirms := func(r chat.Reader) bool { return arrived(r.State) && (e.Mine || r.ID == e.sender) }
	return m.Out && !m.Synced && !arrived(m.State) && !slices.ContainsFunc(m.Readers, confirms)
}

// authors returns those who made the steps, in the same order at every node.
func authors(steps log) []wire.Person {
	var people []chat.Person
	for _, s := range steps {
		people = append(people, s.Message.From)
	}
	return persons(people)
}

func persons(people []chat.Person) (out []wire.Person) {
	slices.SortFunc(people, func(a, b chat.Person) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.ID.Compare(b.ID)) })
	for _, p := range people {
		if !includes(out, p.ID.String()) {
			out = append(out, person(p))
		}
	}
	return out
}

func person(p chat.Person) wire.Person { return wire.Person{ID: p.ID.String(), Name: p.Name} }

func includes(people []wire.Person, id string) bool {
	return slices.ContainsFunc(people, func(p wire.Person) bool { return p.ID == id })
}
