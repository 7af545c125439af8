package sleep

import "time"

// origin is the phase of this process's periodic work. It differs between nodes.
var origin = time.Now()

// Floor rounds t down to a whole second of the process's run time. A time without a monotonic
// reading, as in a simulation of many nodes, is returned unchanged.
func Floor(t time.Time) time.Time {
	if t == t.Round(0) {
		return t
	}
	return t.Add(-t.Sub(origin) % time.Second)
}

// Aligned shortens a delay by less than a second, so that it ends together with all other aligned
// delays and the processor wakes once for them. A loop that waits for Aligned(d) keeps the period d,
// if that is whole seconds. Delays under a second are unchanged.
func Aligned(d time.Duration) time.Duration {
	if d < time.Second {
		return d
	}
	now := time.Now()
	return Floor(now.Add(d)).Sub(now)
}

// AlignedTick is like Aligned, but also aligns a period that divides a second.
func AlignedTick(period time.Duration) time.Duration {
	if period >= time.Second {
		return Aligned(period)
	}
	return (Aligned(time.Second)-1)%period + 1
}
