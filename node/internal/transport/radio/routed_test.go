package radio

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"
)

// routedAt returns an air that passes only unicast.
func routedAt(rate uint64, loss float64) *air {
	a := radioAt(rate, loss)
	a.drops = func(_, to int, dst netip.Addr) bool { return dst != addrOf(to) }
	return a
}

// editInterface changes the one interface of a node.
func editInterface(edit func(*Interface)) func(*Config) {
	return func(c *Config) {
		list := c.Interfaces
		c.Interfaces = func() []Interface {
			all := list()
			for i := range all {
				all[i].Routes = func(netip.Addr) bool { return true }
				edit(&all[i])
			}
			return all
		}
	}
}

// A router takes the datagrams for its subnet off the air.
type router struct {
	Socket
	subnet netip.Prefix
	lan    func(b []byte, to netip.Addr)
}

func (r router) Send(b []byte, to netip.AddrPort) error {
	if to == group || r.subnet.Contains(to.Addr()) {
		r.lan(b, to.Addr())
		return nil
	}
	return r.Socket.Send(b, to)
}

// inSubnetOf puts a node on a LAN behind a router.
func inSubnetOf(bits int, lan func(b []byte, to netip.Addr)) func(*Config) {
	return editInterface(func(i *Interface) {
		open, subnet := i.Open, netip.PrefixFrom(i.Addr.Addr(), bits)
		i.Addr = subnet
		i.Open = func() (Socket, error) {
			s, err := open()
			return router{s, subnet, lan}, err
		}
	})
}

var behindRouter = inSubnetOf(32, func([]byte, netip.Addr) {})

func to6(ip netip.Addr) netip.Addr { return netip.AddrFrom16([16]byte{0xfd, 15: ip.As4()[3]}) }

// A socket6 gives the air IPv6 addresses.
type socket6 struct{ Socket }

func (s socket6) Send(b []byte, to netip.AddrPort) error {
	return s.Socket.Send(b, netip.AddrPortFrom(addrOf(int(to.Addr().As16()[15])-1), to.Port()))
}

func (s socket6) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	b, from, at, err := s.Socket.Recv(ctx)
	if err != nil {
		return nil, from, at, err
	}
	return b, netip.AddrPortFrom(to6(from.Addr()), from.Port()), at, nil
}

var onIPv6 = editInterface(func(i *Interface) {
	open := i.Open
	i.Addr = netip.PrefixFrom(to6(i.Addr.Addr()), 64)
	i.Open = func() (Socket, error) {
		s, err := open()
		return socket6{s}, err
	}
})

func addrsOf(nodes int) (all []netip.Addr) {
	for i := range nodes {
		all = append(all, addrOf(i))
	}
	return all
}

// startRouted switches on nodes that know each other.
func (a *air) startRouted(nodes int) {
	for range nodes {
		a.add(behindRouter).SetKnown(addrsOf(nodes))
	}
}

// members returns where a node's frames go.
func (h *host) members() (all []netip.Addr) {
	h.each(func(s *station) {
		if s.routed() && s.channel != nil {
			all = append(all, s.fanout.members...)
		}
	})
	return all
}

func hasMembers(n int) func(*host) bool { return func(h *host) bool { return len(h.members()) == n } }

// keepContacts does what the broadcast link does: it hears the members that are in range.
func (a *air) keepContacts() {
	a.running.Go(func() {
		for ctx := a.t.Context(); ctx.Err() == nil; time.Sleep(5 * time.Second) {
			var hosts []*host
			a.set(func() { hosts = slices.Clone(a.hosts) })
			for _, h := range hosts {
				for _, o := range hosts {
					a.hearRouted(h, o)
				}
			}
		}
	})
}

func (a *air) hearRouted(h, o *host) {
	up := slices.ContainsFunc(o.members(), func(ip netip.Addr) bool { return ip == addrOf(h.index) || ip == to6(addrOf(h.index)) })
	a.set(func() { up = up && !a.drops(o.index, h.index, addrOf(h.index)) })
	for _, c := range h.Channels() {
		s, from := c.station, addrOf(o.index)
		if s.Addr.Addr().Is6() {
			from = to6(from)
		}
		s.mu.Lock()
		was := s.neighbours[o.cfg.Self]
		if up {
			s.heardRouted(o.cfg.Self, from, time.Now())
		}
		s.mu.Unlock()
		if up != was {
			c.Contact(o.cfg.Self, up)
		}
	}
}

