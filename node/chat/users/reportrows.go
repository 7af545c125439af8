package users

import (
	"context"
	"slices"
	"strings"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/reportstep"
)

// mayBeReport is false if a row is no field report. Package fieldreport has the exact format. A text
// that burns is none, because a list would reveal it without starting its timer.
func mayBeReport(r *history.Record) bool {
	if r.Type != chat.TypeText || r.Arch != nil || r.Burn > 0 {
		return false
	}
	title, _, _ := strings.Cut(r.Words(), "\n")
	return strings.HasSuffix(strings.TrimSpace(title), " REPORT")
}

// reportRows indexes reports and their steps.
type reportRows map[chat.MessageID]reportRow

// A reportRow has enough of a report or a step to tell whether a query needs it.
type reportRow struct {
	at           int64 // Record.At
	name         content.MessageName
	about        content.MessageName // of the report that it repeats or is a step of; otherwise its own
	marker       string              // the CASEVAC marker that a report announces
	kind, stepID string              // of a step
	ofSOS        bool
	active       bool // see ReportQuery
}

func reportRowOf(r *history.Record) (reportRow, bool) {
	row := reportRow{at: r.At, name: r.Name(), about: r.Name(), active: r.Unseen() && r.Urgent()}
	if s, ok := r.Step(); ok {
		row.kind, row.stepID = s.Kind, strings.Clone(s.ID)
		row.ofSOS = s.Emergency != ""
		if !row.ofSOS {
			row.about = *r.Talk.Reply
		}
		row.active = row.active || s.Kind == reportstep.Taken && s.Form == "MEDEVAC"
		return row, true
	}
	if !mayBeReport(r) {
		return row, false
	}
	if r.Again() {
		row.about = *r.Talk.About
	}
	_, marker, _ := strings.Cut(r.Words(), "\nMarker:")
	marker, _, _ = strings.Cut(marker, "\n")
	row.marker = strings.Clone(strings.TrimSpace(marker))
	row.active = row.active || row.marker != ""
	return row, true
}

// withRelated returns the wanted rows and all that decide their state: their reports, the repetitions
// and steps of those, and the other reports about the same markers. It adds the steps of every SOS.
func (rows reportRows) withRelated(wanted func(chat.MessageID, reportRow) bool) (ids []chat.MessageID) {
	found, names, markers := map[chat.MessageID]bool{}, map[content.MessageName]bool{}, map[string]bool{}
	for grown := true; grown; {
		grown = false
		for id, row := range rows {
			related := row.ofSOS || names[row.name] || names[row.about] || markers[row.marker]
			if found[id] || !related && !wanted(id, row) {
				continue
			}
			ids = append(ids, id)
			found[id], grown = true, true
			names[row.name], names[row.about] = true, true
			markers[row.marker] = row.marker != ""
		}
	}
	return ids
}

// keepsOpen reports whether r is a reopening without which an earlier step would count again.
func (rows reportRows) keepsOpen(r *history.Record) bool {
	s, ok := r.Step()
	if !ok || s.Kind != reportstep.Reopened {
		return false
	}
	for _, row := range rows {
		if row.kind != reportstep.Reopened && slices.Contains(s.After, row.stepID) {
			return true
		}
	}
	return false
}

// A ReportQuery selects the reports that match any of its fields.
type ReportQuery struct {
	All    bool
	Within time.Duration  // it or one of its steps was written or arrived within this time
	ID     chat.MessageID // of the report, a repetition or a step
	// Active selects those that may matter at any age: a MEDEVAC that was taken, a report about a
	// marker, and one with an urgent text that the user has not read.
	Active bool
}

// ReportTexts lists the texts that may be the selected field reports or their steps, in no particular
// order. A report always comes with every text that decides its state, and so does each SOS.
func (ob *obligations) ReportTexts(ctx context.Context, q ReportQuery) (texts []chat.Message, err error) {
	if err := ob.finder.indexer.needUrgent(ctx); err != nil {
		return nil, err
	}
	var ids []chat.MessageID
	err = ob.locked(func() error {
		oldest := (ob.Cfg.Clock.Elapsed() - q.Within).Milliseconds()
		ids = ob.open.reports.withRelated(func(id chat.MessageID, row reportRow) bool {
			recent := q.Within > 0 && row.at >= oldest
			return q.All || recent || id == q.ID || q.Active && row.active
		})
		return nil
	})
	if err != nil {
		return nil, err
	}
	err = ob.finder.eachRow(ctx, ids, func(rows []*history.Record) error {
		for _, r := range rows {
			if ob.finder.contentVisible(r) {
				texts = append(texts, ob.views.view(r))
			}
		}
		return nil
	})
	return texts, err
}
