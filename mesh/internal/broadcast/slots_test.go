package broadcast

import (
	"cmp"
	"math/rand/v2"
	"slices"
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

// A slottedFrame is a frame that arrives at the end of its sender's next slot.
type slottedFrame struct {
	from          Name
	size          int
	sent, arrives Time
}

// fullSlottedChannel returns frames in the order of their arrival. Node 1 sends a file and some short
// frames, and nodes 2 and 3 only short ones. All but the first frames wait a second in their radios.
func fullSlottedChannel(r *rand.Rand, rate int64, slot time.Duration) (frames []slottedFrame) {
	const nodes, unqueued = 4, 30
	cycle, left := nodes*slot, Time(time.Minute)
	for i := range 2000 {
		f := slottedFrame{from: 1, size: 1150}
		if i < unqueued || r.IntN(3) == 0 {
			f.from, f.size = Name(1+r.IntN(3)), 50+r.IntN(200)
		}
		f.sent = left - time.Second
		if i < unqueued {
			f.sent = left
		}
		left += time.Duration(f.size) * time.Second / time.Duration(rate)
		f.arrives = left + (time.Duration(f.from)*slot-left%cycle+cycle)%cycle
		frames = append(frames, f)
	}
	slices.SortStableFunc(frames, func(a, b slottedFrame) int { return cmp.Compare(a.arrives, b.arrives) })
	return frames
}

func TestShortFramesBetweenBurstsDoNotInflateTheRate(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 2))
		rate, slot := int64(8000<<r.IntN(5)), time.Duration(10<<r.IntN(3))*time.Millisecond
		e := New(0, Config{Self: 4, Rate: rate, FrameSize: 1200, Rand: rand.NewPCG(seed, 3), Host: &station{}})
		e.meter.slots = slots{bursts: minBursts, until: time.Hour}
		frames := fullSlottedChannel(r, rate, slot)
		var sum int64
		for _, f := range frames {
			n := e.near.get(f.from)
			if n == nil {
				n = e.near.add(f.arrives, f.from)
				n.confirmed = true
			}
			h := header{seq: n.seq + 1, clock: uint32(f.sent.Milliseconds()), rate: packRate(rate), busy: 1 << File}
			e.measure(f.arrives, f.arrives, n, h, f.size)
			sum += e.meter.rate
		}
		if mean := sum / int64(len(frames)); mean > rate*11/10 || mean < rate*9/10 {
			t.Errorf("seed %d: %d B/s in slots of %v is measured as %d, want within 10 %%", seed, rate, slot, mean)
		}
	}
}

func TestAPairCountsNoSilenceOfItsSenderOnSlots(t *testing.T) {
	const rate, now = 9600, Time(time.Minute)
	e := New(0, Config{Self: 4, Rate: rate, FrameSize: 1200, Rand: rand.NewPCG(1, 1), Host: &station{}})
	e.meter.slots = slots{bursts: minBursts, until: time.Hour}
	e.meter.arrived = now - 40*time.Millisecond
	n := e.near.add(0, 1)
	n.confirmed = true
	e.measure(now, now, n, header{flags: flagPaired, seq: n.seq + 1, rate: packRate(rate)}, 600)
	if e.meter.rate != rate {
		t.Errorf("after a pair whose first frame was not measured the rate is %d B/s, want %d", e.meter.rate, rate)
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
	if got := m.idleGap(now, size, 0); got != 0 {
		t.Errorf("without probes a burst counts as a gap of %v, want 0", got)
	}
	m.probedRate = rate
	for _, gap := range []time.Duration{0, cycle, 0} {
		for range 10 {
			m.sample(now, size, m.idleGap(now, size, gap))
		}
		if fell := m.differs(rate, 5); fell != (gap > 0) || m.rate > rate {
			t.Errorf("after gaps of %v the rate is %d B/s, from %d", gap, m.rate, rate)
		}
	}
}

func TestAfterABurstIdleFramesOneSlotApartKeepTheRate(t *testing.T) {
	const rate, size, now, slot = 4800, 600, Time(time.Minute), 80 * time.Millisecond
	const airtime = size * time.Second / rate
	m := newMeter(rate, 0, 1200)
	m.probedRate = rate
	if got := m.idleGap(now, size, slot); got != slot {
		t.Errorf("before any burst the gap counts as %v, want %v", got, slot)
	}
	m.idleGap(now, size, 0)
	for at, want := range map[Time]time.Duration{now + time.Minute: airtime, now + slotsMemory: slot} {
		if got := m.idleGap(at, size, slot); got != want {
			t.Errorf("%v after a burst the gap counts as %v, want %v", at-now, got, want)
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
