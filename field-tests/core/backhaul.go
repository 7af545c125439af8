package core

import (
	"bytes"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A Backhaul is a way to all servers of a core that can be cut as a radio
// fade cuts it: nothing arrives any more, and nobody is told.
type Backhaul struct {
	Addrs []string // instead of the servers' own

	listeners []net.Listener
	gate      gate
	up, down  lane
	delay     atomic.Int64

	mu          sync.Mutex
	live        map[net.Conn]bool
	connections int
}

// NewBackhaul makes one for each server address.
func NewBackhaul(servers []string) (*Backhaul, error) {
	b := &Backhaul{live: map[net.Conn]bool{}}
	b.gate.init()
	for _, to := range servers {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, errors.Join(err, b.Close())
		}
		b.listeners, b.Addrs = append(b.listeners, l), append(b.Addrs, l.Addr().String())
		go b.serve(l, to)
	}
	return b, nil
}

// Cut and Restore take the way away and give it back. What was under way waits,
// as in the buffers of a TCP stack, if its connection still exists then.
func (b *Backhaul) Cut()     { b.gate.set(false) }
func (b *Backhaul) Restore() { b.gate.set(true) }

// Limit lets so many bytes up from now on, and then cuts.
func (b *Backhaul) Limit(bytes int64) { b.gate.limit(bytes) }

// Thin lets so many bytes a second pass, each way, all connections together.
func (b *Backhaul) Thin(rate int64) {
	b.up.thin(rate)
	b.down.thin(rate)
}

// Delay makes everything take so much longer, each way.
func (b *Backhaul) Delay(d time.Duration) { b.delay.Store(int64(d)) }

// Drop ends all connections, with what is under way on them.
func (b *Backhaul) Drop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for c := range b.live {
		c.Close()
	}
}

// IsCut says whether it is cut now.
func (b *Backhaul) IsCut() bool { return b.gate.shut() }

// Passed is how many bytes have passed, and on how many connections.
func (b *Backhaul) Passed() (up, down int64, connections int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.up.passed(), b.down.passed(), b.connections
}

// Close ends it, with all connections.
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

func (b *Backhaul) keep(c net.Conn, live bool) {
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
	b.keep(down, true)
	defer b.keep(down, false)
	if !b.gate.pass(0) {
		return
	}
	up, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer up.Close()
	done := make(chan struct{}, 2)
	copyGated := func(dst, src net.Conn, line *lane, count bool) {
		defer func() { done <- struct{}{} }()
		late := delayLine{to: dst}
		buf := make([]byte, 16<<10)
		for {
			n, err := src.Read(buf[:line.most(len(buf))])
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

// A delayLine writes later, and in order.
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

// A lane is one direction.
type lane struct {
	mu    sync.Mutex
	rate  int64
	until time.Time // it is busy
	bytes int64
}

// thinRead is what a thin lane takes at once, so that nothing waits for more.
const thinRead = 1 << 10

func (l *lane) thin(rate int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.rate = rate
}

func (l *lane) most(n int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.rate > 0 {
		return thinRead
	}
	return n
}

func (l *lane) passed() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes
}

// pass waits as long as so many bytes take.
func (l *lane) pass(n int) {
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
