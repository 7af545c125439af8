package core

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A Backhaul is a TCP proxy that simulates a site's long-range link to the servers of a core.
// It can be slowed, delayed, or cut like a fading radio link: data stops, but connections stay
// open and report no error.
type Backhaul struct {
	Addrs []string // the proxy's addresses, for nodes to use in place of the servers'

	listeners []net.Listener
	gate      gate
	up, down  linkDirection
	delay     atomic.Int64 // one way, in nanoseconds

	mu          sync.Mutex
	live        map[net.Conn]bool // open client connections
	connections int               // accepted so far
}

// NewBackhaul starts a proxy with one loopback listener for each server address.
func NewBackhaul(servers []string) (*Backhaul, error) {
	b := &Backhaul{live: map[net.Conn]bool{}}
	b.gate.init()
	for _, to := range servers {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, errors.Join(err, b.Close())
		}
		b.listeners = append(b.listeners, l)
		b.Addrs = append(b.Addrs, l.Addr().String())
		go b.serve(l, to)
	}
	return b, nil
}

// Cut stops all traffic. Data in transit waits, as in the buffers of a TCP stack.
func (b *Backhaul) Cut() { b.gate.set(false) }

// Restore lets traffic flow again, including waiting data whose connection still exists.
func (b *Backhaul) Restore() { b.gate.set(true) }

// Limit restores the link, and cuts it once more than the given number of bytes have gone to
// the servers.
func (b *Backhaul) Limit(bytes int64) { b.gate.limit(bytes) }

// Thin limits each direction to rate bytes a second, summed over all connections.
func (b *Backhaul) Thin(rate int64) {
	b.up.setRate(rate)
	b.down.setRate(rate)
}

// Delay adds a latency of d in each direction.
func (b *Backhaul) Delay(d time.Duration) { b.delay.Store(int64(d)) }

// Drop closes all connections and discards their data in transit.
func (b *Backhaul) Drop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := range b.live {
		c.Close()
	}
}

// IsCut reports whether the link is cut.
func (b *Backhaul) IsCut() bool { return b.gate.isShut() }

// Passed returns the bytes carried to and from the servers, and the number of connections accepted.
func (b *Backhaul) Passed() (up, down int64, connections int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.up.passed(), b.down.passed(), b.connections
}

// Close stops the proxy and closes all connections.
func (b *Backhaul) Close() error {
	var err error
	for _, l := range b.listeners {
		err = errors.Join(err, l.Close())
	}
	b.gate.close()
	b.Drop()
	return err
}

func (b *Backhaul) serve(l net.Listener, to string) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		go b.relay(c, to)
	}
}

func (b *Backhaul) trackConn(c net.Conn, live bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !live {
		delete(b.live, c)
		return
	}
	b.live[c] = true
	b.connections++
}

func (b *Backhaul) relay(down net.Conn, to string) {
	defer down.Close()
	b.trackConn(down, true)
	defer b.trackConn(down, false)
	if !b.gate.pass(0) {
		return
	}
	up, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer up.Close()
	done := make(chan struct{}, 2)
	copyGated := func(dst, src net.Conn, line *linkDirection, count bool) {
		defer func() { done <- struct{}{} }()
		late := delayLine{to: dst}
		buf := make([]byte, 16<<10)
		for {
			n, err := src.Read(buf[:line.readSize(len(buf))])
			bytes := int64(0)
			if count {
				bytes = int64(n)
			}
			if n > 0 && !b.gate.pass(bytes) {
				return
			}
			line.pass(n)
			if werr := late.write(buf[:n], time.Duration(b.delay.Load())); err != nil || werr != nil {
				return
			}
		}
	}
	go copyGated(up, down, &b.up, true)
	go copyGated(down, up, &b.down, false)
	<-done
}

// A delayLine delays writes to a connection and keeps their order.
type delayLine struct {
	to   net.Conn
	last chan struct{} // closed when the last delayed write is done
}

func (l *delayLine) write(data []byte, after time.Duration) error {
	before := l.last
	write := func() error {
		if before != nil {
			<-before
		}
		_, err := l.to.Write(data)
		return err
	}
	if after == 0 || len(data) == 0 {
		return write()
	}
	done := make(chan struct{})
	data, l.last = bytes.Clone(data), done
	time.AfterFunc(after, func() {
		defer close(done)
		_ = write() // the other direction sees the end of the connection
	})
	return nil
}

// A linkDirection limits the rate of one direction and counts its bytes.
type linkDirection struct {
	mu    sync.Mutex
	rate  int64     // bytes a second; 0 for no limit
	until time.Time // when the bytes so far will have been transmitted
	bytes int64
}

// limitedReadSize is the read size under a rate limit. It is small so that data flows evenly.
const limitedReadSize = 1 << 10

func (l *linkDirection) setRate(rate int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rate = rate
}

func (l *linkDirection) readSize(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rate > 0 {
		return limitedReadSize
	}
	return n
}

func (l *linkDirection) passed() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

// pass counts n bytes and sleeps until they would have been transmitted.
func (l *linkDirection) pass(n int) {
	l.mu.Lock()
	l.bytes += int64(n)
	now := time.Now()
	if l.rate > 0 {
		if l.until.Before(now) {
			l.until = now
		}
		l.until = l.until.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
	}
	wait := l.until.Sub(now)
	l.mu.Unlock()
	time.Sleep(wait)
}
