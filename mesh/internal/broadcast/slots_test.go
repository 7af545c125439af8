package broadcast

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestSlotsDoNotInflateTheRate(t *testing.T) {
	for seed := range uint64(50) {
		r := rand.New(rand.NewPCG(seed, 1))
		rate := int64(8000 << r.IntN(3))
		cycle := time.Duration(100+r.IntN(150)) * time.Millisecond
		m := newMeter(rate, 0, 1200)
		var left, arrived Time
		for range 200 { // a full channel
			size := 300 + r.IntN(900)
			left += time.Duration(size) * time.Second / time.Duration(rate)
			arrival := (left + cycle - 1) / cycle * cycle
			m.slots.note(arrival, size, arrival-arrived, m.rate)
			m.sample(arrival, size, arrival-arrived)
			arrived = arrival
		}
		if m.differs(rate, 35) {
			t.Errorf("seed %d: %d B/s in cycles of %v is measured as %d, want within 35 %%", seed, rate, cycle, m.rate)
		}
	}
}

func TestASteepFallIsFollowedAtOnce(t *testing.T) {
	const rate, size = 32_000, 1200
	for bursts, wantSlots := range map[int]bool{0: false, 1: false, minBursts: true} {
		m := newMeter(rate, 0, size)
		now := Time(time.Minute)
		for range bursts {
			m.slots.note(now, size, 0, m.rate)
		}
		if got := m.slots.seen(now); got != wantSlots {
			t.Errorf("after %d bursts slots are seen: %v, want %v", bursts, got, wantSlots)
		}
		for range 3 {
			m.sample(now, size, size*time.Second/(rate/16))
		}
		if m.differs(rate/16, 25) {
			t.Errorf("after %d bursts and three slow frames the rate is %d B/s, want about %d", bursts, m.rate, rate/16)
		}
	}
}

// On an idle channel only packet pairs give samples. Some are split by the end of a slot.
func TestIdlePairsKeepTheRateOfTheProbes(t *testing.T) {
	const rate, size, now, cycle = 9600, 600, Time(time.Minute), 160 * time.Millisecond
	m := newMeter(rate, 0, 1200)
	if got := m.idleGap(size, 0); got != 0 {
		t.Errorf("without probes a burst counts as a gap of %v, want 0", got)
	}
	m.probedRate = rate
	for _, gap := range []time.Duration{0, cycle, 0} {
		for range 10 {
			m.sample(now, size, m.idleGap(size, gap))
		}
		if fell := m.differs(rate, 5); fell != (gap > 0) || m.rate > rate {
			t.Errorf("after gaps of %v the rate is %d B/s, from %d", gap, m.rate, rate)
		}
	}
}

// The first pairs of a backlog come before the slots are seen.
func TestPairsWithinOneSlotRaiseTheRateInSteps(t *testing.T) {
	const rate, size, now = 9600, 600, Time(time.Minute)
	m := newMeter(rate, 0, 1200)
	for range 3 {
		m.sample(now, size, 0)
	}
	if m.rate != burstStep*rate {
		t.Errorf("after three bursts the rate is %d B/s, want %d", m.rate, burstStep*rate)
	}
	for range 15 { // the channel has in fact become fast
		m.sample(now, size, 0)
	}
	if m.rate != maxRate {
		t.Errorf("after 18 bursts the rate is %d B/s, want %d", m.rate, maxRate)
	}
}
