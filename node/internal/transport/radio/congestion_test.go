package radio

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// dialAndJam keeps each host's queue full for as long as it may dial. Like ARP behind such
// queues, unicast fails while any host does.
func (a *air) dialAndJam() {
	const handshake = 1200
	jams := func(h *host) bool {
		return slices.ContainsFunc(h.air.medium.Queued(h.index), func(o outgoing) bool { return len(o.data) == handshake })
	}
	a.set(func() {
		a.drops = func(_, to int, dst netip.Addr) bool { return dst == addrOf(to) && slices.ContainsFunc(a.hosts, jams) }
	})
	for _, h := range a.hosts {
		other := addrOf((h.index + 1) % len(a.hosts))
		a.running.Go(func() {
			for a.t.Context().Err() == nil {
				var full bool
				if a.set(func() { full = jams(h) }); !full && h.Path(other).Open() && !h.Path(other).Mode.Thin() {
					_ = h.Send(make([]byte, handshake), netip.AddrPortFrom(addrOf(200), 7411))
					h.Recheck(other)
				}
				select {
				case <-time.After(200 * time.Millisecond):
				case <-a.t.Context().Done():
				}
			}
		})
	}
}

func TestSteepFallInRateIsFollowed(t *testing.T) {
	for _, nodes := range []int{2, 8, 20} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			a := &air{rate: 100e6}
			a.during(t, func(t *testing.T) {
				a.start(nodes)
				a.await("links", 5*time.Second, isFast)
				time.Sleep(time.Minute)
				a.set(func() { a.rate, a.loss = 9600, 0.1 })
				a.dialAndJam()
				a.await("channel", maxDoubt, onChannel)
			})
		})
	}
}

func TestPartitionIsNotTakenForCongestion(t *testing.T) {
	for _, apart := range []time.Duration{3 * time.Second, 10 * time.Second, 40 * time.Second, 5 * time.Minute} {
		t.Run(apart.String(), func(t *testing.T) {
			a := &air{rate: 100e6}
			a.during(t, func(t *testing.T) {
				a.start(6)
				a.await("links", 5*time.Second, isFast)
				time.Sleep(time.Minute)
				// Node 5 is alone, and the others are in groups of two and three.
				side := [...]int{0, 0, 1, 1, 1, 2}
				a.set(func() { a.drops = func(from, to int, _ netip.Addr) bool { return side[from] != side[to] } })
				for _, h := range a.hosts {
					h.Recheck(addrOf(50))
				}
				watch := func(d time.Duration) {
					for range d / (100 * time.Millisecond) {
						time.Sleep(100 * time.Millisecond)
						if slices.ContainsFunc(a.hosts, func(h *host) bool { return h.Path(addrOf(50)).Congested }) {
							t.Fatal("taken for congestion")
						}
					}
				}
				watch(apart)
				if !a.hosts[5].Path(addrOf(50)).Open() {
					t.Error("a node of an earlier release cannot be dialled")
				}
				a.set(func() { a.drops = nil })
				a.await("dials", 2*time.Second, func(h *host) bool { return !h.Status()[0].Held })
				watch(time.Minute)
			})
		})
	}
}

func TestWarningsAloneStopNothing(t *testing.T) {
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		a.start(3)
		a.await("links", 5*time.Second, isFast)
		h, from := a.hosts[0], netip.AddrPortFrom(addrOf(9), Port)
		for seq := range uint32(300) {
			b, _ := seal(newKey, from.Addr(), header{Kind: kindBeacon, Flags: flagUnanswered, Verdict: fast, Node: 9, Session: 9, Seq: seq}, beacon{}.encode())
			h.in <- datagram{data: b, from: from, at: time.Now()}
			if time.Sleep(time.Second); h.Path(addrOf(1)).Congested {
				t.Fatal("a neighbour that hears nobody has stopped the links")
			}
		}
	})
}

// After a move, a mesh radio's routes to some neighbours are stale for a while. Its broadcasts pass.
func TestStaleRoutesAreNotTakenForCongestion(t *testing.T) {
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		a.start(5)
		a.await("links", 5*time.Second, isFast)
		time.Sleep(time.Minute)
		for move := range 30 {
			// Node 4 has no route, and warns. Each of the others reaches one neighbour.
			partner := func(node int) int { return node ^ (1 + move%3) }
			a.set(func() {
				a.drops = func(from, to int, dst netip.Addr) bool { return dst == addrOf(to) && to != partner(from) }
			})
			for range 30 * time.Second / (100 * time.Millisecond) {
				time.Sleep(100 * time.Millisecond)
				a.hosts[4].Recheck(addrOf(50))
				for _, h := range a.hosts[:4] {
					if h.Path(addrOf(50)).Congested {
						t.Fatalf("after move %d node %d takes the channel for congested, want it to keep its links", move, h.index)
					}
				}
			}
		}
	})
}

// At the edge of range a fast radio loses many packets, and its retries make some trains look thin.
func TestEdgeOfRangeIsNotTakenForCongestion(t *testing.T) {
	const closesLinks = 8 * time.Second // of measuring
	a := &air{rate: 20e6}
	a.during(t, func(t *testing.T) {
		a.start(4)
		a.await("links", 5*time.Second, isFast)
		time.Sleep(time.Minute)
		far := a.hosts[0]
		a.set(func() {
			a.drops = func(from, to int, _ netip.Addr) bool { return (from == 0 || to == 0) && rand.N(100) < 25 }
			a.pathRate = func(_ int, dst netip.Addr) uint64 {
				if dst == addrOf(0) && rand.N(100) < 50 {
					return 300_000
				}
				return a.rate
			}
		})
		var measuring, cutOff time.Duration
		const tick, watched = 200 * time.Millisecond, 4 * time.Hour
		for range watched / tick {
			time.Sleep(tick)
			far.Recheck(addrOf(50))
			measuring += tick
			if far.Path(addrOf(1)).Mode != Measuring {
				measuring = 0
			}
			if measuring >= closesLinks {
				cutOff += tick
			}
		}
		if cutOff > watched/200 {
			t.Errorf("the far node is without links for %v of %v, want at most 0.5 %%", cutOff, watched)
		}
	})
}
