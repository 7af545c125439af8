package cascade_test

import (
	"slices"
	"testing"
	"time"

	"outrider/media/cascade"
)

// Speech crosses a relay and two lossy radio hops of 75 ms within 250 ms.
// field-tests/live checks the same limit with whole nodes, in real time.
func TestSpeechDelayThroughARelay(t *testing.T) {
	inWorld(t, 3, func(t *testing.T, w *world) {
		w.chain(shape{Rate: 256_000, Delay: 75 * ms, Loss: 0.025}, 0, 1, 2)
		speaker, listener := w.join(0), w.join(2)
		pass(20 * time.Second)
		const frames = 1000
		speaker.talk(1, frames*60*ms)
		pass(time.Second)

		var delays []time.Duration
		for _, h := range listener.of(cascade.Voice, 1) {
			delays = append(delays, h.delay())
		}
		if got, want := len(delays), frames*88/100; got < want {
			t.Fatalf("%d of %d frames arrived, want at least %d", got, frames, want)
		}
		slices.Sort(delays)
		p95 := delays[len(delays)*95/100]
		t.Logf("%d of %d frames, p95 delay %v", len(delays), frames, p95)
		if limit := 250 * ms; p95 > limit {
			t.Errorf("p95 delay = %v, want at most %v", p95, limit)
		}
	})
}
