package pocket

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/emergency"
	"outrider/node/internal/messaging/fieldreport"
	"outrider/node/internal/messaging/obligations"
)

// rereadAfter bounds how long an alert outlasts a cause that ended without an update.
const rereadAfter = 30 * time.Second

// An alert says that something waits, and nothing about it.
type alert struct {
	wire.Alert // ids rise within one run of the node
	at         time.Time
}

// alerts derives what waits for each user from their history, so it survives a restart and
// ends when the message is read anywhere.
type alerts struct {
	started     time.Time
	now         func() time.Time
	ringing     func(identity.UserID) []string
	obligations obligations.Service
	run         string // begins every id

	mu      sync.Mutex
	count   uint32
	users   map[identity.UserID]*inbox // of those who have asked
	changed chan struct{}              // closed and replaced by announce
}

type inbox struct {
	reading sync.Mutex // not alerts.mu, which chat takes while it holds its own lock
	summary            // under reading

	read     time.Time      // zero after an update
	newest   chat.MessageID // of the ordinary messages
	standing map[string]alert
}

func newAlerts(now func() time.Time, ringing func(identity.UserID) []string, open obligations.Service) *alerts {
	return &alerts{started: time.Now(), now: now, ringing: ringing, obligations: open, run: rand.Text()[:4], users: map[identity.UserID]*inbox{}, changed: make(chan struct{})}
}

// nextChange returns a channel that is closed when somebody's alerts may have changed.
func (a *alerts) nextChange() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.changed
}

// announce wakes the subscriptions. The caller holds mu.
func (a *alerts) announce() {
	close(a.changed)
	a.changed = make(chan struct{})
}

func (a *alerts) wake() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.announce()
}

// stableFor returns how long the last result of [alerts.of] holds unless a change is announced.
func (a *alerts) stableFor(user identity.UserID) time.Duration {
	in := a.inboxOf(user)
	in.reading.Lock()
	defer in.reading.Unlock()
	a.mu.Lock()
	defer a.mu.Unlock()
	stable := rereadAfter - time.Since(in.read)
	for cause, due := range in.due {
		if _, raised := in.standing[cause]; !raised {
			stable = min(stable, due.Sub(a.now()))
		}
	}
	if in.partial {
		return 0
	}
	return max(0, stable)
}

func (a *alerts) update(user identity.UserID, u chat.Update) {
	a.mu.Lock()
	defer a.mu.Unlock()
	in, m := a.users[user], u.Message
	switch {
	case in == nil, u.Kind == chat.UpdateBanner, u.Kind == chat.UpdateFile, u.Item != nil && !u.Item.Personal:
		return
	case u.Item != nil && u.Item.Deleted:
		delete(in.standing, emergency.ID(u.Item.Item)) // raised again, it is a new alert
	case m != nil && m.Precedence < bundle.Immediate:
		isStep := fieldreport.StepTextOf(*m) != nil
		if m.Ask || isStep {
			in.read = time.Time{} // an order or a step counts even in a muted chat
			a.announce()
		}
		if m.Out || m.Muted || m.Location != nil && m.Location.Live {
			return
		}
		if u.Kind == chat.UpdateMessage && m.Unread {
			in.newest = m.ID
		}
	}
	in.read = time.Time{}
	a.announce()
}

func (a *alerts) inboxOf(user identity.UserID) *inbox {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.users[user] == nil {
		a.users[user] = &inbox{standing: map[string]alert{}}
	}
	return a.users[user]
}

// of returns a user's alerts, the oldest first.
func (a *alerts) of(ctx context.Context, c httpd.Caller) (_ []alert, err error) {
	in := a.inboxOf(c.User)
	in.reading.Lock()
	defer in.reading.Unlock()
	a.mu.Lock()
	stale, newest := in.causes == nil || in.partial || time.Since(in.read) >= rereadAfter, in.newest
	if stale {
		in.read = time.Now()
	}
	a.mu.Unlock()
	if stale {
		in.summary, err = a.summarise(ctx, c, newest)
		if err != nil {
			return nil, err
		}
	}
	causes := maps.Clone(in.causes)
	for id, due := range in.due {
		if !a.now().Before(due) {
			causes[id] = "UNCONFIRMED"
		}
	}
	for _, id := range a.ringing(c.User) {
		causes[id] = "CALL"
	}
	return a.number(in, causes, a.now()), nil
}

// number gives each new cause an alert, and drops those without one.
func (a *alerts) number(in *inbox, causes map[string]string, now time.Time) []alert {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(in.standing, func(cause string, _ alert) bool { return causes[cause] == "" })
	for cause, kind := range causes {
		if _, known := in.standing[cause]; !known {
			a.count++
			in.standing[cause] = alert{wire.Alert{ID: fmt.Sprintf("%s%08x", a.run, a.count), Kind: kind}, now}
		}
	}
	return slices.SortedFunc(maps.Values(in.standing), func(x, y alert) int { return cmp.Compare(x.ID, y.ID) })
}

// counts returns the user's obligations as of the last call to of.
func (a *alerts) counts(user identity.UserID) wire.ObligationCounts {
	in := a.inboxOf(user)
	in.reading.Lock()
	defer in.reading.Unlock()
	return in.counts
}

// A summary is what a user's history says without names or texts.
type summary struct {
	causes map[string]string    // the kind of alert for each
	due    map[string]time.Time // causes of the kind UNCONFIRMED, and when each begins
	counts wire.ObligationCounts

	partial bool // older messages were not indexed yet
}

func (a *alerts) summarise(ctx context.Context, c httpd.Caller, newest chat.MessageID) (summary, error) {
	session, ok := a.obligations.Session(c.User)
	if !ok {
		return summary{}, chat.ErrLocked
	}
	ctx, partial := users.AllowPartial(ctx, session)
	urgent, err := c.Session.Talk().Find().Alerts(ctx)
	if err != nil {
		return summary{}, err
	}
	open, reports, err := a.obligations.ListWithReports(ctx, c)
	if err != nil {
		return summary{}, err
	}
	causes := map[string]string{}
	for _, m := range urgent {
		if !reports.Quiets(m) {
			causes[m.ID.String()+m.Revision] = strings.ToUpper(m.Precedence.String())
		}
	}
	if m, err := c.Session.Message(ctx, newest); err == nil && m.Unread {
		causes[m.ID.String()] = "MESSAGE"
	}
	s := summary{causes: causes, due: map[string]time.Time{}, partial: partial}
	s.addObligations(open, a.now().Add(-time.Since(a.started)))
	return s, nil
}

// addObligations leaves out the alert for an overdue message if it sounded before the node started.
func (s *summary) addObligations(open wire.Obligations, started time.Time) {
	for _, o := range open.Ended {
		s.causes[o.ID] = "ALL_CLEAR"
	}
	for _, o := range open.Expired {
		s.causes[o.ID] = "UNCONFIRMED"
	}
	for _, o := range open.Obligations {
		switch {
		case o.Kind == obligations.Order, o.Kind == obligations.Report:
			s.counts.Orders++
		case o.Kind == obligations.Unconfirmed:
			s.counts.Unconfirmed++
			if !o.Alerted || o.Due.Time.After(started) {
				s.due[o.ID] = o.Due.Time
			}
		case o.Emergency.Mine:
			s.counts.Own++
			s.counts.Answers += len(o.Answers)
		case o.Report != nil && o.Report.Quiet:
			s.counts.Emergencies++
		default:
			s.counts.Emergencies++
			s.causes[o.ID] = "EMERGENCY"
		}
	}
}
