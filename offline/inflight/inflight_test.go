package inflight

import (
	"math"
	"math/rand/v2"
	"testing"
	"time"
)

// A sender of 1 KiB messages obeys the limit on paths from 64 kb/s to 20 Mb/s, whose rate changes halfway.
func TestLimitFillsThePathAndNotItsQueue(t *testing.T) {
	const size, phase, settle = 1 << 10, 60 * time.Second, 30 * time.Second
	type message struct{ sent, answered time.Time }
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 0))
		roundTrip := time.Millisecond + time.Duration(r.Int64N(int64(2*time.Second)))
		var m Meter
		var inFlight []message
		now := time.Unix(0, 0)
		freeAt := now
		rate := 16e3 * math.Pow(80, r.Float64()) // bytes per second
		for _, rate := range []float64{rate, rate * (0.5 + 1.5*r.Float64())} {
			transmission := time.Duration(size / rate * float64(time.Second))
			var longestWait, busy time.Duration
			for began := now; now.Sub(began) < phase; inFlight = inFlight[1:] {
				for len(inFlight)*size < m.Limit(now, roundTrip) {
					wait := max(freeAt.Sub(now), 0)
					freeAt = now.Add(wait + transmission)
					inFlight = append(inFlight, message{now, freeAt.Add(roundTrip)})
					if now.Sub(began) > settle {
						longestWait = max(longestWait, wait)
						busy += transmission
					}
				}
				now = inFlight[0].answered
				m.Delivered(inFlight[0].sent, now, size)
			}
			if want := maxQueueing + (Step/size+1)*transmission; longestWait > want {
				t.Errorf("seed %d, %.0f B/s, %v: the queue grew to %v, want at most %v", seed, rate, roundTrip, longestWait, want)
			}
			if share := busy.Seconds() / (phase - settle).Seconds(); share < 0.98 {
				t.Errorf("seed %d, %.0f B/s, %v: the path was busy for %.2f of the time, want 0.98", seed, rate, roundTrip, share)
			}
			if got, want := len(m.points), int(2*(roundTrip+maxQueueing)/resolution)+2; got > want {
				t.Errorf("seed %d: the meter keeps %d points, want at most %d", seed, got, want)
			}
		}
		if got := m.Limit(now.Add(time.Minute), roundTrip); got != Step {
			t.Errorf("seed %d: limit of the idle path = %d, want %d", seed, got, Step)
		}
	}
}
