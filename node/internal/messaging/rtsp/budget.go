package rtsp

import (
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"
)

// packetOverhead is the bytes of RTP, interleaving, TCP and IP around a payload.
const packetOverhead = 12 + 4 + 32 + 20

// A meter measures a stream. Only count may be called without the server's lock.
type meter struct {
	bytes atomic.Int64
	since time.Time
	rate  int64 // bit/s, averaged so that one key frame closes nothing
}

func (m *meter) count(payload int) { m.bytes.Add(int64(payload + packetOverhead)) }

func (m *meter) sample(now time.Time) {
	took := max(now.Sub(m.since), reviewPeriod)
	m.rate += (m.bytes.Swap(0)*8000/took.Milliseconds() - m.rate) / 3
	m.since = now
}

// excess returns the clients that are on a slow radio or beyond MaxRate. Older streams come first.
func (cfg Config) excess(clients []*client) (out []*client) {
	var total int64
	for _, c := range clients {
		var rate int64
		if c.relay != nil {
			rate = c.relay.meter.rate
		}
		if cfg.onRadio(c) || total+rate > cfg.MaxRate {
			out = append(out, c)
		} else {
			total += rate
		}
	}
	return out
}

func (cfg Config) onRadio(c *client) bool {
	if thin := cfg.Thin(c.remote); thin || c.local == c.remote || !c.local.Is4() {
		return thin
	}
	// A client behind a router is in none of our subnets. Thin leaves out our own addresses,
	// so ask for the one next to that which the client has dialled.
	next := c.local.As4()
	next[3] ^= 1
	return cfg.Thin(netip.AddrFrom4(next))
}

const (
	maxStalls = 3                // reviews in a row in which a viewer's link was full
	shedPause = 15 * time.Second // until its address may play again: players reconnect by themselves
)

// congestion finds the viewers that fill a link. The rate of a fast interface is not known well
// enough for a budget, so it goes by how long their writes block.
type congestion struct{ paused map[netip.Addr]time.Time }

// shed returns the newer half of the stalled viewers. The others get time to catch up.
func (g *congestion) shed(clients []*client, now time.Time) []*client {
	maps.DeleteFunc(g.paused, func(_ netip.Addr, until time.Time) bool { return now.After(until) })
	var stalled []*client
	due := false
	for _, c := range clients {
		if c.conn.writing.take() < reviewPeriod*8/10 {
			c.stalls = 0
			continue
		}
		c.stalls++
		stalled = append(stalled, c)
		due = due || c.stalls >= maxStalls
	}
	if !due {
		return nil
	}
	for _, c := range stalled {
		c.stalls = 0
	}
	stalled = stalled[len(stalled)/2:]
	for _, c := range stalled {
		g.paused[c.remote] = now.Add(shedPause)
	}
	return stalled
}

func (g *congestion) refuses(c *client) bool { return !c.login.Publish && !g.paused[c.remote].IsZero() }

// A stopwatch adds up the time during which at least one call is in progress.
type stopwatch struct {
	mu    sync.Mutex
	calls int
	last  time.Time
	sum   time.Duration
}

// add notes that calls have begun, or ended if n is negative.
func (w *stopwatch) add(n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if w.calls > 0 {
		w.sum += now.Sub(w.last)
	}
	w.calls, w.last = w.calls+n, now
}

// take returns the sum and resets it.
func (w *stopwatch) take() (sum time.Duration) {
	w.add(0)
	w.mu.Lock()
	defer w.mu.Unlock()
	sum, w.sum = w.sum, 0
	return sum
}
