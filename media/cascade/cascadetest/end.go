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

// Header overhead in bytes. A datagram has IPv4, UDP and the lane index. A frame on the
// reliable link has IPv4, TCP, Noise, yamux and its own header.
const datagramOverhead, frameOverhead = 28 + 2, 52 + 18 + 12 + 3

// maxQueueDelay is the backlog beyond which datagrams are dropped.
const maxQueueDelay = 2 * time.Second

// An end is one node's end of a simulated link, with the packets that it has in flight. The
// link carries reliable, ordered frames like TCP, and lossy datagrams (the "lane") like UDP.
type end struct {
	peer    identity.NodeID
	info    cla.Info
	other   *end
	onFrame func([]byte) // delivers a frame to this node's bus
	detach  func()
	wake    chan struct{}
	done    chan struct{}
	once    sync.Once

	mu          sync.Mutex
	shape       Shape
	rand        *rand.Rand
	onDatagram  func([]byte) bool // delivers a datagram; nil until the lane is opened
	busyUntil   time.Time         // when the link finishes sending its backlog
	lastFrameAt time.Time         // arrival time of the last reliable frame
	inFlight    []packet          // sorted by arrival time
	heldFrames  [][]byte          // reliable frames held back while the link is Dead
	count       Count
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
	e.enqueue(slices.Clone(p), false)
	return true
}

func (e *end) reshape(s Shape) {
	e.mu.Lock()
	defer e.mu.Unlock()
	stuck := e.heldFrames
	e.shape, e.heldFrames = s, nil
	for _, p := range stuck {
		e.enqueue(p, false)
	}
}

// enqueue schedules the arrival of a packet according to the link's Shape. A lost datagram is
// dropped, and a lost frame is delayed as by TCP retransmission. The caller holds e.mu.
func (e *end) enqueue(data []byte, byLane bool) {
	now := time.Now()
	s := e.shape
	size := len(data) + frameOverhead
	if byLane {
		size = len(data) + datagramOverhead
		e.count.Datagrams++
	} else if s.Dead {
		e.heldFrames = append(e.heldFrames, data)
		return
	}
	e.count.Packets, e.count.Bytes = e.count.Packets+1, e.count.Bytes+size
	if byLane && (s.Dead || s.NoUDP || e.busyUntil.Sub(now) > maxQueueDelay) {
		return
	}
	if e.busyUntil.Before(now) {
		e.busyUntil = now
	}
	if s.Rate > 0 {
		e.busyUntil = e.busyUntil.Add(time.Duration(size) * 8 * time.Second / time.Duration(s.Rate))
	}
	at := e.busyUntil.Add(s.Delay)
	for tries := 0; tries < 6 && e.rand.Float64() < s.Loss; tries++ {
		if byLane {
			return
		}
		at = at.Add((2*s.Delay + 200*time.Millisecond) << tries)
	}
	if !byLane {
		if at.Before(e.lastFrameAt) {
			at = e.lastFrameAt
		}
		e.lastFrameAt = at
	}
	i := len(e.inFlight)
	for i > 0 && e.inFlight[i-1].at.After(at) {
		i--
	}
	e.inFlight = slices.Insert(e.inFlight, i, packet{at, data, byLane})
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// deliverLoop hands packets to the other end at their arrival times, until the link is cut.
func (e *end) deliverLoop() {
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		p, wait := e.next()
		if wait == 0 {
			e.other.receive(p)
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
	if len(e.inFlight) == 0 {
		return p, 24 * time.Hour
	}
	wait = time.Until(e.inFlight[0].at)
	if wait > 0 {
		return p, wait
	}
	p, e.inFlight = e.inFlight[0], e.inFlight[1:]
	return p, 0
}

func (e *end) receive(p packet) {
	e.mu.Lock()
	onDatagram := e.onDatagram
	e.mu.Unlock()
	if !p.byLane {
		e.onFrame(p.data)
	} else if onDatagram != nil {
		onDatagram(p.data)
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

// lanes implements datagram.Lanes for simulated links.
type lanes struct{}

func (lanes) Open(to datagram.Link, hear func([]byte) bool) (datagram.Lane, error) {
	e := to.(*end)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.onDatagram = hear
	return lane{e}, nil
}

type lane struct{ e *end }

func (lane) Here() (port, index uint16) { return 1, 0 }
func (lane) There(_, _ uint16)          {}
func (lane) Close()                     {}

func (l lane) Send(sealed []byte) {
	l.e.mu.Lock()
	defer l.e.mu.Unlock()
	l.e.enqueue(slices.Clone(sealed), true)
}
