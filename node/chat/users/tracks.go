package users

import (
	"cmp"
	"context"
	"errors"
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
	marks   *talk.Marks
	views   *views
	indexer *indexer
}

// Tracks implements chat.Tracker. If a device shares its position in several conversations, the
// track with the newest position is used, and among those the longest.
func (tr *tracker) Tracks(ctx context.Context, since, until time.Time) ([]chat.Track, error) {
	if err := tr.indexer.needAll(ctx); err != nil {
		return nil, err
	}
	if err := tr.lock(); err != nil {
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
	best := trackChoice{}
	for w, points := range kept {
		best.offer(chat.Track{Who: tr.views.people.Person(w.Who), Device: w.Device, Number: w.Track, In: w.To()}, points)
	}
	for _, id := range tr.conversations() {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		err := tr.views.eachLive(id, func(r *history.Record) {
			t := tr.views.track(r)
			t.Points = slices.DeleteFunc(t.Points, func(p chat.TrackPoint) bool { return p.Time.Before(since) || !until.IsZero() && p.Time.After(until) })
			best.offer(t, kept[tr.hist.WayOf(r)])
		})
		if err != nil {
			return nil, err
		}
	}
	return best.sorted(), nil
}

// conversations lists where the live positions that the user may see are stored.
func (tr *tracker) conversations() []chat.ConversationID {
	out := []chat.ConversationID{tr.hist.UnlistedPositions()}
	for id, c := range tr.hist.Convs {
		if c.To() != identity.With(tr.User) && !tr.marks.Hides(c.To()) { // the conversation with oneself holds the archive queue
			out = append(out, id)
		}
	}
	return out
}

// A trackChoice holds the best track so far of each chat.Track.Source.
type trackChoice map[string]datedTrack

// A datedTrack has the exact time of its newest position, whereas points that a policy keeps
// have whole seconds.
type datedTrack struct {
	chat.Track
	newest time.Time
}

// offer considers the track of one conversation, extended by the points kept for it.
func (tc trackChoice) offer(live chat.Track, kept []chat.TrackPoint) {
	t := datedTrack{Track: live}
	for _, points := range [][]chat.TrackPoint{kept, live.Points} {
		if n := len(points); n > 0 && points[n-1].Time.After(t.newest) {
			t.newest = points[n-1].Time
		}
	}
	t.Points = mergeTrackPoints(kept, live.Points)
	if len(t.Points) == 0 {
		return
	}
	if old, ok := tc[t.Source()]; !ok || compareTracks(t, old) > 0 {
		tc[t.Source()] = t
	}
}

func (tc trackChoice) sorted() (out []chat.Track) {
	for _, t := range tc {
		out = append(out, t.Track)
	}
	slices.SortFunc(out, func(a, b chat.Track) int {
		return cmp.Or(cmp.Compare(a.Who.Name, b.Who.Name), slices.Compare(a.Device[:], b.Device[:]), cmp.Compare(a.Number, b.Number))
	})
	return out
}

// mergeTrackPoints extends the points kept by policy with the earlier and later points of a
// live position's trail, which is the list of preceding positions stored with it. The two
// sources' times for the same point differ by less than two seconds.
func mergeTrackPoints(kept, live []chat.TrackPoint) []chat.TrackPoint {
	if len(kept) == 0 || len(live) == 0 {
		return slices.Concat(kept, live)
	}
	last, newest := kept[len(kept)-1], live[len(live)-1]
	before := slices.DeleteFunc(slices.Clone(live), func(p chat.TrackPoint) bool { return kept[0].Time.Sub(p.Time) < 2*time.Second })
	after := slices.DeleteFunc(live, func(p chat.TrackPoint) bool { return p.Time.Sub(last.Time) < 2*time.Second })
	if len(after) == 0 && moved(last, newest) && !newest.Time.Before(last.Time) { // a track ends at the device's latest position
		after = append(after, newest)
	}
	return slices.Concat(before, kept, after)
}

func moved(a, b chat.TrackPoint) bool {
	return max(math.Abs(a.Lat-b.Lat), math.Abs(a.Lon-b.Lon)) > history.StepDegrees
}

// compareTracks prefers the track with the newer position. If both end with the same position,
// which was sent to their conversations one after the other, it prefers the longer track.
func compareTracks(a, b datedTrack) int {
	byTime := a.newest.Compare(b.newest)
	byLength := cmp.Compare(len(a.Points), len(b.Points))
	if a.newest.Sub(b.newest).Abs() < 2*time.Second && !moved(a.Points[len(a.Points)-1], b.Points[len(b.Points)-1]) {
		return cmp.Or(byLength, byTime)
	}
	return cmp.Or(byTime, byLength)
}

// eachLive calls the function for the live positions of a conversation, newest first.
func (vw *views) eachLive(conv chat.ConversationID, do func(*history.Record)) error {
	if conv == vw.hist.UnlistedPositions() {
		return vw.eachUnlisted(do)
	}
	for _, e := range slices.Backward(vw.index.Of(conv)) {
		if !e.Live {
			continue
		}
		switch r, err := vw.hist.Get(e.ID); {
		case errors.Is(history.NotFound(err), chat.ErrNotFound):
		case err != nil:
			return err
		case !vw.lifetimes.Over(r):
			do(r)
		}
	}
	return nil
}

// eachUnlisted is eachLive for the newest 1000 positions that are in no chat, and so not in the index.
func (vw *views) eachUnlisted(do func(*history.Record)) error {
	const scan, page = 1000, 100
	before := uint64(math.MaxUint64)
	for range scan / page {
		rows, err := vw.lifetimes.Page(vw.hist.UnlistedPositions(), before, page)
		for _, r := range rows {
			before = r.Order
			if r.Live() {
				do(r)
			}
		}
		if err != nil || len(rows) < page {
			return err
		}
	}
	return nil
}

// track returns a live position with its trail. It has no points if the user may not see the
// position.
func (vw *views) track(r *history.Record) chat.Track {
	m := vw.baseView(r)
	t := chat.Track{Who: m.From, Device: r.From, Number: content.ParseUnit(r.Unit).Track, In: m.In}
	if r.Unlisted {
		t.In = identity.With(vw.User)
	}
	l := m.Location
	if l == nil {
		return t
	}
	at := m.Sent
	if l.Fix != nil {
		t.Callsign = l.Fix.Callsign
		if !l.Fix.At.IsZero() && l.Fix.At.Before(at) {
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
