package users

import (
	"slices"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// stretches returns the ids of the keys under which a device keeps tracks.
func (d *device) stretches(t *testing.T) (ids []chat.MessageID) {
	s := d.session()
	for p, err := range s.Cfg.Store.List(history.BucketChat, s.parts.Hist.Key('y')) {
		if err != nil {
			t.Fatal(err)
		}
		ids = append(ids, chat.MessageID(p.Value))
	}
	return ids
}

func TestAPolicyKeepsTracksLongerThanTheirPositions(t *testing.T) {
	tier.Slow(t)
	scene(t, func(t *testing.T, p *pair) {
		var all time.Time
		keep := func(d time.Duration) {
			p.a.rule(p.alice, chat.Policy{KeepTracks: d})
			p.b.rule(p.alice, chat.Policy{KeepTracks: d})
		}
		step := func(from *device, to *user, lat float64) time.Time {
			m := must(from.session().SendLocation(t.Context(), chat.LocationDraft{To: with(to.id), TTL: time.Hour, Location: chat.Location{Lat: lat, Lon: 11, Live: true}}))
			p.settle()
			p.rest(40 * time.Minute)
			return m.Sent
		}
		want := func(when string, lats ...float64) {
			t.Helper()
			for _, d := range []*device{p.da, p.db} {
				if got := d.way(t, all, all); !slices.Equal(got, lats) {
					t.Errorf("%s: %v, want %v", when, got, lats)
				}
			}
		}
		keep(5 * time.Hour)
		step(p.db, p.alice, 1) // bob's policy keeps nothing
		step(p.da, p.bob, 48.1)
		mid := step(p.da, p.bob, 48.2)
		step(p.da, p.bob, 48.3)
		want("while the newest lives", 48.1, 48.2, 48.3)
		p.rest(2 * time.Hour)
		p.db.node.restart()
		want("when no position lives", 48.1, 48.2, 48.3)
		if got := p.db.way(t, mid.Add(-time.Minute), mid.Add(time.Minute)); !slices.Equal(got, []float64{48.2}) {
			t.Errorf("by time: %v", got)
		}
		p.b.rule(p.bob, chat.Policy{NoLocation: "quiet"})
		if got := p.db.way(t, all, all); got != nil {
			t.Errorf("withheld: %v", got)
		}
		p.b.rule(p.bob, chat.Policy{})
		p.rest(70 * time.Minute)
		want("when the time of the first is over", 48.2, 48.3)

		ids := p.db.stretches(t)
		keep(0)
		want("without the policy")
		p.rest(2 * time.Minute)
		keep(5 * time.Hour)
		want("with the policy again")
		for _, id := range ids {
			if _, err := p.db.session().parts.Hist.Vault.Get(id); err == nil {
				t.Error("a key is left")
			}
		}

		step(p.da, p.bob, 49)
		if len(ids) == 0 || len(p.db.stretches(t)) != 1 {
			t.Errorf("%d hours were kept, and %d are", len(ids), len(p.db.stretches(t)))
		}
		p.rest(6 * time.Hour)
		if n := len(p.da.stretches(t)) + len(p.db.stretches(t)); n > 0 {
			t.Errorf("%d hours outlive their time", n)
		}
	})
}

func TestEachTAKClientOfAUserHasItsWay(t *testing.T) {
	scene(t, func(t *testing.T, p *pair) {
		for track := range uint8(2) {
			must(p.da.session().SendLocation(t.Context(), chat.LocationDraft{To: with(p.bob.id), Location: phoneAt(float64(track), track)}))
		}
		p.settle()
		if got := p.db.way(t, time.Time{}, time.Time{}); !slices.Equal(got, []float64{0, 1}) {
			t.Errorf("%v", got)
		}
	})
}

func TestAKeptTrackEndsWithTheNewestPosition(t *testing.T) {
	at := func(lat float64, ms int64) chat.TrackPoint {
		return chat.TrackPoint{Lat: lat, Time: time.UnixMilli(ms)}
	}
	kept := []chat.TrackPoint{at(1, 5000)}
	if got := mergeTrackPoints(kept, []chat.TrackPoint{at(1, 5300), at(2, 5900)}); !slices.Equal(got, []chat.TrackPoint{at(1, 5000), at(2, 5900)}) {
		t.Errorf("%v", got)
	}
	if got := mergeTrackPoints(kept, []chat.TrackPoint{at(1, 5300)}); !slices.Equal(got, kept) {
		t.Errorf("one point stands twice: %v", got)
	}
}
