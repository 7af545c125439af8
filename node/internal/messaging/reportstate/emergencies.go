package reportstate

import (
	"cmp"
	"context"
	"time"

	"outrider/atak/object"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/chat/items"
	"outrider/node/chat/users"
	"outrider/node/internal/base/reportstep"
	"outrider/node/internal/messaging/fieldreport"
)

// An SOS is an alert in one conversation. It may have ended.
type SOS struct {
	items.Personal
	Raised time.Time
	Done   bool // by somebody who had this version
}

// A Medevac is a MEDEVAC report that no later one has replaced.
type Medevac struct {
	chat.Message
	Marker     chat.Item // the CASEVAC that it announces, if its sender wrote the current version
	Changed    time.Time // by an edit or a step
	Arrived    time.Time
	Ends       time.Time // unless it has news
	Reopenings uint64
	Ended      bool // it is done or cancelled, its marker is deleted, or it has had no news for OpenFor
}

// Emergencies lists a user's SOS and recent MEDEVACs, for a gateway to a TAK server.
func Emergencies(ctx context.Context, session *users.Session, user identity.UserID, now time.Time) (alerts []SOS, reports []Medevac, err error) {
	personal, err := session.Personals(ctx)
	if err != nil {
		return nil, nil, err
	}
	texts, err := session.ReportTexts(ctx, users.ReportQuery{Within: OpenFor})
	if err != nil {
		return nil, nil, err
	}
	view := func(m chat.Message) wire.Message { return wire.Message{Report: fieldreport.Of(m)} }
	for _, e := range collect(emergencyEntries(personal), texts, view).Entries {
		e.settle(user, now)
		for _, p := range e.copies {
			alerts = append(alerts, SOS{p, e.Sent.Time, e.isDoneAsItStands()})
		}
		if e.Report == nil || !e.IsEmergency() || e.replaced {
			continue
		}
		m, err := e.medevac(ctx, session.Talk().Items(), now)
		if err != nil {
			return nil, nil, err
		}
		reports = append(reports, m)
	}
	return alerts, reports, nil
}

func (e *Entry) medevac(ctx context.Context, shelf chat.Items, now time.Time) (Medevac, error) {
	m := Medevac{Message: e.Message, Changed: cmp.Or(e.Message.Edited, e.Message.Sent)}
	m.Ended = e.State == Done || e.State == Cancelled || !now.Before(e.Ends)
	m.Arrived, m.Ends = arrival(e.Message), e.Ends
	m.Reopenings = uint64(len(e.log.only(reportstep.Reopened)))
	for _, s := range e.log {
		m.Changed = later(m.Changed, s.Sent)
	}
	if e.Report.Marker == "" {
		return m, nil
	}
	markers, err := shelf.List(ctx, object.Space, e.Report.Marker)
	for _, i := range markers {
		if i.In == e.in && i.Author.ID == e.sender && !i.Personal {
			m.Marker = i
			m.Changed = later(m.Changed, i.Changed)
			m.Ended = m.Ended || i.Deleted
		}
	}
	return m, err
}
