package uplink

import (
	"sync"
	"time"
)

// minServerLead is the smallest lead of a server's clock that is corrected.
const minServerLead = 10 * time.Second

// A serverClock follows a TAK server's clock by its pongs. The zero value assumes the node's clock.
// It is safe for concurrent use.
type serverClock struct {
	mu       sync.Mutex
	reading  time.Time
	readAt   time.Time // monotonic
	readings int
}

// set takes the time of a pong that has just arrived.
func (c *serverClock) set(reading time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reading = reading
	c.readAt = time.Now()
	c.readings++
}

// lead returns what must be added to the node's times so that they are not stale at the server.
// It is never negative, because a slow server's clients may have the right time.
func (c *serverClock) lead(nodeNow time.Time) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	lead := c.reading.Add(time.Since(c.readAt)).Sub(nodeNow)
	if c.readings == 0 || lead < minServerLead {
		return 0
	}
	return lead.Round(time.Second)
}

func (c *serverClock) last() (reading time.Time, readings int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reading, c.readings
}
