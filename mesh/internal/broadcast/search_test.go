package broadcast

import (
	"slices"
	"testing"
	"time"
)

// newSearchWorld returns stations at 64 kb/s that are all out of each other's range.
func newSearchWorld(t *testing.T, nodes int, seed uint64, mailWaits bool) *world {
	w := newWorld(t, radio{nodes: nodes, bps: 64_000}, seed)
	w.apart = func(int, int) bool { return true }
	for _, s := range w.all {
		s.cfg.MailWaits = func() bool { return mailWaits }
	}
	return w
}

func (s *station) writeWaitingFlash() Key {
	it := s.w.invent(Key(s.w.rand.Uint64()), Urgent, 250)
	it.Own, it.Confirm = true, true
	s.got[it.Key], s.w.flashes[it.Key] = s.w.now, true
	s.Add(s.w.now, it)
	s.w.after(0, s.poll)
	return it.Key
}

// airPercent measures the share of the next ten minutes in which some station sends.
func (w *world) airPercent() float64 {
	const period = 10 * time.Minute
	before := w.air
	w.run(period)
	return 100 * (w.air - before).Seconds() / period.Seconds()
}

// fadingContactDelay is the 95th percentile of the time until two stations have each other's FLASH,
// in contacts that begin with 60 % loss. The loss falls by five points a second.
func fadingContactDelay(t *testing.T, search bool) time.Duration {
	const contacts = 200
	var delays []time.Duration
	for seed := range uint64(contacts) {
		w := newSearchWorld(t, 2, seed, search)
		w.run(time.Second)
		keys := []Key{w.all[0].writeWaitingFlash(), w.all[1].writeWaitingFlash()}
		w.run(20*time.Second + time.Duration(w.rand.Int64N(int64(time.Minute))))
		w.apart = nil
		for second := range 12 {
			w.after(time.Duration(second)*time.Second, func() { w.loss = .6 - .05*float64(second) })
		}
		delays = append(delays, w.await(time.Minute, keys...))
	}
	slices.Sort(delays)
	t.Logf("search %v: median %v, p95 %v", search, delays[contacts/2], delays[contacts*95/100-1])
	return delays[contacts*95/100-1]
}

func TestASearchUsesAContactAtTheEdgeOfRange(t *testing.T) {
	with, without := fadingContactDelay(t, true), fadingContactDelay(t, false)
	if with > 3*time.Second || with > without/2 {
		t.Errorf("FLASH crosses in %v (p95), want at most 3 s and half of the %v without a search", with, without)
	}
}

func TestOnlyALoneNodeWithUrgentMailSearches(t *testing.T) {
	for name, c := range map[string]struct {
		nodes            int
		flash, mailWaits bool
		least, most      float64 // per cent of the channel
	}{
		"alone":                      {1, true, true, searchShare, searchShare * 4 / 3.},
		"no urgent message":          {1, false, true, 0, beaconShare},
		"the host reports no mail":   {1, true, false, 0, beaconShare},
		"a neighbour holds the mail": {2, true, true, 0, beaconShare},
	} {
		w := newSearchWorld(t, c.nodes, 1, c.mailWaits)
		w.run(time.Minute)
		if c.flash {
			w.all[0].writeWaitingFlash()
		}
		w.run(time.Minute)
		w.apart = nil
		if got := w.airPercent(); got < c.least || got > c.most {
			t.Errorf("%s: airtime is %.1f %%, want %.1f to %.1f", name, got, c.least, c.most)
		}
	}
}

func TestASearchEndsBesideANeighbourThatHearsNothing(t *testing.T) {
	w := newSearchWorld(t, 2, 1, true)
	w.run(time.Minute)
	w.all[0].writeWaitingFlash()
	w.run(time.Minute)
	if !w.all[0].searches(w.now) {
		t.Fatal("the lone node does not search, want a search")
	}
	w.apart, w.deaf = nil, func(_, to int) bool { return to == 1 }
	w.run(2 * meetingTime)
	if w.all[0].searches(w.now) {
		t.Errorf("the search goes on after %v, want it ended", 2*meetingTime)
	}
}
