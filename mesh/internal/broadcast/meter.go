package broadcast

import (
	"slices"
	"time"
)

// Bounds of the rate in bytes per second, as a header can state it.
const (
	minRate = 16
	maxRate = 31 << 15
)

// A meter estimates rate, queueing delay, loss and load. A sender cannot see the queue of
// a radio behind an Ethernet port, but receivers can: when a frame had to wait for the one
// before, the gap between their arrivals is its airtime.
//
// The rate is that of full frames, and so includes the time that the radio takes to key for each.
// A short frame takes the same time to key, which is measured apart.
type meter struct {
	overhead int                          // bytes on the air besides a frame's own
	largest  int                          // frame that the medium carries
	known    func(size int) time.Duration // the airtime, if the modem tells it
	window   time.Duration                // over which the load is taken
	copies   int                          // that the medium sends of each frame; 0 if it broadcasts
	rate     int64
	samples  [7]int64 // the latest first
	fresh    int      // samples since the last long pause
	sampled  Time
	arrived  Time // the last frame, of any sender
	carried  int  // bytes of all frames sent and heard, with their overhead; it may wrap around

	slots      slots
	probedRate int64 // at the start; 0 if it was only assumed

	empty  time.Duration // airtime of a frame without content; 0 if it is not known
	probed time.Duration // what probes suggest for it; see Config.ProbeAirtime
	shorts []shortSample // the last seven

	queue time.Duration              // moving average
	loss  int                        // moving average, in parts of lossUnit
	early struct{ frames, lost int } // counted until that average has left its initial guess

	speechLoss int // as loss, but without the links that speech can avoid

	airtime  [Uses]time.Duration
	recent   time.Duration       // airtime, decaying over the window
	recentBy [Uses]time.Duration // the same, divided as airtime is
	recentAt Time
}

// A shortSample is the gap before a short frame.
type shortSample struct {
	size int
	gap  time.Duration
}

// Airtime is counted for the content of each class, and for these uses.
const (
	OverheadUse = int(Classes) + iota
	TalkUse
	CallUse
	Uses // how many there are, with the classes
)

const (
	smallestFullFrame = 640 // bytes, unless the medium carries less

	minKeying  = 10 * time.Millisecond // less cannot be told from jitter
	lossUnit   = 100_000
	lossFrames = 128 // the time constant of the average loss
	loadWindow = 30 * time.Second

	packetLoadWindow = 5 * time.Minute
)

func newMeter(rate int64, overhead, largest int) meter {
	m := meter{overhead: overhead, largest: largest, window: loadWindow, loss: lossUnit / 10, speechLoss: lossUnit / 10}
	m.adopt(rate)
	return m
}

// air is the channel time of a frame.
func (m *meter) air(size int) time.Duration {
	if m.known != nil {
		return m.known(size)
	}
	return m.atRate(size) + m.beyondRate(size)
}

// frameSize keeps a frame to about 0.6 s, which is how long FLASH may wait for it.
func (m *meter) frameSize() int { return min(m.largest, max(int(m.rate*6/10), smallestFullFrame)) }

func (m *meter) atRate(size int) time.Duration {
	return time.Duration(size+m.overhead) * time.Second / time.Duration(m.rate)
}

// airOfPackets is the channel time of packets that are no frames. Their size includes all headers.
func (m *meter) airOfPackets(packets, size int) time.Duration {
	full, keying := m.frameSize(), m.keyingTime()
	return time.Duration(packets)*keying + (m.atRate(full)-keying)*time.Duration(size)/time.Duration(full+m.overhead)
}

// keyingTime is the airtime of a frame that does not depend on its size. It is never quite that of
// a full frame, whatever was sampled at an earlier rate.
func (m *meter) keyingTime() time.Duration {
	full := m.frameSize()
	keying := (m.empty - m.atRate(0)) * time.Duration(full+m.overhead) / time.Duration(full)
	if keying < minKeying {
		return 0
	}
	return min(keying, m.atRate(full)*19/20)
}

// beyondRate is the part of the keying time that the rate does not cover for a frame of this size.
func (m *meter) beyondRate(size int) time.Duration {
	full := m.frameSize()
	return m.keyingTime() * time.Duration(max(full-size, 0)) / time.Duration(full+m.overhead)
}

// sampleShort takes the airtime of a short frame.
func (m *meter) sampleShort(size int, gap time.Duration) {
	m.shorts = append(m.shorts[max(len(m.shorts)-6, 0):], shortSample{size, gap})
	m.estimateEmpty()
}

// estimateEmpty derives the airtime of an empty frame from the short samples, at the present rate:
// they are rare, and outlast a rate that was far too low. Frames that were not heard lengthen many
// gaps, so it takes the lowest. Until there are enough, the probes count as one.
func (m *meter) estimateEmpty() {
	const enough = 4
	m.empty = never
	if len(m.shorts) < enough {
		m.empty = m.probed
	}
	full := m.frameSize()
	for _, s := range m.shorts {
		content := max(m.atRate(full)-s.gap, 0) * time.Duration(s.size) / time.Duration(max(full-s.size, 1)) // frames shrink with the rate
		m.empty = min(m.empty, s.gap-content)
	}
}

func (m *meter) adopt(rate int64) {
	m.rate, m.fresh = min(max(rate, minRate), maxRate), 0
	for i := range m.samples {
		m.samples[i] = m.rate
	}
	m.estimateEmpty()
}

