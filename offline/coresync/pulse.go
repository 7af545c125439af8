package coresync

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"outrider/offline/coresync/way"
)

// A connMonitor dials one connection to the core and tracks the bytes received on it, which the
// keepalive takes as signs of life. Ping replies alone are not enough: on a slow link a reply
// can queue behind a large message for longer than the keepalive allows.
type connMonitor struct {
	received     atomic.Int64  // bytes received in total
	lastRead     atomic.Int64  // time of the last read, in ns after opened
	opened       time.Time     // when the monitor was created
	writeTimeout time.Duration // timeout for writing one TLS record
	conn         atomic.Pointer[monitoredConn]

	meter    *meter
	way      way.Way  // the route: direct or through a proxy
	dial     dialFunc // replaces the route's dialer; may be nil
	proxyErr error    // a proxy's error, which the NATS client would report only as "no servers"
}

// Dial implements nats.CustomDialer.
func (p *connMonitor) Dial(network, addr string) (net.Conn, error) {
	dial := p.dial
	if dial == nil {
		dial = p.way.Dial
	}
	c, err := dial.Dial(network, addr)
	if err != nil {
		if p.way.Proxied() {
			p.proxyErr = err
		}
		return nil, err
	}
	live := &monitoredConn{Conn: c, monitor: p}
	p.conn.Store(live)
	return live, nil
}

// cut closes the connection, even while the NATS client is blocked in a write.
func (p *connMonitor) cut() { _ = p.conn.Load().Conn.Close() }

// A monitoredConn is a connection that reports its traffic to a connMonitor and times out stuck
// writes.
type monitoredConn struct {
	net.Conn
	monitor  *connMonitor
	deadline atomic.Pointer[time.Time] // set by SetWriteDeadline, such as for the TLS close alert
}

func (c *monitoredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if n > 0 {
		c.monitor.received.Add(int64(n))
		c.monitor.meter.add(n)
		c.monitor.lastRead.Store(int64(time.Since(c.monitor.opened)))
	}
	return n, err
}

// silence returns the time since bytes were last received.
func (p *connMonitor) silence() time.Duration {
	return time.Since(p.opened) - time.Duration(p.lastRead.Load())
}

// Write sets a new deadline for each TLS record, so that a long message does not time out while
// it makes progress.
func (c *monitoredConn) Write(b []byte) (int, error) {
	end := time.Now().Add(c.monitor.writeTimeout)
	if until := c.deadline.Load(); until != nil && !until.IsZero() && until.Before(end) {
		end = *until
	}
	if err := c.Conn.SetWriteDeadline(end); err != nil {
		return 0, err
	}
	n, err := c.Conn.Write(b)
	c.monitor.meter.add(n)
	return n, err
}

func (c *monitoredConn) SetWriteDeadline(t time.Time) error {
	c.deadline.Store(&t)
	return c.Conn.SetWriteDeadline(t)
}

// answerContext returns the context in which to await an answer of the core's mailbox service.
// The context is cancelled when too few bytes arrive in one period, or so many in total that
// the answer must have been lost. pollWait is how long the service may delay the answer of a
// long poll.
func (s *session) answerContext(ctx context.Context, pollWait time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	began := s.monitor.received.Load()
	go func() {
		defer cancel()
		tick := time.NewTicker(max(askTimeout, pollWait+askTimeout/2))
		defer tick.Stop()
		for last := began; ; {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			in := s.monitor.received.Load()
			if in-last < minProgressBytes || in-began > maxProgressBytes {
				return
			}
			last = in
		}
	}()
	return ctx, cancel
}

// keepAlive pings the server when the connection is silent, and closes the connection if it
// stays silent for more than pingsOut+1 intervals. Messages in flight extend that time.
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
		sending, silence := s.sendingTime(), s.monitor.silence()
		if silence > (pingsOut+1)*ping+sending {
			s.monitor.cut()
			return
		}
		if silence >= ping/2 && asking.CompareAndSwap(false, true) {
			go func() {
				defer asking.Store(false)
				_ = s.nc.FlushTimeout(pingMax) // a ping; the reply ends the silence
			}()
		}
	}
}

// sendingTime estimates how long the messages in flight need, from the best throughput seen on
// this connection. It also ends the current throughput sample.
func (s *session) sendingTime() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bestRate = max(s.bestRate, int64(float64(s.sampleBytes)/max(1, s.lastAnswer.Sub(s.sampleStart).Seconds())))
	s.sampleStart = time.Time{}
	bytes := 0
	for _, p := range s.inFlight {
		bytes += p.size
	}
	// A link can slow down, so assume a quarter of the best rate.
	return min(time.Duration(bytes)*time.Second/time.Duration(max(quietRate, s.bestRate/4)), maxSendingTime)
}
