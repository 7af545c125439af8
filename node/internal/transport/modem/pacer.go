package modem

import "time"

// maxDeferral bounds the wait for a free channel, so that noise or a flood cannot mute a node.
const maxDeferral = 30 * time.Second

// A pacer estimates when the device has transmitted all that it was given.
type pacer struct {
	since, free time.Time // the device has been occupied in between
	limit       time.Time
}

func (p *pacer) sent(now time.Time, d time.Duration) {
	if now.Sub(p.free) > d {
		p.since = now
	}
	p.free = now.Add(d)
	p.limit = p.free.Add(maxDeferral)
}

// heard accounts for a frame that has just ended: meanwhile the device could not transmit.
func (p *pacer) heard(now time.Time, airtime time.Duration) {
	if pending := p.free.Sub(later(p.since, now.Add(-airtime))); pending > 0 {
		p.since, p.free = now, earlier(now.Add(pending), p.limit)
	}
}
