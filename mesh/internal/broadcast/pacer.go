package broadcast

import (
	"time"

	"outrider/mesh/internal/limit"
)

// Shares of the channel, in per cent.
const (
	maxShare      = 90
	minShare      = 10
	feedbackShare = 20 // requests and comparisons of all nodes together
	beaconShare   = 2
)

// A pacer is the congestion control. It keeps the queue in the engine, where urgent
// traffic can overtake, and out of the radio, where it cannot.
type pacer struct {
	share    time.Duration // of the channel that all senders together aim at
	own      Time          // when our own frames have had their time
	shared   Time          // the same of all frames sent and heard
	floor    Time          // when we may send whatever others do: nobody is starved
	feedback limit.Bucket
	express  limit.Bucket // short messages that go ahead of all these
	turns    int          // frames of others that may still go before our last

	sizes   [256]uint16 // of our last frames, by sequence number
	flight  int         // bytes of bulk traffic sent since the last frame that was echoed
	stalls  int         // frames sent beyond the window
	reacted Time        // echoes before this report congestion that is already answered

	call     Time  // until when a call shares the channel
	callRate int64 // bytes per second that it leaves
	callNext Time
}

func (p *pacer) sent(now Time, air time.Duration, neighbours int) {
	p.turns = neighbours
	p.own = max(p.own, now) + air*100/p.share
	p.shared = max(p.shared, now) + air*100/p.share
}

// sentData notes a frame with content, of which so many nodes may want a share.
func (p *pacer) sentData(now Time, size int, air time.Duration, nodes int) {
	p.floor = now + air*time.Duration(max(nodes, 6))*100/p.share
	p.callNext = now + time.Duration(size)*time.Second/time.Duration(max(p.callRate, minRate))
	p.share = min(p.share+1, maxShare)
}

// echoEvery is how many bytes may be in flight before an echo is asked for.
const echoEvery = 12 << 10

// sentBulk bounds what piles up in the radio when its rate falls: beyond the window, each
// frame doubles the pause.
func (p *pacer) sentBulk(size int, air time.Duration, window int) {
	if p.flight += size; p.flight <= window {
		p.stalls = 0
		return
	}
	p.stalls = min(p.stalls+1, 5)
	p.floor += air << p.stalls
	p.shared += air << p.stalls
}

// echoed returns how many bytes were sent in the last frames, after one that has arrived.
func (p *pacer) echoed(last uint16, frames int) (bytes int) {
	for i := range frames {
		bytes += int(p.sizes[uint8(last)-uint8(i)])
	}
	p.flight = min(p.flight, bytes)
	return bytes
}

// heard counts another node's frame. If one of ours is still in the radio, that has had
// to wait for it.
func (p *pacer) heard(now Time, air, most time.Duration) {
	if p.own > now-air && p.turns > 0 {
		p.own, p.turns = p.own+air, p.turns-1
	}
	p.shared = min(max(p.shared, now-air)+air*100/p.share, max(p.shared, now+most))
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

// ready is when content of a class may go, given until when others have more urgent
// content.
func (p *pacer) ready(class Class, yield Time) Time {
	at := max(p.own, min(max(p.shared, yield), p.floor))
	if class > Live {
		at = max(at, min(p.call, p.callNext))
	}
	return at
}

// timing holds the timers that follow from rate, delay and the number of neighbours.
type timing struct {
	frame  time.Duration // airtime of a full frame
	slot   time.Duration // until a short frame has been heard
	window time.Duration // that competing answers are spread over, so that one suppresses the rest
	rtt    time.Duration // until an answer is overdue
	hold   time.Duration // longest that a request waits for a busy holder
}

func timingOf(m *meter, frame, neighbours int) (t timing) {
	t.frame = m.air(frame)
	t.slot = m.air(60) + 25*time.Millisecond + m.queue/2
	t.window = t.slot * time.Duration(min(max(neighbours, 2), 32))
	t.rtt = 2*(t.frame+m.queue) + 150*time.Millisecond
	t.hold = max(50*t.frame, m.air(48<<10)) + t.rtt
	return t
}
