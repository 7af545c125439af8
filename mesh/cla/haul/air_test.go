package haul_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/datagram"
	"outrider/mesh/cla/haul"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/identity"
)

// An air is one channel for the datagrams of both directions.
type air struct {
	mu    sync.Mutex
	rate  int64 // bit/s
	delay time.Duration
	queue time.Duration // longest wait for the channel; 0: any
	loss  float64
	most  int // bytes of a datagram that passes; 0: any
	rand  *rand.Rand
	busy  time.Time
	bytes int
	waits []time.Duration // of each datagram for the channel
	hear  [2]func([]byte) bool
}

// A lossy link says that it has had to repeat so much, and knows its place on the air.
type lossy struct {
	cla.Link
	end   int
	again uint32
}

// Info has the profile's rate, not the medium's.
func (l lossy) Info() cla.Info {
	info := l.Link.Info()
	info.RateBps = map[cla.Class]uint64{cla.Radio: 64_000, cla.WiFi: 2_000_000}[info.Class]
	return info
}

func (l lossy) Losses() cla.Losses { return cla.Losses{Sent: 100, Again: l.again, Segment: 1448} }

func (a *air) pair(t *testing.T, again uint32) (x, y *haul.Link, cut func()) {
	class := cla.WiFi
	if a.rate < 200_000 {
		class = cla.Radio
	}
	if a.rand == nil {
		a.rand = rand.New(rand.NewPCG(1, 2))
	}
	one, two := memcla.Pipe(identity.NodeID{1}, identity.NodeID{2}, 1, memcla.Options{Class: class, RateBps: uint64(a.rate * 8 / 10), Delay: a.delay})
	x, y = haul.New(lossy{one, 0, again}, a), haul.New(lossy{two, 1, again}, a)
	t.Cleanup(func() {
		x.Close()
		y.Close()
		time.Sleep(time.Minute)
	})
	return x, y, func() {
		a.change(func() { a.loss = 1 })
		one.Cut()
	}
}

func (a *air) change(f func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	f()
}

type airLane struct {
	*air
	end int
}

func (a *air) Open(to datagram.Link, hear func([]byte) bool) (datagram.Lane, error) {
	end := to.(lossy).end
	a.change(func() { a.hear[end] = hear })
	return airLane{a, end}, nil
}

func (airLane) Here() (port, index uint16) { return 1, 1 }
func (airLane) There(_, _ uint16)          {}
func (airLane) Close()                     {}

func (l airLane) Send(sealed []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now, size := time.Now(), len(sealed)+2+28+14
	if size > 1514 {
		panic("a datagram is larger than Ethernet allows")
	}
	if l.busy.Before(now) {
		l.busy = now
	}
	if l.queue > 0 && l.busy.Sub(now) > l.queue {
		return
	}
	l.waits, l.bytes = append(l.waits, l.busy.Sub(now)), l.bytes+size
	l.busy = l.busy.Add(time.Duration(int64(size) * 8 * int64(time.Second) / l.rate))
	if hear, data := l.hear[1-l.end], slices.Clone(sealed); l.rand.Float64() >= l.loss && (l.most == 0 || size <= l.most) {
		time.AfterFunc(l.busy.Sub(now)+l.delay, func() { hear(data) })
	}
}
