package users

import (
	"context"
	"math"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/history"
)

const (
	placesScan = 1000           // newest messages of a conversation that are looked through for positions
	placesPage = 100            // of them at a time
	placesAge  = 24 * time.Hour // for how long a position is a place
	maxPlaces  = 200            // in one answer
)

// Places returns the positions of others that can be shown on a map, the newest
// first: those of the last day, of live ones the newest.
func (s *Session) Places(ctx context.Context) ([]chat.Message, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.mu.Unlock()
	since := s.Cfg.Clock.Now().Add(-placesAge)
	var out []chat.Message
	for id, c := range s.parts.Hist.Convs {
		if c.To() == identity.With(s.User) || s.parts.Marks.Hides(c.To()) {
			continue // the first is the archive's queue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		rows, err := s.views.positions(id, since)
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			if m := s.views.view(r); m.Location != nil && s.parts.Rules.Withheld(r) == "" {
				out = append(out, m)
			}
		}
	}
	slices.SortFunc(out, func(a, b chat.Message) int { return b.Sent.Compare(a.Sent) })
	return out[:min(len(out), maxPlaces)], nil
}

// positions are those in a conversation that another has sent since a time. Of
// live ones only the newest of each device is kept in the first place.
func (vw *views) positions(conv chat.ConversationID, since time.Time) (out []*history.Record, err error) {
	before := uint64(math.MaxUint64)
	for seen := 0; seen < placesScan; {
		rows, err := vw.lifetimes.Page(conv, before, placesPage)
		if err != nil {
			return nil, err
		}
		for _, r := range rows {
			if before = r.Order; r.Type == chat.TypeLocation && !r.Out && vw.stamps.Wrote(r).After(since) {
				out = append(out, r)
			}
		}
		if seen += len(rows); len(rows) < placesPage || vw.stamps.Wrote(rows[len(rows)-1]).Before(since) {
			break
		}
	}
	return out, nil
}
