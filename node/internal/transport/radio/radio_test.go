package radio

import (
	"bytes"
	"net/netip"
	"slices"
	"testing"
	"time"
)

// Timers and losses are random, so the limits here are far above the usual times.

func TestThinChannelsAreFound(t *testing.T) {
	column, noMulticast := radioAt(64_000, 0.1), radioAt(64_000, 0.1)
	column.drops = chain
	noMulticast.drops = func(_, _ int, dst netip.Addr) bool { return dst.IsMulticast() }
	for name, c := range map[string]struct {
		*air
		nodes int
	}{
		"platoon at 9.6 kb/s": {radioAt(9600, 0.1), 30}, "heavy loss": {radioAt(64_000, 0.3), 8}, "500 kb/s": {radioAt(500_000, 0.05), 8},
		"column": {column, 5}, "no multicast": {noMulticast, 4},
	} {
		t.Run(name, func(t *testing.T) {
			c.during(t, func(t *testing.T) {
				c.start(c.nodes)
				c.await("channel", 2*time.Minute, onChannel)
				time.Sleep(time.Minute)
				before := c.airtime()
				time.Sleep(10 * time.Minute)
				if idle := c.airtime() - before; before > 25*time.Second || idle > 18*time.Second {
					t.Errorf("probes took %v at the start, and %v of ten minutes", before, idle)
				}
				c.set(func() { c.loss = 0 })
				frame := []byte{markFrame, 7}
				if err := c.hosts[0].Channels()[0].Send(frame); err != nil {
					t.Fatal(err)
				}
				time.Sleep(4 * time.Second)
				if in := c.hosts[1].Channels()[0]; len(in.frames) != 1 || !bytes.Equal((<-in.frames).data, frame) {
					t.Error("the frame did not arrive once")
				}
			})
		})
	}
}

func TestFastNetworksKeepLinks(t *testing.T) {
	for name, a := range map[string]*air{
		"cable": {rate: 100e6}, "busy machine": {rate: 100e6, stall: 10 * time.Millisecond}, "slow multicast": {rate: 20e6, groupRate: 250_000},
	} {
		t.Run(name, func(t *testing.T) {
			a.during(t, func(t *testing.T) {
				a.start(8)
				a.await("links", 5*time.Second, func(h *host) bool {
					if slices.ContainsFunc(a.hosts, onChannel) {
						t.Fatal("taken for a radio")
					}
					return isFast(h)
				})
				time.Sleep(time.Minute)
				a.add()
				a.await("links for a latecomer", 300*time.Millisecond, isFast)
			})
		})
	}
}

func TestNodeAloneWaitsBriefly(t *testing.T) {
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		h := a.add()
		if h.Path(addrOf(5)).Open() || !h.Path(addrOf(0)).Open() || !h.Path(netip.MustParseAddr("198.51.100.1")).Open() {
			t.Error("exactly the other hosts of the subnet must wait")
		}
		a.await("links", 3*time.Second, func(h *host) bool { return h.Path(addrOf(5)).Open() })
	})
}

func TestChangesAreFollowed(t *testing.T) {
	a := &air{rate: 10e6, delay: time.Millisecond}
	a.during(t, func(t *testing.T) {
		a.start(6)
		a.await("links", 5*time.Second, isFast)
		time.Sleep(time.Minute)
		a.set(func() { a.rate = 64_000 })
		a.hosts[3].Recheck(addrOf(0))
		a.await("dials wait", 5*time.Second, func(*host) bool { return a.hosts[3].Status()[0].Mode == Measuring })
		a.await("channel", time.Minute, onChannel)

		h := a.hosts[0]
		a.set(func() { h.plugged = false })
		if time.Sleep(2 * scanInterval); onChannel(h) {
			t.Error("a channel outlives its interface")
		}
		a.set(func() { h.plugged = true })
		a.await("channel again", time.Minute, onChannel)

		a.set(func() { a.rate = 10e6 })
		a.await("links again", 3*time.Minute, isFast)
	})
}

