package hq

import (
	"sync"
	"time"

	"outrider/atak/cot"
	"outrider/atak/stream"
)

// minServerLead is the smallest lead of a server's clock that is corrected.
const minServerLead = 10 * time.Second

// A ServerClock follows a TAK server's clock by its pongs. The zero value assumes the node's clock.
// It is safe for concurrent use.
type ServerClock struct {
	mu      sync.Mutex
	reading time.Time
	readAt  time.Time // monotonic
}

// Observe takes an event that has just arrived from the server.
func (c *ServerClock) Observe(e *cot.Event) {
	if e.Type != stream.TypePong {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reading = e.Time
	c.readAt = time.Now()
}

// Lead returns what must be added to the node's times so that they are not stale at the server.
// It is never negative, because a slow server's clients may have the right time.
func (c *ServerClock) Lead(nodeNow time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	lead := c.reading.Add(time.Since(c.readAt)).Sub(nodeNow)
	if c.readAt.IsZero() || lead < minServerLead {
		return 0
	}
	return lead.Round(time.Second)
}

func (c *ServerClock) lastPong() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reading
}
