package users

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

const (
	placesPage = 100            // messages read at a time
	placesAge  = 24 * time.Hour // how long a position stays on the map
	maxPlaces  = 200            // in one answer
)

// Places returns other users' positions from the last day for display on a map, newest first.
// Of a live share it returns only the latest. The first call scans a day's messages; later
// calls read only the positions.
func (tl *timeline) Places(ctx context.Context) ([]chat.Message, error) {
	if err := tl.finder.indexer.needAll(ctx); err != nil {
		return nil, err
	}
	if err := tl.lock(); err != nil {
		return nil, err
	}
	defer tl.mu.Unlock()
	hist, since := tl.hist, tl.Cfg.Clock.Now().Add(-placesAge)
	if hist.Positions == nil {
		found := make(map[chat.MessageID]bool)
		for id := range hist.Convs {
			if err := tl.views.positions(ctx, id, since, found); err != nil {
				return nil, err
			}
		}
		hist.Positions = found
	}
	var out []chat.Message
	for id := range hist.Positions {
		r, err := hist.Get(id)
		switch {
		case err != nil && !errors.Is(history.NotFound(err), chat.ErrNotFound):
			return nil, err
		case err != nil || r.Gone || !tl.views.stamps.Wrote(r).After(since):
			delete(hist.Positions, id)
		case r.To() == identity.With(tl.User) || tl.marks.Hides(r.To()) || tl.rules.Withheld(r) != "" || tl.lifetimes.Ending(r) != delivery.EndsLater:
		default:
			if m := tl.views.view(r); m.Location != nil {
				out = append(out, m)
			}
		}
	}
	slices.SortFunc(out, func(a, b chat.Message) int { return b.Sent.Compare(a.Sent) })
	return limitPlaces(out, maxPlaces), nil
}

// limitPlaces shortens a list of positions, newest first, to the limit. It drops a device's
// earlier positions before another device's last, so that the longest silent stay on the map.
func limitPlaces(places []chat.Message, limit int) []chat.Message {
	type device struct {
		user identity.UserID
		id   string
	}
	newest := make(map[device]int)
	for i, m := range slices.Backward(places) {
		newest[device{m.From.ID, m.Location.Device}] = i
	}
	spare := limit - len(newest)
	var kept []chat.Message
	for i, m := range places {
		switch {
		case newest[device{m.From.ID, m.Location.Device}] == i:
			kept = append(kept, m)
		case spare > 0:
			kept = append(kept, m)
			spare--
		}
	}
	return kept[:min(len(kept), limit)]
}

// positions adds to the given set the positions that others sent to a conversation. It reads
// back as far as the given time. Of a device's live positions, only the latest is stored.
func (vw *views) positions(ctx context.Context, conv chat.ConversationID, since time.Time, found map[chat.MessageID]bool) error {
	for before := uint64(math.MaxUint64); ctx.Err() == nil; {
		rows, err := vw.lifetimes.Page(conv, before, placesPage)
		if err != nil {
			return err
		}
		for _, r := range rows {
			before = r.Order
			if r.IsPosition() {
				found[r.Msg] = true
			}
		}
		if len(rows) < placesPage || vw.stamps.Wrote(rows[len(rows)-1]).Before(since) {
			break
		}
	}
	err := vw.eachLive(conv, func(r *history.Record) { // a share may have begun before that time
		if r.IsPosition() {
			found[r.Msg] = true
		}
	})
	return errors.Join(err, ctx.Err())
}
