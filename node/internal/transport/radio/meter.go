package radio

import (
	"slices"
	"time"
)

// A verdict is what a node has concluded about an interface.
type verdict uint8

const (
	unmeasured verdict = iota
	thin
	fast
)

// limit is the rate in bit/s below which a sample counts as thin. It depends on
// the verdict in force, so that a rate near the limit does not flip the mode.
func (v verdict) limit() uint64 {
	return [...]uint64{unmeasured: 1_500_000, thin: 1_800_000, fast: 1_200_000}[v]
}

const (
	trainLength = 4
	smallProbe  = 128           // bytes; a train of them takes 0.6 s at 9.6 kb/s
	pingSize    = emptySize + 9 // a trainPart without padding
	slowestRate = 1200
	// A gap shorter than clearGap may be jitter or a busy processor.
	clearGap = 12 * time.Millisecond
	wideGap  = 70 * time.Millisecond
	// longestCycle is how long a radio with time slots may take from one burst of a train to the next.
	longestCycle = 300 * time.Millisecond
)

// airtime is how long a datagram occupies a channel.
func airtime(size int, rate uint64) time.Duration {
	return time.Duration(size+Overhead) * 8 * time.Second / time.Duration(max(rate, slowestRate))
}

func rateOf(bytes int, d time.Duration) uint64 {
	return uint64(bytes) * 8 * uint64(time.Second) / uint64(max(d, 10*time.Microsecond))
}

// A train is a few datagrams that a neighbour sends back to back. Each two of
// them are a packet pair: the narrowest link on the way sets their distance.
type train struct {
	size   int
	asked  time.Time
	waited time.Duration // for its first datagram
	ends   time.Time     // when the rest counts as lost; zero before the first pair

	parts   int // that have arrived in order
	last    trainPart
	arrived time.Time
	heard   int
	own     []uint64 // rates of the pairs
	shared  []uint64 // the same, counting what else was heard in between
}

// add takes a datagram. heard counts all bytes received on the interface.
func (t *train) add(p trainPart, at time.Time, heard int) {
	if t.arrived.IsZero() {
		t.waited = at.Sub(t.asked)
	} else {
		if p.Index <= t.last.Index {
			return
		}
		gap, bytes := at.Sub(t.arrived), int(p.Index-t.last.Index)*(t.size+Overhead)
		senderStalled := time.Duration(p.Micros-t.last.Micros)*time.Microsecond > gap/2
		if rate := rateOf(bytes, gap); !senderStalled || rate >= thin.limit() {
			t.own = append(t.own, rate)
			t.shared = append(t.shared, rateOf(max(bytes, heard-t.heard), gap))
		}
		t.ends = at.Add(2*gap*time.Duration(trainLength-1-p.Index) + longestCycle)
	}
	if p.Index == trainLength-1 {
		t.ends = at
	}
	t.parts++
	t.last = p
	t.arrived = at
	t.heard = heard
}

func median(v []uint64) uint64 { return slices.Sorted(slices.Values(v))[len(v)/2] }

// harmonicMean of the rates of its pairs is the rate of a whole train.
func harmonicMean(rates []uint64) uint64 {
	var sum float64
	for _, rate := range rates {
		sum += 1 / float64(max(rate, 1))
	}
	return uint64(float64(len(rates)) / sum)
}

// A meter draws a verdict from trains. They start small and grow until their gaps are clear.
type meter struct {
	verdict verdict
	rate    uint64
	size    int // of the next train's datagrams
	largest int

	leaning verdict  // of the samples in streak
	streak  []uint64 // consecutive samples against the verdict
}

// add takes a train with at least one pair and reports whether the verdict is now
// confirmed or changed. seconded says that a neighbour disagrees with it.
func (m *meter) add(t *train, limit uint64, seconded bool) (done bool) {
	own, rate := median(t.own), median(t.shared)
	wouldTurnFast := m.verdict != fast && own >= limit && t.size >= m.largest
	if whole := harmonicMean(t.own); wouldTurnFast && whole < limit { // time slots deliver a train in bursts
		own, rate = whole, harmonicMean(t.shared)
	}
	m.size = int(min(max(own/8/40, smallProbe), uint64(m.largest))) // gaps of 25 ms
	says, certain := fast, t.size >= m.largest
	if own < limit {
		says = thin
		certain = certain || airtime(t.size, own) >= clearGap
		rate = min(rate, limit)
		if !certain {
			return false
		}
	}
	wide := len(t.own) > 1 && airtime(t.size, slices.Max(t.own)) >= wideGap
	if wide { // jitter is small against it, and other traffic only widens gaps
		rate = min(slices.Max(t.shared), limit)
	}
	if says != m.leaning {
		m.leaning, m.streak = says, nil
	}
	m.streak = append(m.streak, rate)
	needed := m.needed(seconded)
	if wide { // more trains would cost seconds
		needed = min(needed, 2)
		if m.verdict == unmeasured || seconded {
			needed = 1
		}
	}
	if says != m.verdict && (!certain || len(m.streak) < needed) {
		if m.verdict == unmeasured { // time slots may deliver a smaller train at once, which would end the streak
			m.size = min(max(m.size, t.size), m.largest)
		}
		return false
	}
	m.verdict = says
	m.rate = median(m.streak)
	m.streak = nil
	if says == fast {
		m.size = smallProbe
	}
	return true
}

// shrink follows unanswered requests, since datagrams of the full size may not get through. The silence
// may also be a neighbour's absence, and a radio with time slots delivers a small train at once. So
// such trains can end a thin verdict only when larger ones have gone unanswered after two of them.
func (m *meter) shrink(full int) {
	if m.size <= smallProbe {
		return
	}
	m.size = max(m.size/2, smallProbe)
	onlySmallPass := m.leaning == fast && len(m.streak) >= 2
	if m.verdict != thin || onlySmallPass {
		m.largest = max(m.size, full/4)
	}
}

// needed is how long a streak changes the verdict.
func (m *meter) needed(seconded bool) int {
	n := 2
	if m.verdict != unmeasured && !seconded {
		n += 2
	}
	if m.leaning == thin && slices.Max(m.streak) > min(slices.Min(m.streak)*3/2, thin.limit()/3) {
		n += 2 // a narrow link gives steady gaps, a busy machine does not; near the limit trains are cheap
	}
	return n
}