func (a *air) datagrams() (n int) {
	a.set(func() { n = len(a.tape) })
	return n
}

// Nodes that know only the first one find each other, agree that their paths are thin, and are
// then nearly quiet.
func TestThinRoutedPathsAreFound(t *testing.T) {
	for seed := range uint64(12) {
		r := rand.New(rand.NewPCG(seed, 4))
		a := routedAt(9600<<r.IntN(7), float64(r.IntN(4))/10)
		a.keying = []time.Duration{0, 20, 100}[r.IntN(3)] * time.Millisecond
		nodes, addressing, first := 2+r.IntN(7), behindRouter, addrOf(0)
		if r.IntN(3) == 0 {
			addressing, first = onIPv6, to6(first)
		}
		t.Run(fmt.Sprintf("%d nodes, %d bit/s, keying %v, loss %v, %v", nodes, a.rate, a.keying, a.loss, first), func(t *testing.T) {
			a.during(t, func(t *testing.T) {
				for range nodes {
					a.add(addressing).SetKnown([]netip.Addr{first})
				}
				a.keepContacts()
				round := time.Duration(nodes*nodes) * (a.keying + airtime(smallProbe, a.rate))
				took := a.await("members", 5*time.Minute+100*round, hasMembers(nodes-1))
				start := a.airtime()
				time.Sleep(10 * time.Minute)
				before := a.airtime()
				time.Sleep(20 * time.Minute)
				idle := a.airtime() - before
				t.Logf("members after %v and %v of airtime; %v in 20 idle minutes", took, start, idle)
				if idle > 18*time.Second {
					t.Errorf("probes took %v of 20 minutes, want at most 1.5 %%", idle)
				}
				a.await("members that stay", 0, hasMembers(nodes-1))
				if p := a.hosts[1].Path(first); p.Mode != Broadcast || p.Open() || !p.Neighbour {
					t.Errorf("path = %+v, want a neighbour without links", p)
				}
				// Losses can leave lostMisses requests in a row unanswered. Dials are then served until the next answer.
				a.set(func() { a.loss = 0 })
				a.await("dials refused", time.Minute, func(h *host) bool { return h.index != 1 || !h.Serve(first, 1) })
			})
		})
	}
}

