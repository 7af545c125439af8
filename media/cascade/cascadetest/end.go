package cascadetest

import (
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// Bytes around a packet: IPv4, UDP and the index; IPv4, TCP, Noise, yamux and the frame.
const aroundDatagram, aroundFrame = 28 + 2, 52 + 18 + 12 + 3

// queueMost is how long a queue before a link gets.
const queueMost = 2 * time.Second

// An end is one node's end of a link, with what it has sent and is on its way.
type end struct {
	peer   identity.NodeID
	info   cla.Info
	other  *end
	hear   func([]byte)
	detach func()
	wake   chan struct{}
	done   chan struct{}
	once   sync.Once

	mu      sync.Mutex
	shape   Shape
	rand    *rand.Rand
	byLane  func([]byte) bool
	busy    time.Time
	ordered time.Time // when the last packet of the link itself arrives
	flying  []packet  // by time
	stuck   [][]byte  // of the link itself, while it is dead
	count   Count
}

type packet struct {
	at     time.Time
	data   []byte
	byLane bool
}

func newEnd(peer identity.NodeID, s Shape, seed uint64) *end {
	info := cla.Info{Class: cla.LAN, RateBps: 100_000_000}
	switch {
	case s.Rate == 0 || s.Rate >= 10_000_000:
	case s.Rate >= 200_000:
		info = cla.Info{Class: cla.WiFi, RateBps: 2_000_000}
	default:
		info = cla.Info{Class: cla.Radio, RateBps: 64_000}
	}
	return &end{peer: peer, info: info, shape: s, rand: rand.New(rand.NewPCG(seed, 0)), wake: make(chan struct{}, 1), done: make(chan struct{})}
}

func (e *end) Peer() identity.NodeID { return e.peer }
func (e *end) Info() cla.Info        { return e.info }

func (e *end) Yield(rate int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.count.Yields, e.count.Spare = e.count.Yields+1, rate
}

func (e *end) Send(p []byte) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.put(slices.Clone(p), false)
	return true
}

func (e *end) reshape(s Shape) {
	e.mu.Lock()
	defer e.mu.Unlock()
	stuck := e.stuck
	e.shape, e.stuck = s, nil
	for _, p := range stuck {
		e.put(p, false)
	}
}

func (e *end) put(data []byte, byLane bool) {
	now, s, size := time.Now(), e.shape, len(data)+aroundFrame
	if byLane {
		size = len(data) + aroundDatagram
		e.count.Datagrams++
	} else if s.Dead {
		e.stuck = append(e.stuck, data)
		return
	}
	e.count.Packets, e.count.Bytes = e.count.Packets+1, e.count.Bytes+size
	if byLane && (s.Dead || s.NoUDP || e.busy.Sub(now) > queueMost) {
		return
	}
	if e.busy.Before(now) {
		e.busy = now
	}
	if s.Rate > 0 {
		e.busy = e.busy.Add(time.Duration(size) * 8 * time.Second / time.Duration(s.Rate))
	}
	at := e.busy.Add(s.Delay)
	for tries := 0; tries < 6 && e.rand.Float64() < s.Loss; tries++ {
		if byLane {
			return
		}
		at = at.Add((2*s.Delay + 200*time.Millisecond) << tries)
	}
	if !byLane {
		if at.Before(e.ordered) {
			at = e.ordered
		}
		e.ordered = at
	}
	i := len(e.flying)
	for i > 0 && e.flying[i-1].at.After(at) {
		i--
	}
	e.flying = slices.Insert(e.flying, i, packet{at, data, byLane})
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// carry hands packets to the other end when their time has come.
func (e *end) carry() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		p, wait := e.next()
		if wait == 0 {
			e.other.take(p)
			continue
		}
		timer.Reset(wait)
		select {
		case <-timer.C:
		case <-e.wake:
		case <-e.done:
			return
		}
	}
}

func (e *end) next() (p packet, wait time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.flying) == 0 {
		return p, 24 * time.Hour
	}
	if wait = time.Until(e.flying[0].at); wait > 0 {
		return p, wait
	}
	p, e.flying = e.flying[0], e.flying[1:]
	return p, 0
}

func (e *end) take(p packet) {
	e.mu.Lock()
	byLane := e.byLane
	e.mu.Unlock()
	if !p.byLane {
		e.hear(p.data)
	} else if byLane != nil {
		byLane(p.data)
	}
}

func (e *end) cut() {
	for _, e := range []*end{e, e.other} {
		e.once.Do(func() {
			close(e.done)
			e.detach()
		})
	}
}

type lanes struct{}

func (lanes) Open(to datagram.Link, hear func([]byte) bool) (datagram.Lane, error) {
	e := to.(*end)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.byLane = hear
	return lane{e}, nil
}

type lane struct{ e *end }

func (lane) Here() (port, index uint16) { return 1, 0 }
func (lane) There(_, _ uint16)          {}
func (lane) Close()                     {}

func (l lane) Send(sealed []byte) {
	l.e.mu.Lock()
	defer l.e.mu.Unlock()
	l.e.put(slices.Clone(sealed), true)
}
