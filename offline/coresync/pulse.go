package coresync

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"outrider/offline/coresync/way"
)

// A pulse counts what comes in on a connection. On a thin backhaul the answer
// to a ping waits behind a message for longer than any silence may last, but
// bytes of that message keep coming.
type pulse struct {
	in    atomic.Int64
	at    atomic.Int64  // when the last of it came, in ns since...
	since time.Time     // ...the connection's beginning
	stall time.Duration // for one record to leave
	conn  atomic.Pointer[pulsing]

	meter   *meter
	way     way.Way
	dial    dialFunc // replaces way; may be nil
	refused error    // by a proxy, which the library would sum up as "no servers"
}

// Dial makes the library's connections.
func (p *pulse) Dial(network, addr string) (net.Conn, error) {
	dial := p.dial
	if dial == nil {
		dial = p.way.Dial
	}
	c, err := dial.Dial(network, addr)
	if err != nil {
		if p.way.Proxied() {
			p.refused = err
		}
		return nil, err
	}
	live := &pulsing{Conn: c, pulse: p}
	p.conn.Store(live)
	return live, nil
}

// cut ends the connection, also while the library waits to write.
func (p *pulse) cut() { _ = p.conn.Load().Conn.Close() }

type pulsing struct {
	net.Conn
	pulse *pulse
	until atomic.Pointer[time.Time] // a deadline from outside, as a goodbye has one
}

func (c *pulsing) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.pulse.in.Add(int64(n))
		c.pulse.meter.add(n)
		c.pulse.at.Store(int64(time.Since(c.pulse.since)))
	}
	return n, err
}

// silence is for how long nothing has come in.
func (p *pulse) silence() time.Duration { return time.Since(p.since) - time.Duration(p.at.Load()) }

// Write gives each record its own time, however many of them a message has.
func (c *pulsing) Write(b []byte) (int, error) {
	end := time.Now().Add(c.pulse.stall)
	if until := c.until.Load(); until != nil && !until.IsZero() && until.Before(end) {
		end = *until
	}
	if err := c.Conn.SetWriteDeadline(end); err != nil {
		return 0, err
	}
	n, err := c.Conn.Write(b)
	c.pulse.meter.add(n)
	return n, err
}

func (c *pulsing) SetWriteDeadline(t time.Time) error {
	c.until.Store(&t)
	return c.Conn.SetWriteDeadline(t)
}

// expecting is for an answer of the mailbox service. It ends when too little comes in for
// too long, or so much that the answer must have been lost. The mailbox service may hold it for wait.
func (s *session) expecting(ctx context.Context, wait time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	began := s.pulse.in.Load()
	go func() {
		defer cancel()
		tick := time.NewTicker(max(askTimeout, wait+askTimeout/2))
		defer tick.Stop()
		for last := began; ; {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			in := s.pulse.in.Load()
			if in-last < askLeast || in-began > askMost {
				return
			}
			last = in
		}
	}()
	return ctx, cancel
}

// keepAlive ends a connection on which nothing comes in although it is asked
// for a sign of life again and again. What is being sent gets time to arrive.
func (s *session) keepAlive(ping time.Duration) {
	tick := time.NewTicker(ping)
	defer tick.Stop()
	var asking atomic.Bool
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-tick.C:
		}
		sending, silence := s.sendingTime(), s.pulse.silence()
		if silence > (pingsOut+1)*ping+sending {
			s.pulse.cut()
			return
		}
		if silence >= ping/2 && asking.CompareAndSwap(false, true) {
			go func() {
				defer asking.Store(false)
				_ = s.nc.FlushTimeout(pingMax) // its answer is what comes in
			}()
		}
	}
}

// sendingTime is how long what is under way may take, by the best that was seen
// since the connection began.
func (s *session) sendingTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.rate = max(s.rate, int64(float64(s.moved)/max(1, s.last.Sub(s.burst).Seconds())))
	s.burst = time.Time{}
	bytes := 0
	for _, p := range s.under {
		bytes += p.size
	}
	// Lines get slower, too: a quarter of the best is expected.
	return min(time.Duration(bytes)*time.Second/time.Duration(max(quietRate, s.rate/4)), sendingMost)
}