func TestAFrameReachesEachMemberOnce(t *testing.T) {
	a := routedAt(64_000, 0)
	a.during(t, func(t *testing.T) {
		a.startRouted(6)
		a.await("members", 20*time.Second, hasMembers(5))
		c := a.hosts[0].Channels()[0]
		if c.Name != "air/routed" || c.Interface != "air" || c.RateBps < 64_000/5/3 || c.RateBps > 64_000/5*2 {
			t.Errorf("channel %q on %q has %d bit/s, want about a fifth of 64,000", c.Name, c.Interface, c.RateBps)
		}
		frame := append([]byte{markFrame}, make([]byte, c.FrameSize-1)...)
		if err := c.Send(frame); err != nil {
			t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		for _, h := range a.hosts[1:] {
			if in := h.Channels()[0].frames; len(in) != 1 || !slices.Equal((<-in).data, frame) {
				t.Errorf("node %d did not get the frame once", h.index)
			}
		}
		a.set(func() {
			copies := slices.DeleteFunc(a.tape, func(d datagram) bool { return len(d.data) < maxFrame || d.data[routedHeaderSize] != markFrame })
			if len(copies) != 5 || len(copies[0].data) != maxFrame {
				t.Errorf("%d copies, want 5 of the largest size", len(copies))
			}
		})
	})
}

// A radio holds few copies of a large frame, and sometimes only one.
func TestLargeFramesReachAllMembersOfASlowChannel(t *testing.T) {
	for _, rate := range []uint64{2400, 4800, 9600, 19_200} {
		a := routedAt(rate, 0)
		a.queueLimit = 2 * time.Second
		a.during(t, func(t *testing.T) {
			a.startRouted(3)
			a.keepContacts()
			a.await("members", 5*time.Minute, hasMembers(2))
			time.Sleep(10 * time.Minute)
			const frames, size = 20, 700
			for i := range byte(frames) {
				if err := a.hosts[0].Channels()[0].Send(append([]byte{markFrame, i}, make([]byte, size)...)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(4 * airtime(size, rate))
			}
			for _, h := range a.hosts[1:] {
				if got := len(h.Channels()[0].frames); got < frames*3/4 {
					t.Errorf("%d bit/s: node %d has %d of %d frames, want at least three quarters", rate, h.index, got, frames)
				}
			}
		})
	}
}

func TestLongCopiesLeaveGapsForTheLoadOfOthers(t *testing.T) {
	const others = 4
	for name, c := range map[string]struct {
		heard, waiting int // frames
		silence        time.Duration
		gap            float64 // in full copies
	}{
		"an idle channel":         {},
		"a quarter of a window":   {heard: 1, gap: .75},
		"a flood":                 {heard: 100, gap: 2},
		"a frame waits behind it": {heard: 100, waiting: 1, gap: .5},
		"long after a flood":      {heard: 100, silence: 10 * time.Minute},
	} {
		q, now := newRadioQueue(), time.Now()
		q.rate, q.waiting = 2400, c.waiting
		for range c.heard {
			q.heard(slowFullFrame, others, now)
		}
		now = now.Add(c.silence)
		q.sent(slowFullFrame, others, now)
		full := q.airtime(slowFullFrame)
		want := time.Duration((1 + c.gap) * float64(full))
		if got := q.wait(slowFullFrame, now); (got - want).Abs() > time.Millisecond {
			t.Errorf("%s: the next copy waits %v, want %v", name, got, want)
		}
	}
}

func TestCopiesWaitForTheTurnsOfOthers(t *testing.T) {
	const size, others = 558, 4 // 0.4 s at 9,600 bit/s, after the speed-up
	q, now := newRadioQueue(), time.Now()
	q.rate = 9600
	for i := range 2 {
		if wait := q.wait(size, now); wait > 0 {
			t.Fatalf("copy %d waits %v, want it to go at once", i, wait)
		}
		q.sent(size, others, now)
	}
	if got, want := q.wait(size, now), 400*time.Millisecond; got != want {
		t.Errorf("the third copy waits %v, want %v", got, want)
	}
	q.heard(size, others, now)
	if got, want := q.wait(size, now), 2*time.Second; got != want {
		t.Errorf("after another node's frame it waits %v, want %v", got, want)
	}
	for range 100 {
		q.heard(size, others, now)
	}
	if got, want := q.wait(size, now), 400*time.Millisecond+others*fanoutLead; got != want {
		t.Errorf("after a flood it waits %v, want %v", got, want)
	}
}

func TestFastRoutedPathsKeepLinks(t *testing.T) {
	uplink := func(from int, _ netip.Addr) uint64 { return []uint64{50e6, 800_000, 800_000, 800_000}[from] }
	for name, c := range map[string]struct {
		delay    time.Duration
		pathRate func(int, netip.Addr) uint64
	}{"campus": {}, "VPN": {delay: 40 * time.Millisecond}, "slow uplinks": {10 * time.Millisecond, uplink}} {
		t.Run(name, func(t *testing.T) {
			a := routedAt(50e6, 0)
			a.delay, a.jitter, a.pathRate = c.delay, 0, c.pathRate
			a.during(t, func(t *testing.T) {
				a.add(behindRouter)
				for range 3 {
					a.add(behindRouter).SetKnown(addrsOf(1))
				}
				a.await("links", 100*time.Millisecond+6*c.delay, func(h *host) bool { return h.Path(addrOf(0)).Open() })
				time.Sleep(time.Minute)
				before := a.datagrams()
				time.Sleep(time.Hour)
				for _, h := range a.hosts {
					if p := h.Path(addrOf(0)); p.Mode != Links || onChannel(h) || !a.hosts[0].Path(addrOf(h.index)).Open() {
						t.Errorf("node %d: path = %+v, want links", h.index, p)
					}
				}
				if n := a.datagrams() - before; n > 0 && c.pathRate == nil {
					t.Errorf("%d datagrams in an idle hour, want none", n)
				}
			})
		})
	}
}

// A node of an earlier release is like a seed that is off, but for its links.
func TestHostsThatDoNotAnswerGetLinks(t *testing.T) {
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		h, old := a.add(behindRouter), a.add(func(c *Config) {
			list := c.Interfaces
			c.Interfaces = func() []Interface {
				all := list()
				all[0].Addr = netip.PrefixFrom(addrOf(1), 32)
				return all
			}
		})
		a.set(func() { a.drops = func(_, to int, dst netip.Addr) bool { return dst != addrOf(to) } })
		h.SetKnown(addrsOf(200))
		_, before := h.Holds()
		time.Sleep(answerHold + 2*reviewPause)
		if held, opened := h.Holds(); held || opened == before || !h.Path(addrOf(1)).Open() {
			t.Errorf("held = %t after the first wait, want all hosts open", held)
		}
		for range 360 {
			h.Met(addrOf(1))
			h.Carried(addrOf(1), checkBytes)
			time.Sleep(10 * time.Second)
		}
		a.set(func() {
			requests := slices.DeleteFunc(a.tape, func(d datagram) bool { return d.data[0] != markRouted })
			if len(requests) > 500 {
				t.Errorf("%d requests in an hour, want at most 500", len(requests))
			}
		})
		if got := old.Status(); len(got) != 1 || got[0].Mode != Links || len(old.stations[0].peers) > 0 {
			t.Errorf("the earlier release has %+v, want it to notice nothing", got)
		}
		if got := h.Status(); len(got) != 1 {
			t.Errorf("status = %+v, want only the subnet", got)
		}
	})
}

