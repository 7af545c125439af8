package atak

import (
	"slices"
	"time"
)

// A sessionTimer schedules a session's timed work. Only userSession.run uses it.
type sessionTimer struct {
	cfg      *Config
	tick     <-chan time.Time // nil while nothing is due
	clockSet <-chan struct{}  // closed when tick may no longer match its deadline
	isSoon   bool             // tick fires within a second
}

// soon schedules a tick within a second. A burst of events shares it.
func (t *sessionTimer) soon() {
	if !t.isSoon {
		*t = sessionTimer{cfg: t.cfg, tick: time.After(t.cfg.aligned(time.Second)), isSoon: true}
	}
}

// sleep schedules the next tick for the earliest deadline: repeat by the monotonic clock, or an
// expiry by the node's. Zero times are ignored. Call it after each tick.
func (t *sessionTimer) sleep(repeat time.Time, expiries ...time.Time) {
	*t = sessionTimer{cfg: t.cfg}
	var waits []time.Duration
	if !repeat.IsZero() {
		waits = append(waits, time.Until(repeat))
	}
	expiries = slices.DeleteFunc(expiries, time.Time.IsZero)
	if len(expiries) > 0 {
		if t.cfg.Changed == nil {
			t.soon()
			return
		}
		t.clockSet = t.cfg.Changed()
		first := slices.MinFunc(expiries, time.Time.Compare)
		waits = append(waits, max(time.Second, first.Sub(t.cfg.Now())))
	}
	if len(waits) > 0 {
		t.tick = time.After(slices.Min(waits))
	}
}
