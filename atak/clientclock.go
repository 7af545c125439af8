package atak

import (
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

const (
	// minClientSkew is the smallest difference between a client's clock and the node's that is
	// corrected. A smaller one may be a delay on the network.
	minClientSkew = 10 * time.Second
	// setBackAfter is how long a client's events must lag before its clock counts as set back.
	// Events that were only held up arrive in a burst.
	setBackAfter = 5 * time.Second
	// reportEvery is how often Config.ClientTime gets an unchanged clock.
	reportEvery = time.Hour
)

// A clientClock follows the clock of a TAK client, which dates its events and judges the node's
// by it. The zero value assumes the node's clock. It is safe for concurrent use.
type clientClock struct {
	mu       sync.Mutex
	reading  time.Time // of the client's clock
	readAt   time.Time // monotonic, so that a step of the node's clock does not matter
	lagging  time.Time // monotonic: since when the client's events are behind; zero if they are not
	reported time.Time // monotonic; zero if the clock has been set since
}

// observe reads the clock from an event, if it is of a kind that clients date as they send it.
func (cc *clientClock) observe(e *cot.Event) {
	if e.Type != stream.TypePing && e.Type != stream.TypeRequest && !isOwn(e) {
		return
	}
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if !cc.readAt.IsZero() && cc.now().Sub(e.Time) >= minClientSkew {
		if cc.lagging.IsZero() {
			cc.lagging = time.Now()
		}
		if time.Since(cc.lagging) < setBackAfter {
			return
		}
	}
	if cc.now().Sub(e.Time).Abs() >= minClientSkew {
		cc.reported = time.Time{}
	}
	cc.reading = e.Time
	cc.readAt = time.Now()
	cc.lagging = time.Time{}
}

// takeReport returns the client's time if a call of Config.ClientTime is due.
func (cc *clientClock) takeReport() (now time.Time, due bool) {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if cc.readAt.IsZero() || time.Since(cc.reported) < reportEvery {
		return time.Time{}, false
	}
	cc.reported = time.Now()
	return cc.now(), true
}

// now returns the client's time. The caller holds mu.
func (cc *clientClock) now() time.Time { return cc.reading.Add(time.Since(cc.readAt)) }

// ahead returns how far the client's clock is ahead of the node's.
func (cc *clientClock) ahead(nodeNow time.Time) time.Duration {
	cc.mu.Lock()
	defer cc.mu.Unlock()
	if cc.readAt.IsZero() {
		return 0
	}
	skew := cc.now().Sub(nodeNow)
	if skew.Abs() < minClientSkew {
		return 0
	}
	return skew.Round(time.Second)
}

// inNodeTime converts an event of the client to the node's clock. corrected is set if the event
// shows that the client has been sent events that are too old by its clock.
func (c *client) inNodeTime(e cot.Event) (_ cot.Event, corrected bool) {
	now := c.env.cfg.Now()
	assumed := c.clock.ahead(now)
	c.clock.observe(&e)
	ahead := c.clock.ahead(now)
	return e.Redated(-ahead, now), ahead-assumed >= minClientSkew && c.greeting.isDone()
}

// inClientTime converts a packet to the client's clock.
func (c *client) inClientTime(p *stream.Packet) *stream.Packet {
	return p.Shifted(c.clock.ahead(c.env.cfg.Now()))
}

// aheadOfSystem returns how far the node's clock is ahead of the system's.
func (cfg *Config) aheadOfSystem() time.Duration {
	return time.Until(cfg.Now().Round(0)).Round(time.Second)
}