// A deadSocket is on a subnet without other nodes.
type deadSocket struct{}

func (deadSocket) Send([]byte, netip.AddrPort) error { return nil }
func (deadSocket) Close() error                      { return nil }

func (deadSocket) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	<-ctx.Done()
	return nil, netip.AddrPort{}, time.Time{}, ctx.Err()
}

// dualStack gives a node an IPv6 subnet of its own, and an IPv4 address on the same interface.
func dualStack(c *Config) {
	onIPv6(c)
	list := c.Interfaces
	c.Interfaces = func() []Interface {
		v6 := list()[0]
		v6.Addr = netip.PrefixFrom(v6.Addr.Addr(), 128)
		v4 := v6
		v4.Addr = netip.MustParsePrefix("198.51.100.1/24")
		v4.Open = func() (Socket, error) { return deadSocket{}, nil }
		return []Interface{v4, v6}
	}
}

// The measurement hardly delays the first link to a seed on a fast path, whatever its firewall drops.
func TestAFarSeedIsDialledSoon(t *testing.T) {
	const seed, caller = 0, 1
	for name, c := range map[string]struct {
		drops func(from int) bool
		most  time.Duration
	}{
		"open":           {func(int) bool { return false }, 300 * time.Millisecond},
		"nothing passes": {func(int) bool { return true }, 1500 * time.Millisecond},
		"nothing leaves": {func(from int) bool { return from == seed }, 1500 * time.Millisecond},
		"nothing enters": {func(from int) bool { return from == caller }, 1500 * time.Millisecond},
	} {
		for addr, addressing := range map[netip.Addr]func(*Config){addrOf(seed): behindRouter, to6(addrOf(seed)): dualStack} {
			t.Run(fmt.Sprint(name, ", ", addr), func(t *testing.T) {
				a := &air{rate: 50e6, delay: 30 * time.Millisecond}
				a.drops = func(from, _ int, _ netip.Addr) bool { return c.drops(from) }
				a.during(t, func(t *testing.T) {
					far := a.add(addressing)
					time.Sleep(time.Minute)
					h := a.add(addressing)
					h.SetKnown([]netip.Addr{addr})
					time.Sleep(c.most)
					for range 40 {
						if p := h.Path(addr); !p.Open() || !far.Serve(h.all()[len(h.all())-1].Addr.Addr(), 0) {
							t.Fatalf("path = %+v, want one that both ends open to links", p)
						}
						time.Sleep(time.Second)
					}
				})
			})
		}
	}
}