// sample takes the airtime of one frame. A frame that was not heard lengthens a gap, so
// the estimate lies above the median. A steep fall is believed sooner: queues grow fast.
func (m *meter) sample(now Time, size int, gap time.Duration) {
	copy(m.samples[1:], m.samples[:])
	gap -= min(m.beyondRate(size), gap*3/4)
	m.samples[0] = min(max(int64(size+m.overhead)*int64(time.Second)/int64(max(gap, 1)), minRate), maxRate)
	if inBurst(size+m.overhead, gap, m.rate) {
		m.samples[0] = min(m.samples[0], burstStep*m.rate)
	}
	if now-m.sampled > loadWindow {
		m.fresh = 0
	}
	maySpanSlots := m.slots.seen(now) && gap < 2*slotJitter
	if best := slices.Max(m.samples[:3]); best < m.rate/3 && !maySpanSlots {
		m.adopt(best)
		m.fresh = 2
	}
	if m.slots.seen(now) {
		m.rate = m.slots.average(size+m.overhead, gap, m.rate)
	} else {
		sorted := m.samples
		slices.Sort(sorted[:])
		m.rate = sorted[4]
	}
	m.estimateEmpty()
	m.sampled = now
	m.fresh++
}

// sure reports whether the estimate is recent enough to correct a neighbour's.
func (m *meter) sure(now Time) bool { return m.fresh >= 3 && now-m.sampled < loadWindow }

// tolerance is the difference, in per cent, from which a neighbour's rate is corrected. On time slots the
// estimates wander until a queue gives a sample for every frame, so a sender is kept near their top.
func (m *meter) tolerance(now Time, theirs int64) int64 {
	if theirs < m.rate && m.slots.seen(now) {
		return 10
	}
	return 25
}

// differs reports whether a rate is off the estimate by more than a percentage.
func (m *meter) differs(rate, percent int64) bool {
	return max(rate, m.rate)*100 > min(rate, m.rate)*(100+percent)
}

// received counts one frame that arrived after some that did not.
func (m *meter) received(lost int, wait time.Duration) {
	m.loss = averageLoss(m.loss, lost)
	if m.early.frames < 2*lossFrames {
		m.early.frames += 1 + lost
		m.early.lost += lost
	}
	m.queue += (min(wait, 2*m.queue+time.Second, 20*time.Second) - m.queue) / 8
}

// averageLoss returns a moving average of loss after some lost frames and one that has arrived.
func averageLoss(average, lost int) int {
	for range lost {
		average += (lossUnit - average) / lossFrames
	}
	return average - average/lossFrames
}

func (m *meter) lossPercent() int { return m.loss * 100 / lossUnit }

func (m *meter) speechLossPercent() int { return m.speechLoss * 100 / lossUnit }

// earlyLossPercent is the plain share of lost frames while the average still lags, and 0 afterwards.
// A small net hears ten frames a minute, so that lasts long.
func (m *meter) earlyLossPercent() int {
	const fewest = 8
	if m.early.frames < fewest || m.early.frames >= 2*lossFrames {
		return 0
	}
	return m.early.lost * 100 / m.early.frames
}

// used counts a frame that was sent or heard.
func (m *meter) used(now Time, size int, payload usage) {
	rest := m.air(size)
	for class, n := range payload {
		d := min(time.Duration(n)*time.Second/time.Duration(m.rate), rest)
		m.usedFor(now, class, d)
		rest -= d
	}
	m.usedFor(now, OverheadUse, rest)
}

// usedFor counts airtime for a class or another use.
func (m *meter) usedFor(now Time, use int, air time.Duration) {
	if now != m.recentAt {
		for i, d := range m.recentBy {
			m.recentBy[i] = m.decayed(now, d)
		}
		m.recent, m.recentAt = m.decayed(now, m.recent), now
	}
	m.recent += air
	m.recentBy[use] += air
	m.airtime[use] += air
}

func (m *meter) decayed(now Time, d time.Duration) time.Duration {
	left := max(m.window-(now-m.recentAt), 0)
	return d / (m.window / time.Millisecond) * (left / time.Millisecond)
}

func (m *meter) loadPercent(now Time) int {
	return int(min(100, m.decayed(now, m.recent)*100/m.window))
}

// loadByClass divides the load, in percentage points.
func (m *meter) loadByClass(now Time) (load [Uses]int) {
	whole := max(m.window, m.decayed(now, m.recent))
	for class, d := range m.recentBy {
		load[class] = int((m.decayed(now, d)*100 + whole/2) / whole)
	}
	return load
}

// A baseline is the lowest one-way delay of a neighbour's frames, including the offset
// between the clocks. It covers two windows, so that it follows drift and route changes.
type baseline struct {
	lowest [2]uint32 // ms
	until  Time
}

// excess returns how much longer a frame took than the fastest.
func (b *baseline) excess(at Time, clock uint32) time.Duration {
	delay := uint32(at.Milliseconds()) - clock
	if b.until == 0 {
		b.lowest[0] = delay
	}
	if at >= b.until {
		b.lowest, b.until = [2]uint32{delay, b.lowest[0]}, at+3*time.Minute
	}
	above := func(base uint32) int32 { return int32((delay-base)<<8) >> 8 } // clocks have 24 bits
	if above(b.lowest[0]) < 0 {
		b.lowest[0] = delay
	}
	return time.Duration(max(above(b.lowest[0]), above(b.lowest[1]))) * time.Millisecond
}