// A few texts on a LAN cause no probes, but traffic that could jam a slow channel does.
func TestTrafficCausesAMeasurement(t *testing.T) {
	a := &air{rate: 10e6, delay: time.Millisecond}
	a.during(t, func(t *testing.T) {
		a.start(3)
		a.await("links", 5*time.Second, isFast)
		time.Sleep(time.Minute)
		a.set(func() { a.rate = 64_000 })
		h := a.hosts[2]
		h.Carried(addrOf(0), checkBytes/2)
		if time.Sleep(time.Minute); !isFast(h) {
			t.Error("half the bytes have caused a measurement")
		}
		h.Carried(addrOf(1), checkBytes/2)
		a.await("channel", time.Minute, onChannel)
	})
}

func TestAPingConfirmsACable(t *testing.T) {
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		a.start(2)
		a.await("links", 5*time.Second, isFast)
		check := func(rate uint64) (datagrams int) {
			a.set(func() { a.rate, a.tape = rate, nil })
			a.hosts[1].Carried(addrOf(0), checkBytes)
			time.Sleep(time.Minute)
			a.set(func() { datagrams = len(a.tape) })
			return datagrams
		}
		check(100e6) // the node may have adopted its verdict
		if n := check(100e6); n != 2 {
			t.Errorf("%d datagrams, want a ping and its answer", n)
		}
		check(1e6)
		a.await("channel", time.Minute, onChannel)
	})
}

func TestWithoutBroadcastLinksAreSparse(t *testing.T) {
	a := radioAt(64_000, 0)
	a.drops = func(_, to int, dst netip.Addr) bool { return dst != addrOf(to) }
	a.during(t, func(t *testing.T) {
		for range 3 {
			a.add().SetKnown([]netip.Addr{addrOf(0)})
		}
		a.await("sparse", 15*time.Second, func(h *host) bool { return h.Status()[0].Mode == Sparse && !onChannel(h) })
		a.set(func() { a.drops = nil })
		a.await("channel", 3*time.Minute, onChannel)
	})
}

func withOldKey(c *Config) { c.Keys = func() [][]byte { return [][]byte{oldKey} } }

func TestNewcomerWithAnOlderSecretGetsTheRoot(t *testing.T) {
	a := radioAt(64_000, 0)
	a.during(t, func(t *testing.T) {
		a.start(3)
		a.connect()
		time.Sleep(10 * time.Second)
		before, h := a.airtime(), a.add(withOldKey)
		h.shared.root.Store(nil)
		select {
		case root := <-h.Roots():
			if used := a.airtime() - before; !bytes.Equal(root, testRoot) || used > 2*time.Second {
				t.Errorf("%d bytes in %v of airtime", len(root), used)
			}
		case <-time.After(5 * time.Second):
			t.Error("no root record")
		}
	})
}

func TestLateRootPartsAreNotRequestedOverAndOver(t *testing.T) {
	a := radioAt(9600, 0)
	a.during(t, func(t *testing.T) {
		a.start(4)
		a.connect()
		a.set(func() { a.delay, a.tape = 2*time.Second, nil })
		h := a.add()
		h.shared.root.Store(nil)
		a.await("root record", time.Minute, func(*host) bool { return len(h.Roots()) > 0 })
		a.set(func() {
			if parts := slices.DeleteFunc(a.tape, func(d datagram) bool { return len(d.data) < rootPartSize/2 }); len(parts) > 9 {
				t.Errorf("%d datagrams for six parts", len(parts))
			}
		})
	})
}

func TestRecordingsDecideNothing(t *testing.T) {
	recorded := radioAt(64_000, 0)
	recorded.during(t, func(*testing.T) {
		recorded.start(3)
		recorded.connect()
	})
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		h := a.add()
		for range 3 {
			for _, d := range recorded.tape {
				h.in <- datagram{data: d.data, from: d.from, at: time.Now()}
				time.Sleep(50 * time.Millisecond)
			}
			time.Sleep(measureHold / 2)
		}
		if s := h.Status()[0]; s.Mode != Links || s.RateBps != 0 {
			t.Errorf("after a recording: %+v", s)
		}
	})
}