// Three nodes share a LAN, and one is behind a radio. Only one of the three exchanges frames with it.
func TestOneNodeOfALANServesAThinPath(t *testing.T) {
	const far = 3 // the first address of the next /30
	a, off := routedAt(64_000, 0), -1
	a.drops = func(from, to int, _ netip.Addr) bool { return from == off || to == off }
	lan := func(from int) func([]byte, netip.Addr) {
		return func(b []byte, to netip.Addr) {
			a.set(func() {
				for _, h := range a.hosts[:min(len(a.hosts), far)] {
					if h.index != from && (to.IsMulticast() || to == addrOf(h.index)) {
						h.in <- datagram{data: b, from: netip.AddrPortFrom(addrOf(from), Port), at: time.Now()}
					}
				}
			})
		}
	}
	a.during(t, func(t *testing.T) {
		nearby := func(c *Config) { c.Nearby = func(netip.Prefix) []ShortID { return []ShortID{1, 2, 3} } }
		for i := range far {
			a.add(inSubnetOf(30, lan(i)), nearby).SetKnown(addrsOf(4))
			time.Sleep(100 * time.Millisecond)
		}
		h := a.add(behindRouter)
		h.SetKnown(addrsOf(4))
		a.keepContacts()
		through := func(node int) func(*host) bool {
			return func(o *host) bool {
				return o.index == off || o == h && slices.Contains(o.members(), addrOf(node)) || o != h && (len(o.members()) == 1) == (o.index == node)
			}
		}
		time.Sleep(time.Minute)
		a.await("one gateway", 0, through(0))
		if got := h.members(); len(got) != 1 {
			t.Errorf("members = %v, want one", got)
		}
		for _, o := range a.hosts[:far] {
			if !isFast(o) || !o.Path(addrOf((o.index+1)%2)).Open() || o.Path(addrOf(far)).Open() {
				t.Errorf("node %d: %+v, want links on the LAN and none over the radio", o.index, o.Status())
			}
		}
		a.set(func() { off = 0 })
		a.await("the next gateway", time.Minute, through(1))
		time.Sleep(time.Hour)
		a.set(func() { off = -1 })
		a.await("the first again", 10*time.Minute, through(0))
	})
}

func TestChangesOfARoutedPathAreFollowed(t *testing.T) {
	a := routedAt(10e6, 0)
	a.jitter = 0
	a.during(t, func(t *testing.T) {
		a.startRouted(4)
		time.Sleep(time.Minute)
		for _, h := range a.hosts {
			for _, ip := range addrsOf(4) {
				h.Met(ip)
			}
		}
		time.Sleep(time.Minute)
		a.keepContacts()
		a.set(func() { a.rate = 64_000 })
		a.hosts[3].Carried(addrOf(0), checkBytes)
		a.await("members", time.Minute, hasMembers(3))
		a.set(func() { a.rate = 10e6 })
		a.await("links again", 5*time.Minute, func(h *host) bool {
			return !onChannel(h) && !slices.ContainsFunc(addrsOf(4), func(ip netip.Addr) bool { return h.Path(ip).Mode != Links })
		})
	})
}

func TestMembersReturnFromALongPartition(t *testing.T) {
	a := routedAt(64_000, 0.1)
	a.during(t, func(t *testing.T) {
		a.startRouted(6)
		a.keepContacts()
		a.await("members", 2*time.Minute, hasMembers(5))
		whole := a.drops
		a.set(func() {
			a.drops = func(from, to int, dst netip.Addr) bool { return whole(from, to, dst) || from/3 != to/3 }
		})
		a.await("the near half", missingFor+time.Minute, hasMembers(2))
		before := a.airtime()
		time.Sleep(20 * time.Minute)
		if used := a.airtime() - before; used > 24*time.Second {
			t.Errorf("the search took %v of 20 minutes, want at most 2 %%", used)
		}
		a.set(func() { a.drops = whole })
		t.Log(a.await("all members", 5*time.Minute, hasMembers(5)))
	})
}

func TestThinPathsAreRemembered(t *testing.T) {
	dir := t.TempDir()
	play := func(known []netip.Addr) (used time.Duration) {
		a := routedAt(64_000, 0)
		a.during(t, func(t *testing.T) {
			for i := range 4 {
				a.add(behindRouter, func(c *Config) { c.File = filepath.Join(dir, fmt.Sprint(i)) }).SetKnown(known)
			}
			a.await("members", 20*time.Second, hasMembers(3))
			used = a.airtime()
		})
		return used
	}
	if first, second := play(addrsOf(4)), play(nil); second > first*2/3 {
		t.Errorf("a restart took %v of airtime, the first start %v", second, first)
	}
}

