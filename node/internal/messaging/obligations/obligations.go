// Package obligations lists what a user has to keep in sight until it is settled: emergencies,
// reports that ask the user to act, orders that wait for the user's acknowledgement, and own urgent
// messages that a recipient has not confirmed. Start with [Service].
//
// The list is derived from stored messages and items, so it survives a restart and is the same
// on each of the user's clients.
package obligations

import (
	"cmp"
	"context"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/reportstate"
)

// The values of wire.Obligation.Kind.
const (
	Emergency   = "emergency"
	Report      = "report"
	Order       = "order"
	Unconfirmed = "unconfirmed"
	ended       = "ended"
	expired     = "expired"
)

// defaultConfirmWithin leaves time for the receipts of a squad on a slow radio.
const defaultConfirmWithin = 5 * time.Minute

// A Service has no state of its own, and is safe for concurrent use.
type Service struct {
	Now     func() time.Time
	Session func(identity.UserID) (*users.Session, bool)
	// ConfirmWithin returns the user's policy option confirm-within, or 0 if none is set.
	ConfirmWithin func(identity.UserID) time.Duration
	Reports       reportstate.Service
}

// List returns all obligations of a user, the most pressing first.
func (s Service) List(ctx context.Context, c httpd.Caller) (wire.Obligations, error) {
	out, _, err := s.ListWithReports(ctx, c)
	return out, err
}

// ListWithReports is List for a caller that also needs the state of the recent reports.
func (s Service) ListWithReports(ctx context.Context, c httpd.Caller) (out wire.Obligations, reports reportstate.Table, err error) {
	session, ok := s.Session(c.User)
	if !ok {
		return out, reports, chat.ErrLocked
	}
	ctx, partial := users.AllowPartial(ctx, session)
	items, err := session.PersonalItems(ctx)
	if err != nil {
		return out, reports, err
	}
	messages, err := session.OpenMessages(ctx)
	if err != nil {
		return out, reports, err
	}
	reports, err = s.Reports.Table(ctx, c, reportstate.Window{Within: reportstate.OpenFor + expiredFor, Active: true})
	if err != nil {
		return out, reports, err
	}
	now, within := s.Now(), cmp.Or(s.ConfirmWithin(c.User), defaultConfirmWithin)
	out = listEmergencies(items, now)
	out.Partial = partial
	out.Obligations = withStates(out.Obligations, reports)
	out.Expired = expiredUnanswered(reports, now)
	slices.SortFunc(messages, func(a, b users.OpenMessage) int {
		return cmp.Or(cmp.Compare(b.Precedence, a.Precedence), b.Sent.Compare(a.Sent))
	})
	for _, m := range messages {
		o := ofMessage(sinceReopening(m, reports), now, within)
		o.Message = new(c.Session.MessageView(m.Message))
		if o, stands := narrowed(o, c.User.String(), reports); stands {
			out.Obligations = append(out.Obligations, o)
		}
	}
	out.Obligations = append(out.Obligations, askingReports(c, reports, out.Obligations)...)
	slices.SortStableFunc(out.Obligations, func(a, b wire.Obligation) int { return rank(a) - rank(b) })
	return out, reports, nil
}

func rank(o wire.Obligation) int {
	toTake := o.Report != nil && o.Report.AsksYou
	return slices.Index([]bool{o.Kind == Emergency, toTake, o.Kind == Order, o.Overdue, o.Kind == Unconfirmed}, true)
}

func ofMessage(m users.OpenMessage, now time.Time, within time.Duration) wire.Obligation {
	changed := cmp.Or(m.Edited, m.Sent)
	o := wire.Obligation{ID: m.ID.String(), Kind: Order, From: person(m.From), Time: wire.At(changed)}
	if !m.Out {
		return o
	}
	o.Kind = Unconfirmed
	o.Due = wire.At(changed.Add(within))
	o.Overdue = !now.Before(o.Due.Time)
	o.Alerted = m.Alerted
	for _, u := range m.Missing {
		o.Missing = append(o.Missing, wire.Unconfirmed{Person: person(u.Person), Reason: u.Reason})
	}
	return o
}

func person(p chat.Person) wire.Person { return wire.Person{ID: p.ID.String(), Name: p.Name} }
