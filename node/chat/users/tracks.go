package users

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/talk"
)

// A tracker reads the tracks of live positions.
type tracker struct {
	base
	marks *talk.Marks
	views *views
}

// Tracks implements chat.Tracker. Of a device that shares in several conversations
// the track that has the newest position counts, and of those the longest.
func (tr *tracker) Tracks(ctx context.Context, since, until time.Time) ([]chat.Track, error) {
	if err := tr.enter(); err != nil {
		return nil, err
	}
	defer tr.mu.Unlock()
	kept, err := tr.hist.Ways(ctx, since, until)
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(kept, func(w history.Way, _ []chat.TrackPoint) bool {
		return tr.marks.Hides(w.To()) || tr.Cfg.Policies.Policy(tr.User).NoLocation != ""
	})
	best := map[string]chat.Track{}
	offer := func(t chat.Track) {
		if old, ok := best[t.Source()]; len(t.Points) > 0 && (!ok || compareTracks(t, old) > 0) {
			best[t.Source()] = t
		}
	}
	for w, points := range kept {
		offer(chat.Track{Who: tr.views.people.Person(w.Who), Device: w.Device, Number: w.Track, In: w.To(), Points: points})
	}
	for id, c := range tr.hist.Convs {
		if c.To() == identity.With(tr.User) || tr.marks.Hides(c.To()) {
			continue // the first is the archive's queue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		err := tr.views.eachLive(id, func(r *history.Record) {
			t := tr.views.track(r)
			t.Points = slices.DeleteFunc(t.Points, func(p chat.TrackPoint) bool { return p.Time.Before(since) || !until.IsZero() && p.Time.After(until) })
			t.Points = around(kept[tr.hist.WayOf(r)], t.Points)
			offer(t)
		})
		if err != nil {
			return nil, err
		}
	}
	return slices.SortedFunc(maps.Values(best), func(a, b chat.Track) int {
		return cmp.Or(cmp.Compare(a.Who.Name, b.Who.Name), slices.Compare(a.Device[:], b.Device[:]), cmp.Compare(a.Number, b.Number))
	}), nil
}

// around adds to the points that a policy keeps those of a live position from before and after them.
// The two say of one point times that differ by less than two seconds.
func around(kept, live []chat.TrackPoint) []chat.TrackPoint {
	if len(kept) == 0 || len(live) == 0 {
		return slices.Concat(kept, live)
	}
	last, newest := kept[len(kept)-1], live[len(live)-1]
	before := slices.DeleteFunc(slices.Clone(live), func(p chat.TrackPoint) bool { return kept[0].Time.Sub(p.Time) < 2*time.Second })
	after := slices.DeleteFunc(live, func(p chat.TrackPoint) bool { return p.Time.Sub(last.Time) < 2*time.Second })
	moved := max(math.Abs(newest.Lat-last.Lat), math.Abs(newest.Lon-last.Lon)) > history.StepDegrees
	if len(after) == 0 && moved && !newest.Time.Before(last.Time) { // a track ends where its device is
		after = append(after, newest)
	}
	return slices.Concat(before, kept, after)
}

func compareTracks(a, b chat.Track) int {
	end := func(t chat.Track) int64 { return t.Points[len(t.Points)-1].Time.Unix() }
	return cmp.Or(cmp.Compare(end(a), end(b)), cmp.Compare(len(a.Points), len(b.Points)))
}

// eachLive goes through the live positions among a conversation's newest messages.
func (vw *views) eachLive(conv chat.ConversationID, do func(*history.Record)) error {
	const scan, page = 1000, 100
	before := uint64(math.MaxUint64)
	for range scan / page {
		rows, err := vw.lifetimes.Page(conv, before, page)
		for _, r := range rows {
			if before = r.Order; r.Live() {
				do(r)
			}
		}
		if err != nil || len(rows) < page {
			return err
		}
	}
	return nil
}

// track has no points when the user may not see the position.
func (vw *views) track(r *history.Record) chat.Track {
	m := vw.bare(r)
	t := chat.Track{Who: m.From, Device: r.From, Number: content.ParseUnit(r.Unit).Track, In: m.In}
	l := m.Location
	if l == nil {
		return t
	}
	at := m.Sent
	if l.Fix != nil {
		if t.Callsign = l.Fix.Callsign; !l.Fix.At.IsZero() && l.Fix.At.Before(at) {
			at = l.Fix.At
		}
	}
	for _, s := range slices.Backward(r.Trail.Steps()) {
		if r.Ends-s.Sooner > vw.Elapsed() {
			t.Points = append(t.Points, s.Point(at.Add(-time.Duration(s.Before)*time.Second)))
		}
	}
	t.Points = append(t.Points, chat.TrackPoint{Lat: l.Lat, Lon: l.Lon, Time: at})
	return t
}