func TestRoutedNewcomerGetsTheRoot(t *testing.T) {
	a := routedAt(64_000, 0)
	a.during(t, func(t *testing.T) {
		a.startRouted(3)
		a.keepContacts()
		time.Sleep(time.Minute)
		h := a.add(behindRouter, withOldKey)
		h.shared.root.Store(nil)
		h.SetKnown(addrsOf(1))
		a.await("root record", 20*time.Second, func(*host) bool { return len(h.Roots()) > 0 })
		if got := h.members(); !slices.Equal(got, addrsOf(1)) {
			t.Errorf("the holder of an older secret has the members %v, want only its seed", got)
		}
	})
}

func TestFewHoldersOfAnOlderSecretBecomeMembers(t *testing.T) {
	a := routedAt(64_000, 0)
	a.during(t, func(t *testing.T) {
		h := a.add(behindRouter)
		for range 6 {
			a.add(behindRouter, withOldKey).SetKnown(addrsOf(1))
		}
		time.Sleep(45 * time.Second)
		if got := h.members(); len(got) != maxOutdated {
			t.Errorf("members = %v, want %d", got, maxOutdated)
		}
		a.await("a channel or a link", 0, func(o *host) bool { return onChannel(o) || o.Path(addrOf(0)).Open() })
	})
}

func TestCallsFindTheirWayOnRoutedPaths(t *testing.T) {
	a := routedAt(256_000, 0)
	a.during(t, func(t *testing.T) {
		a.startRouted(3)
		a.keepContacts()
		time.Sleep(30 * time.Second)
		a.hosts[0].SetTopics([]uint32{7})
		a.await("routes", 10*time.Second, func(h *host) bool {
			r := h.Routes(7)
			return h.index == 0 || len(r) == 1 && h.Addr(r[0].Next) == netip.AddrPortFrom(addrOf(0), 7411)
		})
	})
}

func TestSaturatedPathIsReported(t *testing.T) {
	saturated := func(h *host) (all []netip.Addr) {
		for _, s := range h.Status() {
			all = append(all, s.Saturated...)
		}
		return all
	}
	for _, rate := range []uint64{64_000, 10e6} {
		a := routedAt(rate, 0)
		a.jitter = 0
		a.during(t, func(t *testing.T) {
			a.startRouted(2)
			a.keepContacts()
			await := func(what string, want func(*host) []netip.Addr) {
				a.await(what, 4*time.Minute, func(h *host) bool {
					h.Carried(addrOf(1-h.index), checkBytes)
					return slices.Equal(saturated(h), want(h))
				})
			}
			a.set(func() { a.delay = 300 * time.Millisecond })
			for range 300 {
				time.Sleep(time.Second)
				if got := saturated(a.hosts[0]); len(got) > 0 {
					t.Fatalf("%d bit/s: a satellite's latency counts as saturation of %v", rate, got)
				}
			}
			a.set(func() { a.delay = 2 * time.Second })
			await("saturated", func(h *host) []netip.Addr { return []netip.Addr{addrOf(1 - h.index)} })
			a.set(func() { a.delay = 20 * time.Millisecond })
			await("recovered", func(*host) []netip.Addr { return nil })
		})
	}
}

func TestSilenceHoldsOnRoutedPaths(t *testing.T) {
	a := routedAt(9600, 0)
	a.during(t, func(t *testing.T) {
		var silent atomic.Bool
		h := a.add(behindRouter, func(c *Config) { c.Silent = func(name string) bool { return name == "air" && silent.Load() } })
		for range 3 {
			a.add(behindRouter).SetKnown(addrsOf(4))
		}
		a.keepContacts()
		a.await("members", 2*time.Minute, hasMembers(3))
		time.Sleep(time.Minute)
		c := h.Channels()[0]
		for i := range byte(10) { // most of their copies still wait when the silence begins
			_ = c.Send(append([]byte{markFrame, i}, make([]byte, 600)...))
		}
		silent.Store(true)
		h.Wake()
		time.Sleep(5 * time.Second) // the radio empties its queue
		a.set(func() { a.tape = nil })
		_ = a.hosts[1].Channels()[0].Send([]byte{markFrame, 99})
		time.Sleep(5 * time.Minute)
		a.set(func() {
			if slices.ContainsFunc(a.tape, func(d datagram) bool { return d.from.Addr() == addrOf(0) }) {
				t.Error("the silent node has sent a datagram")
			}
		})
		if len(c.frames) != 1 || !h.Path(addrOf(1)).Silent {
			t.Errorf("the silent node has %d frames and the path %+v, want one frame and a silent path", len(c.frames), h.Path(addrOf(1)))
		}
	})
}

