package obligations

import (
	"cmp"
	"slices"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/reportstate"
)

// expiredFor is how long an emergency that expired unanswered is listed.
const expiredFor = time.Hour

// withStates gives emergencies their state, and leaves out those of others that are done.
func withStates(emergencies []wire.Obligation, reports reportstate.Table) []wire.Obligation {
	for i, o := range emergencies {
		if e := reports.Find(o.ID); e != nil {
			emergencies[i].Report = &e.ReportRow
		}
	}
	return slices.DeleteFunc(emergencies, func(o wire.Obligation) bool {
		return o.Report != nil && o.Report.State == reportstate.Done && !o.Report.Mine
	})
}

// askingReports returns the reports that ask the user, except those among the listed orders. An
// acknowledgement takes a report off the user's own list, until somebody reopens it.
func askingReports(c httpd.Caller, reports reportstate.Table, listed []wire.Obligation) (out []wire.Obligation) {
	isListed := map[string]bool{}
	for _, o := range listed {
		isListed[o.ID] = o.Kind == Order
	}
	for _, e := range reports.Entries {
		onMap := e.Report == nil && e.Object != "" // such an SOS is listed as an emergency
		acknowledged := len(e.Message.Answers) > 0 && !e.Message.Answers[0].At.IsZero()
		onlyAcknowledged := acknowledged && len(e.Steps) == 0 && !e.StepFailed // each step acknowledges too
		if !e.AsksYou || onMap || onlyAcknowledged || isListed[e.ID] {
			continue
		}
		o := wire.Obligation{ID: e.ID, Kind: Report, From: e.From, Time: e.Sent, Report: &e.ReportRow}
		if e.Report != nil {
			o.Message = new(c.Session.MessageView(e.Message))
		}
		if e.Message.Ask && !acknowledged {
			o.Kind = Order
		}
		out = append(out, o)
	}
	return out
}

func expiredUnanswered(reports reportstate.Table, now time.Time) (out []wire.Obligation) {
	for _, e := range reports.Entries {
		if e.State == reportstate.Expired && e.IsEmergency() && now.Sub(e.Ends) < expiredFor {
			out = append(out, wire.Obligation{ID: e.ID + expired, Kind: expired, From: e.From, Time: wire.At(e.Ends), Report: &e.ReportRow})
		}
	}
	return out
}

// sinceReopening treats the reopening of the user's own report like an edit: it starts the wait again.
func sinceReopening(m users.OpenMessage, reports reportstate.Table) users.OpenMessage {
	e := reports.Find(m.ID.String())
	if e == nil || !e.Mine || !e.Reopened.After(cmp.Or(m.Edited, m.Sent)) {
		return m
	}
	m.Edited = e.Reopened
	m.Alerted = m.AlertedAt.After(e.Reopened)
	return m
}

// narrowed adapts the obligation of a message that is a report or a step, and reports whether it
// still stands. Taking a report replaces its acknowledgement, so its sender waits exactly while it
// is open, whoever has acknowledged it.
func narrowed(o wire.Obligation, user string, reports reportstate.Table) (_ wire.Obligation, stands bool) {
	e := reports.Find(o.ID)
	if e == nil {
		tooOld := o.Message.Report != nil && o.Message.BurnS == 0
		waits := o.Kind == Order || len(o.Missing) > 0
		return o, waits && !tooOld
	}
	o.Report = &e.ReportRow
	if o.Kind == Order && e.State == reportstate.Info {
		return o, true // release 4 asks for the acknowledgement of every report
	}
	if e.State != reportstate.Open {
		return o, false
	}
	if o.Kind == Order {
		return o, e.Asks(user) && (o.ID == e.ID || e.ReadOnly)
	}
	o.Missing = slices.DeleteFunc(o.Missing, func(u wire.Unconfirmed) bool { return !e.Asks(u.ID) })
	if e.Mine && e.Report != nil {
		return o, o.Message.Report != nil // the report waits in place of its sender's own reopening
	}
	return o, len(o.Missing) > 0
}
