package broadcast

import (
	"testing"
	"time"
)

func TestLoadByClassForgetsEarlierTraffic(t *testing.T) {
	m, now := newMeter(1000, 0, 1000), Time(0)
	for _, payload := range []usage{{File: 400}, {Mail: 400}} {
		for range 300 {
			now += time.Second
			m.used(now, 500, payload)
		}
	}
	if got, want := m.loadByClass(now), [Uses]int{Mail: 40, Classes: 10}; got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Each of four nodes lacks the end of many bundles, and their holder does not get round to answering.
func TestRepeatedRequestsKeepToTheirShare(t *testing.T) {
	const bundles, size = 60, 1700
	for _, bps := range []int{600, 9600} {
		w := newWorld(t, radio{nodes: 5, bps: bps}, 1)
		w.run(time.Hour)
		for _, s := range w.all[1:] {
			holder := s.near.get(w.all[0].cfg.Self)
			for range bundles {
				key := w.invent(Key(w.rand.Uint64()), Mail, size).Key
				s.onContent(w.now, holder, &record{kind: kindSymbols, class: Mail, key: key, size: size, data: encode(w.bodies[key], 0, 0, 8)})
			}
			s.poll()
		}
		span := 200 * w.all[0].timing().frame
		w.run(span)
		requests := time.Duration(w.bytes[kindWant]) * 8 * time.Second / time.Duration(bps)
		if percent := int(100 * requests / span); percent == 0 || percent > feedbackShare {
			t.Errorf("%d bit/s: requests take %d %% of the channel, want 1 to %d", bps, percent, feedbackShare)
		}
	}
}