func TestRecordedPathProbesDecideNothing(t *testing.T) {
	recorded := routedAt(64_000, 0)
	recorded.during(t, func(*testing.T) {
		recorded.startRouted(3)
		recorded.await("members", time.Minute, hasMembers(2))
	})
	a := &air{rate: 100e6}
	a.during(t, func(t *testing.T) {
		h := a.add(behindRouter)
		for range 3 {
			for _, d := range recorded.tape {
				h.in <- datagram{data: d.data, from: d.from, at: time.Now()}
				time.Sleep(50 * time.Millisecond)
			}
			time.Sleep(measureHold / 2)
		}
		if p := h.Path(addrOf(1)); !p.Open() || p.Mode != Links || onChannel(h) {
			t.Errorf("after a recording: path = %+v, want links", p)
		}
	})
}

func TestPathRequestsCostBoundedAirtime(t *testing.T) {
	a := routedAt(64_000, 0)
	a.during(t, func(t *testing.T) {
		a.startRouted(2)
		a.keepContacts()
		time.Sleep(time.Minute)
		// A request that names nobody is a first one, whose answers have a back-off of their own.
		note := pathNote{statement: statement{To: 1}}
		flood := func(key []byte, sealedFor, from netip.Addr) time.Duration {
			before := a.airtime()
			for seq := range uint32(600) {
				b, _ := seal(key, sealedFor, header{Kind: kindPathRequest, Node: 9, Session: 9, Seq: seq}, encode(trainRequest{seq, maxFrame}, note.encode()))
				a.hosts[0].in <- datagram{data: wrap(b, 0), from: netip.AddrPortFrom(from, Port), at: time.Now()}
				time.Sleep(time.Second / 2)
			}
			return a.airtime() - before
		}
		if used := flood(make([]byte, 32), addrOf(9), addrOf(9)) + flood(newKey, addrOf(9), addrOf(8)); used > 5*time.Second {
			t.Errorf("outsiders and a forged source caused %v of airtime, want only the routine probes", used)
		}
		if used := flood(oldKey, addrOf(9), addrOf(9)); used < 10*time.Second || used > time.Minute {
			t.Errorf("replies took %v of five minutes, want about a tenth", used)
		}
	})
}

func TestPathNoteFormat(t *testing.T) {
	n := pathNote{statement{offerMember, thin, 3, 4, 7411}, addrsOf(1)}
	const want = "0101" + "00000003" + "0000000000000004" + "1cf3" + "01" + "c0000201"
	if got := fmt.Sprintf("%x", n.encode()); got != want || len(pathNote{}.encode()) != noteHeadSize {
		t.Errorf("note = %s, want %s", got, want)
	}
}

