package broadcast

import (
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/internal/limit"
)

// Shares of the channel, in per cent.
const (
	maxShare      = airtime.Senders
	twoNodeShare  = airtime.TwoSenders // see Engine.highestShare
	minShare      = airtime.CongestedSenders
	feedbackShare = airtime.Feedback // requests and comparisons of all nodes together
	beaconShare   = airtime.Beacons
)

// A pacer is the congestion control. It keeps the queue in the engine, where urgent
// traffic can overtake, and out of the radio, where it cannot.
type pacer struct {
	share    time.Duration // of the channel that all senders together aim at
	own      Time          // when our own frames have had their time
	shared   Time          // the same of all frames sent and heard
	last     Time          // when our last frame with content went
	lastAir  time.Duration
	lastSize int
	leaves   Time          // when our last frame is half out of the radio
	rest     time.Duration // the other half
	soonest  Time          // as leaves, if no frame of another node goes first
	stalled  Time
	feedback limit.Bucket
	attempts limit.Bucket // to have urgent messages confirmed
	turns    int          // frames of others that may still go before our last

	// express is for short messages, which go ahead of all these. Each class pays for its own and for
	// the more urgent ones, so that texts cannot use up what FLASH needs.
	express [Mail + 1]limit.Bucket

	sizes   [256]uint16   // of our last frames, by sequence number
	times   [256]Time     // when they were sent
	fastest time.Duration // from a frame to its echo; 0 before the first
	flight  int           // bytes of bulk traffic sent since the last frame that was echoed
	stalls  int           // frames sent beyond the window
	reacted Time          // echoes before this report congestion that is already answered

	call     Time  // until when speech or a call shares the channel
	callRate int64 // bytes per second that it leaves
}

func (p *pacer) sent(now Time, air time.Duration, neighbours int) {
	p.turns, p.leaves = neighbours, max(p.leaves+air/2, now)+air/2
	p.soonest = max(p.soonest+air/2, now) + air/2
	p.rest = air / 2
	earliest := now
	if p.share > maxShare { // no other sender would use the time that a late timer has left
		earliest -= air / 2
	}
	p.own = max(p.own, earliest) + air*100/p.share
	p.shared = max(p.shared, earliest) + air*100/p.share
}

// sentData notes a frame with content.
func (p *pacer) sentData(now Time, size int, air, highestShare time.Duration) {
	p.last, p.lastAir, p.lastSize = now, air, size
	p.share = min(p.share+2, highestShare)
}

// echoEvery is how many bytes may be in flight before an echo is asked for.
const echoEvery = 12 << 10

// sentBulk bounds what piles up in the radio when its rate falls: beyond the window, each
// frame doubles the pause.
func (p *pacer) sentBulk(size int, air time.Duration, window int) {
	p.flight += size
	if p.flight <= window {
		p.stalls = 0
		return
	}
	p.stalls = min(p.stalls+1, 5)
	p.stalled = p.own + air<<p.stalls
}

// The window allows for a round trip of shortPath. Up to longestPath more is added if it is measured,
// which covers a satellite hop and limits what late echoes can make a node send.
const (
	shortPath   = time.Second / 4
	longestPath = time.Second
)

// timeEcho takes the echo of a frame, and returns how much longer than shortPath the round trip is
// without airtime and queues.
func (p *pacer) timeEcho(now Time, seq uint16, frame time.Duration) time.Duration {
	if took := now - p.times[uint8(seq)]; p.fastest == 0 || took < p.fastest {
		p.fastest = took
	}
	return min(max(p.fastest-frame-shortPath, 0), longestPath)
}

// sentUntil returns how many bytes of the last frames were sent until a time.
func (p *pacer) sentUntil(last uint16, frames int, until Time) (bytes int) {
	for i := range frames {
		if seq := uint8(last) - uint8(i); p.times[seq] <= until {
			bytes += int(p.sizes[seq])
		}
	}
	return bytes
}

// echoed takes how many bytes are still in flight behind a frame that has arrived.
func (p *pacer) echoed(bytes int) {
	p.flight = min(p.flight, bytes)
	if p.flight < 2*echoEvery {
		p.stalled = 0
	}
}

// heard counts another node's frame. If one of ours is still in the radio, that has had
// to wait for it.
func (p *pacer) heard(now Time, air, most time.Duration) {
	if p.leaves > now-air && p.turns > 0 {
		p.own += air
		p.leaves += air
		p.turns--
	}
	p.shared = min(max(p.shared, now-air)+air*100/p.share, now+most)
}

// congested slows down after one of our frames waited in the radio, and pauses until
// those sent after it have drained.
func (p *pacer) congested(now Time, drain, rtt time.Duration) {
	if now >= p.reacted {
		p.share = max(p.share*7/10, minShare)
		p.reacted = now + drain + rtt
	}
	p.own = max(p.own, now+drain)
}

// ready is when content of a class may go, given how many others send the same class and
// until when they send more urgent ones. Whatever is heard, the most urgent senders share
// two thirds of the channel, and each other one keeps a turn in so many.
func (p *pacer) ready(class Class, rivals int, yield Time, turn int) Time {
	unit := p.lastAir * 100 / p.share
	at := max(min(p.shared, p.last+unit*time.Duration(rivals+1)*4/3), yield)
	at = max(min(at, p.last+unit*time.Duration(turn)), p.own, p.stalled)
	if class > Live {
		at = max(at, min(p.call, p.last+time.Duration(p.lastSize)*time.Second/time.Duration(max(p.callRate, minRate))))
	}
	return at
}

// timing holds the timers that follow from rate, delay and the number of neighbours.
type timing struct {
	frame  time.Duration // airtime of a full frame
	slot   time.Duration // until a short frame has been heard
	window time.Duration // that competing answers are spread over, so that one suppresses the rest
	rtt    time.Duration // until an answer is overdue
	busy   time.Duration // for which a sender is believed that it has more to send
	hold   time.Duration // longest that a request waits for a busy holder

	attempt time.Duration // after which an incomplete item is fetched from another holder
	refill  time.Duration // for which a holder that stops in mid-transfer may be out of airtime
	seek    time.Duration // longest pause in the search for a holder
	rarely  time.Duration // between comparisons of a lasting difference
	reask   time.Duration // see Engine.requestTiming
}

func timingOf(m *meter, frame, neighbours int) (t timing) {
	t.frame = m.air(frame)
	t.slot = m.air(60) + 25*time.Millisecond + m.queue/2
	t.window = t.slot * time.Duration(min(max(neighbours, 2), 32))
	t.rtt = 2*(t.frame+m.queue) + 150*time.Millisecond
	t.busy = t.rtt + 8*t.frame
	t.hold = max(50*t.frame, m.air(48<<10)) + t.rtt
	t.attempt, t.rarely = max(5*time.Minute, 1000*t.frame), 10*time.Minute
	t.seek = 5 * time.Minute
	return t
}
