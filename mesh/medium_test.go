package mesh_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
)

// A medium describes a path for tests in virtual time. Its queue is unlimited, and the nodes are
// not told its rate: they see what a node with default settings sees, a LAN.
type medium struct {
	bps       int           // bits per second in each direction
	delay     time.Duration // one way
	slot      time.Duration // TDMA: a frame arrives at the end of its sender's next slot
	slots     int           // in one TDMA cycle
	fade      int           // the rate falls to 1/fade and recovers, in steps of a second
	lossEvery int           // one packet in so many is lost, and repaired after a round trip; later ones wait for it

	detourFrom, detour time.Duration // from this time on, the delay is longer by so much
}

func (m medium) String() string {
	return fmt.Sprintf("%d kb/s, delay %v, %d slots of %v, fading to 1/%d", m.bps/1000, m.delay, m.slots, m.slot, max(m.fade, 1))
}

// drawMedium returns a medium of 64 kb/s to 20 Mb/s.
func drawMedium(r *rand.Rand) medium {
	rates := []int{64, 128, 256, 512, 1000, 2000, 5000, 20_000}
	delays := []time.Duration{1, 5, 20, 100, 320}
	m := medium{bps: 1000 * rates[r.IntN(len(rates))], delay: delays[r.IntN(len(delays))] * time.Millisecond}
	if r.IntN(3) == 0 {
		m.slot = time.Duration(10+r.IntN(40)) * time.Millisecond
		m.slots = 2 + r.IntN(5)
	}
	if m.bps >= 256_000 && r.IntN(3) == 0 {
		m.fade = 2 + r.IntN(3)
	}
	return m
}

const (
	fadePeriod    = 20 // seconds from full rate to full rate
	packetPayload = 1200
	packetHeaders = 70
)

// bytesPerSecond returns the rate at a time since the start.
func (m medium) bytesPerSecond(at time.Duration) int {
	full := m.bps / 8
	phase := int(at/time.Second) % fadePeriod
	depth := min(phase, fadePeriod-phase)
	return full - (full-full/max(m.fade, 1))*depth/(fadePeriod/2)
}

// transmitted returns when n bytes have left that begin to leave at a time since the start.
func (m medium) transmitted(at time.Duration, n int) time.Duration {
	for ; n > 0; n -= packetPayload {
		at += time.Duration(min(n, packetPayload)+packetHeaders) * time.Second / time.Duration(m.bytesPerSecond(at))
	}
	return at
}

// roundTrip returns the longest round trip of a small frame on the idle medium.
func (m medium) roundTrip() time.Duration {
	return 2 * (m.delay + m.slot*time.Duration(m.slots) + m.transmitted(0, 1))
}

// connect links two nodes until the returned function is called.
func (m medium) connect(t testing.TB, a, b *testNode) (cut func()) {
	return m.connectThrough(t, &transmitter{start: time.Now()}, a, b)
}

// A transmitter is the queue of a radio, which several links may share.
type transmitter struct {
	start time.Time
	mu    sync.Mutex
	free  time.Duration // since the start, when the queue will be empty
}

// connectThrough is connect with a given transmitter for a.
func (m medium) connectThrough(t testing.TB, radio *transmitter, a, b *testNode) (cut func()) {
	closed := make(chan struct{})
	end := sync.OnceFunc(func() { close(closed) })
	there, back := make(chan flight, 1<<16), make(chan flight, 1<<16)
	var wg sync.WaitGroup
	serve := func(n *testNode, l *mediumLink) {
		l.medium, l.closed, l.end = m, closed, end
		l.losses = rand.New(rand.NewPCG(uint64(l.slotIndex), 1))
		wg.Go(func() { _ = n.AddLink(context.Background(), l) })
	}
	serve(a, &mediumLink{transmitter: radio, peer: b.id, out: there, in: back})
	serve(b, &mediumLink{transmitter: &transmitter{start: radio.start}, peer: a.id, out: back, in: there, slotIndex: 1})
	cut = func() {
		end()
		wg.Wait()
	}
	t.Cleanup(cut)
	return cut
}

type flight struct {
	frame   []byte
	arrival time.Time
}

// A mediumLink is one end of a link over a medium.
type mediumLink struct {
	medium
	*transmitter
	peer      identity.NodeID
	slotIndex int
	losses    *rand.Rand
	out, in   chan flight
	closed    chan struct{}
	end       func()
}

func (l *mediumLink) Peer() identity.NodeID     { return l.peer }
func (l *mediumLink) Counters() (tx, rx uint64) { return 0, 0 }

func (l *mediumLink) Info() cla.Info {
	return cla.Info{Class: cla.LAN, RateBps: 100_000_000, Version: 1}
}

func (l *mediumLink) Close() error {
	l.end()
	return nil
}

func (l *mediumLink) Send(_ context.Context, frame []byte) error {
	l.mu.Lock()
	left := l.transmitted(max(l.free, time.Since(l.start)), len(frame))
	l.free = left
	l.mu.Unlock()
	arrival := left + l.delay
	for range (len(frame) + packetPayload - 1) / packetPayload {
		if l.lossEvery > 0 && l.losses.IntN(l.lossEvery) == 0 {
			arrival = left + l.delay + l.roundTrip()
		}
	}
	if left >= l.detourFrom {
		arrival += l.detour
	}
	if cycle := l.slot * time.Duration(l.slots); cycle > 0 {
		arrival += (time.Duration(l.slotIndex)*l.slot + cycle - arrival%cycle) % cycle
	}
	select {
	case l.out <- flight{slices.Clone(frame), l.start.Add(arrival)}:
		return nil
	case <-l.closed:
		return cla.ErrClosed
	}
}

func (l *mediumLink) Recv(context.Context) ([]byte, error) {
	select {
	case f := <-l.in:
		select {
		case <-time.After(time.Until(f.arrival)):
			return f.frame, nil
		case <-l.closed:
		}
	case <-l.closed:
	}
	return nil, cla.ErrClosed
}
