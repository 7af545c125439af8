package users

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// mayBeReport is false if a row is neither a field report nor a step that changes the state of one.
// Package fieldreport has their exact formats. A text that burns is neither, because a list would
// reveal it without starting its timer.
func mayBeReport(r *history.Record) bool {
	if r.Type != chat.TypeText || r.Arch != nil || r.Burn > 0 {
		return false
	}
	title, rest, _ := strings.Cut(r.Words(), "\n")
	return strings.HasSuffix(strings.TrimSpace(title), " REPORT") || strings.HasPrefix(rest, "Step ")
}

// ReportTexts lists the texts that may be field reports or their steps, in no particular order. It
// returns at least those that were written or arrived within the given time, and the reports that
// they reply to. With 0 it returns all.
func (ob *obligations) ReportTexts(ctx context.Context, within time.Duration) ([]chat.Message, error) {
	if err := ob.finder.indexer.needUrgent(ctx); err != nil {
		return nil, err
	}
	var recent []chat.MessageID
	err := ob.locked(func() error {
		oldest := (ob.Cfg.Clock.Elapsed() - within).Milliseconds()
		for id, at := range ob.open.reports {
			if within == 0 || at >= oldest {
				recent = append(recent, id)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	found := map[chat.MessageID]chat.Message{}
	if err := ob.readReports(ctx, recent, found); err != nil {
		return nil, err
	}
	var quoted []chat.MessageID
	for _, m := range found {
		if m.Quote != nil && !m.Quote.ID.IsZero() {
			quoted = append(quoted, m.Quote.ID)
		}
	}
	quoted = slices.DeleteFunc(quoted, func(id chat.MessageID) bool { return found[id].ID == id })
	err = ob.readReports(ctx, quoted, found)
	return slices.Collect(maps.Values(found)), err
}

func (ob *obligations) readReports(ctx context.Context, ids []chat.MessageID, found map[chat.MessageID]chat.Message) error {
	return ob.finder.eachRow(ctx, ids, func(rows []*history.Record) error {
		for _, r := range rows {
			if mayBeReport(r) && ob.finder.contentVisible(r) {
				found[r.Msg] = ob.views.view(r)
			}
		}
		return nil
	})
}
