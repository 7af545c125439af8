package users

import (
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// way lists the latitudes of the tracks that a device knows.
func (d *device) way(t *testing.T, since, until time.Time) (lats []float64) {
	t.Helper()
	tracks, err := d.talk().(chat.Tracker).Tracks(t.Context(), since, until)
	if err != nil {
		t.Fatal(err)
	}
	for _, tr := range tracks {
		for _, p := range tr.Points {
			lats = append(lats, p.Lat)
		}
	}
	return lats
}

func TestTracksLiveNoLongerThanTheirPositions(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		var all time.Time
		step := func(lat float64) chat.Message {
			t.Helper()
			m, err := p.da.session().SendLocation(t.Context(), chat.LocationDraft{To: with(p.bob.id), TTL: time.Hour, Location: chat.Location{Lat: lat, Lon: 11, Live: true}})
			if err != nil {
				t.Fatal(err)
			}
			p.settle()
			p.rest(10 * time.Minute)
			return m
		}
		want := func(when string, lats ...float64) {
			t.Helper()
			for _, d := range []*device{p.da, p.db} {
				if got := d.way(t, all, all); !slices.Equal(got, lats) {
					t.Errorf("%s: %v, want %v", when, got, lats)
				}
			}
		}
		step(48.1)
		mid := step(48.2).Sent
		step(48.3)
		p.db.node.restart()
		want("after a restart", 48.1, 48.2, 48.3)
		if got := p.db.way(t, mid.Add(-time.Minute), mid.Add(time.Minute)); !slices.Equal(got, []float64{48.2}) {
			t.Errorf("by time: %v", got)
		}
		p.b.rule(p.bob, chat.Policy{NoLocation: "quiet"})
		if got := p.db.way(t, all, all); got != nil {
			t.Errorf("withheld: %v", got)
		}
		p.b.rule(p.bob, chat.Policy{})
		p.rest(35 * time.Minute)
		want("when the first has ended", 48.2, 48.3)
		p.rest(20 * time.Minute)
		want("when all have ended")

		step(49.1)
		if _, err := p.da.session().Recall(t.Context(), step(49.2).ID); err != nil {
			t.Fatal(err)
		}
		p.settle()
		want("after a recall")
		for _, r := range append(p.da.rows(), p.db.rows()...) {
			if r.Trail != nil {
				t.Errorf("a row keeps its trail: %+v", r)
			}
		}
	})
}

func TestStoppingAShareTakesItsTrackBack(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		var all time.Time
		for _, lat := range []float64{48.1, 48.2} {
			if _, err := p.shares(time.Hour, lat); err != nil {
				t.Fatal(err)
			}
			p.settle()
		}
		if got := p.db.way(t, all, all); len(got) != 2 {
			t.Fatalf("while it goes on: %v", got)
		}
		if _, err := p.da.session().StopLive(t.Context(), with(p.bob.id)); err != nil {
			t.Fatal(err)
		}
		p.settle()
		if got := p.db.way(t, all, all); !slices.Equal(got, []float64{48.2}) {
			t.Errorf("after its end: %v", got)
		}
	})
}

// A device shares its way in a room, and then a position in a direct chat.
func TestTrackOfSeveralConversationsEndsAtTheNewestPosition(t *testing.T) {
	for name, c := range map[string]struct {
		keep, after time.Duration
		lat         float64
		want        []float64
	}{
		"moved within the second":       {0, 100 * time.Millisecond, 49, []float64{49}},
		"moved within the second, kept": {time.Hour, 100 * time.Millisecond, 49, []float64{49}},
		"moved later":                   {time.Hour, time.Minute, 49, []float64{49}},
		"same position":                 {0, 100 * time.Millisecond, 48.2, []float64{48.1, 48.2}},
		"same position, next second":    {time.Hour, time.Second, 48.2, []float64{48.1, 48.2}},
	} {
		t.Run(name, func(t *testing.T) {
			inSquad(t, 3, func(t *testing.T, q *squad) {
				a, b := q.one("A"), q.one("B")
				q.create(true, "BC")
				b.node.rule(a.user, chat.Policy{KeepTracks: c.keep})
				send := func(to identity.Conversation, lat float64) {
					must(a.session().SendLocation(t.Context(), chat.LocationDraft{To: to, Location: chat.Location{Lat: lat, Lon: 11, Live: true}}))
				}
				send(q.in, 48.1)
				q.settle()
				q.rest(time.Until(time.Now().Truncate(time.Second).Add(time.Minute)))
				send(q.in, 48.2)
				q.rest(c.after)
				send(with(b.user.id), c.lat)
				q.settle()
				if got := b.way(t, time.Time{}, time.Time{}); !slices.Equal(got, c.want) {
					t.Errorf("track = %v, want %v", got, c.want)
				}
			})
		})
	}
}