func TestRequestsCostBoundedAirtime(t *testing.T) {
	a := radioAt(64_000, 0)
	a.during(t, func(t *testing.T) {
		a.start(2)
		a.connect()
		from := netip.AddrPortFrom(addrOf(9), Port)
		for seq := range uint32(600) {
			b, _ := seal(oldKey, from.Addr(), header{Kind: kindTrainRequest, Node: 9, Session: 9, Seq: seq}, encode(trainRequest{seq, maxFrame}))
			a.hosts[0].in <- datagram{data: b, from: from, at: time.Now()}
			time.Sleep(time.Second / 2)
		}
		if used := a.airtime(); used < 10*time.Second || used > time.Minute {
			t.Errorf("replies took %v of five minutes", used)
		}
	})
}

func TestVerdictsUnderAnOlderSecretCauseNoMeasurement(t *testing.T) {
	a := radioAt(9600, 0)
	a.during(t, func(t *testing.T) {
		a.start(2)
		a.connect()
		time.Sleep(time.Minute)
		from, before := netip.AddrPortFrom(addrOf(9), Port), a.airtime()
		for seq := range uint32(300) {
			b, _ := seal(oldKey, from.Addr(), header{Kind: kindBeacon, Verdict: fast, Node: 9, Session: 9, Seq: seq}, beacon{}.encode())
			a.hosts[0].in <- datagram{data: b, from: from, at: time.Now()}
			time.Sleep(time.Second)
		}
		if used := a.airtime() - before; used > 10*time.Second {
			t.Errorf("measuring took %v of five minutes", used)
		}
	})
}

func TestOneNodeServesAUnicastNode(t *testing.T) {
	a := radioAt(64_000, 0)
	a.during(t, func(t *testing.T) {
		first, second, third, old := a.add(), a.add(), a.add(), addrOf(50)
		a.connect()
		_ = second.Channels()[0].Send([]byte{markFrame})
		time.Sleep(time.Second)
		if first.Serve(addrOf(1), 2) || first.Path(old).Open() {
			t.Error("unicast is open on a channel")
		}
		if !second.Serve(old, 50) || !third.Serve(old, 50) {
			t.Fatal("an unclaimed node is refused")
		}
		time.Sleep(5 * time.Second)
		for _, h := range a.hosts {
			if p := h.Path(old); h.Serve(old, 50) != (h == second) || p.Open() != (h == second) || !slices.Equal(h.Status()[0].Unicast, []netip.Addr{old}) {
				t.Errorf("node %d: %+v", h.index, p)
			}
		}
		if !first.Serve(addrOf(1), 2) {
			t.Error("a neighbour that has stopped broadcasting is refused")
		}
		third.Channels()[0].Contact(2, false)
		if time.Sleep(time.Second); !third.Serve(old, 50) {
			t.Error("a claim outlives the contact")
		}
	})
}

func TestRoutesLeadToTheLowestParticipant(t *testing.T) {
	a := radioAt(64_000, 0)
	a.drops = chain
	a.during(t, func(t *testing.T) {
		for range 4 {
			a.add()
		}
		a.connect()
		const topic = 7
		towards := func(anchor, step int) func(*host) bool {
			return func(h *host) bool {
				r := h.Routes(topic)
				if h.index == anchor {
					return len(r) == 0
				}
				return len(r) == 1 && r[0].Anchor == ShortID(anchor+1) && h.Addr(r[0].Next).Addr() == addrOf(h.index+step)
			}
		}
		a.hosts[0].SetTopics([]uint32{topic})
		a.hosts[3].SetTopics([]uint32{topic})
		a.await("routes", 5*time.Second, towards(0, -1))
		time.Sleep(3 * topicTime)
		a.await("routes that last", 0, towards(0, -1))
		a.hosts[0].SetTopics(nil)
		a.await("another anchor", 10*time.Second, towards(3, 1))
		a.hosts[3].SetTopics(nil)
		a.await("no routes", 10*time.Second, func(h *host) bool { return len(h.Routes(topic)) == 0 })
	})
}