// FuzzReceiveRouted gives a routed station any bytes: as a datagram, as an authentic body, and that again.
func FuzzReceiveRouted(f *testing.F) {
	note := pathNote{statement{offerMember, thin, 1, 2, 7411}, addrsOf(3)}.encode()
	f.Add(uint8(kindPathRequest), uint8(0), false, encode(trainRequest{1, maxFrame}, note))
	f.Add(uint8(kindPathRequest), uint8(flagPing), true, encode(trainRequest{1, 200}, note, make([]byte, 36)))
	f.Add(uint8(kindPathAnswer), uint8(0), false, encode(trainPart{1, 0, 0}, note))
	f.Add(uint8(kindBeacon), uint8(flagAsks), true, testBeacon.encode())
	f.Add(uint8(kindRootRequest), uint8(0), true, []byte{0})
	f.Fuzz(func(t *testing.T, k, flags uint8, v6 bool, body []byte) {
		own, other := addrOf(0), addrOf(1)
		if v6 {
			own, other = to6(own), to6(other)
		}
		out, from := &sink{}, netip.AddrPortFrom(other, Port)
		c := Config{Self: 1, Keys: func() [][]byte { return [][]byte{newKey} }, Log: slog.New(slog.DiscardHandler)}
		s := newRoutedStation(Interface{Addr: netip.PrefixFrom(own, own.BitLen()), MTU: 1500, Routes: netip.Addr.IsValid}, out, false, c, &shared{})
		s.shared.root.Store(&testRoot)
		s.paths.addRemembered(other, 64_000, time.Now())
		s.step()
		s.paths.schedule.requests[1] = &pathRequest{host: s.paths.hosts[other], ping: true}
		b, _ := seal(newKey, other, header{kind(k), flags, thin, 2, 2, 1}, body)
		s.receive(body, from, time.Now())
		s.receive(wrap(b, flags), from, time.Now())
		s.step()
		sent := len(out.sent)
		s.receive(wrap(b, flags), from, time.Now())
		if len(out.sent) != sent {
			t.Error("a replay is answered")
		}
		for _, b := range out.sent {
			if len(b) > maxFrame {
				t.Errorf("a datagram of %d bytes", len(b))
			}
		}
	})
}

func TestIPv6Socket(t *testing.T) {
	lo, err := net.InterfaceByName("lo")
	if err != nil {
		t.Fatal(err)
	}
	probe, err := net.ListenPacket("udp6", "[::1]:0")
	if err != nil {
		t.Skip("this machine has no IPv6: ", err)
	}
	defer probe.Close()
	socket, err := openUDP(netip.MustParsePrefix("::1/128"), lo.Index)
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	other := probe.LocalAddr().(*net.UDPAddr).AddrPort()
	if err := errors.Join(socket.Send([]byte("reply"), other), probe.SetDeadline(time.Now().Add(time.Minute))); err != nil {
		t.Fatal(err)
	}
	_, source, err := probe.ReadFrom(make([]byte, 16))
	if err != nil || source.String() != "[::1]:7414" {
		t.Fatalf("a reply from %v (%v), want one from port 7414", source, err)
	}
	if _, err := probe.WriteTo([]byte("request"), source); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if b, from, _, err := socket.Recv(ctx); err != nil || string(b) != "request" || from != other {
		t.Errorf("got %q from %v (%v), want a request from %v", b, from, err, other)
	}
}

// A lossy radio can drop all the first requests to the only known host.
func TestTheOnlyKnownHostIsFoundAfterLostRequests(t *testing.T) {
	for _, outage := range []time.Duration{2 * time.Minute, 5 * time.Minute, 8 * time.Minute} {
		a := routedAt(64_000, 0)
		a.during(t, func(t *testing.T) {
			usual := a.drops
			a.set(func() { a.drops = func(int, int, netip.Addr) bool { return true } })
			for range 2 {
				a.add(behindRouter).SetKnown([]netip.Addr{addrOf(0)})
			}
			time.Sleep(outage) // virtual time, in which the pause between requests grows
			a.set(func() { a.drops = usual })
			a.await("members", 90*time.Second, hasMembers(1))
		})
	}
}

// On a slow channel, beacons are so rare that a contact outlasts a silence of missingFor.
func TestASilentNeighbourStaysAMember(t *testing.T) {
	now := time.Now()
	h := &farHost{addr: addrOf(1), peer: &peer{current: true}, heard: now.Add(-2 * missingFor), theirs: statement{Offer: offerMember}}
	h.verdict = thin
	p := &paths{hosts: map[netip.Addr]*farHost{h.addr: h}}
	for _, contact := range []bool{true, false} {
		p.review(map[ShortID]bool{h.node(): contact}, false, now)
		if got := h.member(now); got != contact {
			t.Errorf("with contact %t: member = %t, want %t", contact, got, contact)
		}
	}
	later := now.Add(longestContactSilence)
	p.review(map[ShortID]bool{h.node(): true}, false, later)
	if h.member(later) {
		t.Error("an address that the node has left is still a member")
	}
}
