package radio

import (
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"time"

	"outrider/mesh/identity"
)

type filter = func(from, to int, dst netip.Addr) bool

func isSubnet(dst netip.Addr) bool { return dst == addrOf(254) }

func (h *host) id() (id identity.NodeID) {
	binary.BigEndian.PutUint64(id[:], uint64(h.cfg.Self))
	return id
}

func (h *host) methods() (m method) {
	h.each(func(s *station) { m = s.methods })
	return m
}

// withUnit runs a test on four nodes that are in contact and use multicast.
func withUnit(t *testing.T, loss float64, test func(*testing.T, *air)) {
	a := radioAt(32_000, 0)
	a.during(t, func(t *testing.T) {
		for range 4 {
			a.add()
		}
		a.connect()
		for _, h := range a.hosts {
			h.each(func(s *station) { s.setHearing(true, true, time.Now()) })
			for _, o := range a.hosts {
				if o != h {
					h.Channels()[0].Heard(o.id(), addrOf(o.index))
				}
			}
		}
		a.await("multicast", time.Minute, func(h *host) bool { return h.methods() == byMulticast })
		time.Sleep(time.Minute)
		a.set(func() { a.loss = loss })
		test(t, a)
	})
}

// doubt does what the broadcast link does when a neighbour confirms nothing.
func (h *host) doubt(o *host) {
	to := []identity.NodeID{o.id()}
	h.Channels()[0].Check(to)
	h.Channels()[0].SendRedundant([]byte{markFrame, byte(h.index)}, to)
}

// reaches reports whether one of a host's methods in use passes a filter.
func (h *host) reaches(o *host, drops filter) bool {
	m := h.methods()
	return m&byMulticast != 0 && !drops(h.index, o.index, group.Addr()) || m&bySubnet != 0 && !drops(h.index, o.index, addrOf(254))
}

func noBlocks(h *host) bool { return len(h.Status()[0].Blocks) == 0 }

func TestOneOfTheVanishedNodesGetsAUnicastCopy(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.set(func() { a.drops = func(from, to int, _ netip.Addr) bool { return from == 0 || to == 0 } })
		c := a.hosts[0].Channels()[0]
		for _, o := range a.hosts[1:] {
			c.Contact(o.cfg.Self, false)
		}
		const broadcasts = 2
		if got, want := c.SendRedundant([]byte{markFrame, 0}, c.Missing()), broadcasts+3; got != want {
			t.Errorf("before a check: %d copies, want %d", got, want)
		}
		time.Sleep(time.Minute)
		if got, want := c.SendRedundant([]byte{markFrame, 0}, c.Missing()), broadcasts+1; got != want {
			t.Errorf("after a check without answers: %d copies, want %d", got, want)
		}
	})
}

func TestUnicastCopiesFollowTheRateOfTheBroadcastLink(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		c := a.hosts[0].Channels()[0]
		var others []identity.NodeID
		for _, o := range a.hosts[1:] {
			others = append(others, o.id())
		}
		const broadcasts = 2
		for name, rates := range map[string]struct {
			probeBps, linkBps uint64
			copies            int
		}{
			"the rates agree":                {4800, 4800, 2},
			"probes show too little":         {4800, 32_000, len(others)},
			"the link's rate is out of date": {1200, 1_000_000, 2},
		} {
			c.station.mu.Lock()
			c.station.survey.rate = rates.probeBps
			c.station.observed = Observation{RateBps: rates.linkBps}
			c.station.mu.Unlock()
			frame := append([]byte{markFrame}, make([]byte, 280)...)
			if got := c.SendRedundant(frame, others) - broadcasts; got != rates.copies {
				t.Errorf("%s: %d unicast copies, want %d", name, got, rates.copies)
			}
		}
	})
}

func TestChecksFindTheMethodThatWorks(t *testing.T) {
	for name, c := range map[string]struct {
		drops filter
		want  Block // of node 0 about node 3
	}{
		"one hears no multicast": {func(_, to int, dst netip.Addr) bool { return to == 3 && dst.IsMulticast() }, Block{addrOf(3), true, false, true, false}},
		"one sends no multicast": {func(from, _ int, dst netip.Addr) bool { return from == 3 && dst.IsMulticast() }, Block{addrOf(3), true, false, false, true}},
		"no multicast at all":    {func(_, _ int, dst netip.Addr) bool { return dst.IsMulticast() }, Block{addrOf(3), true, false, true, true}},
	} {
		t.Run(name, func(t *testing.T) {
			withUnit(t, 0, func(t *testing.T, a *air) {
				a.set(func() { a.drops = c.drops })
				a.hosts[0].doubt(a.hosts[3])
				a.await("a method for all", 25*time.Second, func(h *host) bool {
					return !slices.ContainsFunc(a.hosts, func(o *host) bool { return o != h && !h.reaches(o, c.drops) })
				})
				time.Sleep(time.Hour)
				if got := a.hosts[0].Status()[0].Blocks; !slices.Equal(got, []Block{c.want}) {
					t.Errorf("blocks after an hour = %+v, want %+v", got, c.want)
				}
				a.set(func() { a.drops = nil })
				a.await("multicast again", 3*time.Minute, func(h *host) bool { return h.methods() == byMulticast && noBlocks(h) })
			})
		})
	}
}

func TestSubnetBroadcastStopsAfterMulticastHasReturned(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.set(func() { a.drops = func(_, _ int, dst netip.Addr) bool { return dst.IsMulticast() } })
		a.hosts[0].doubt(a.hosts[3])
		time.Sleep(10 * time.Minute)
		a.await("subnet broadcast", 0, func(h *host) bool { return h.methods() == bySubnet })
		a.set(func() { a.drops = func(_, _ int, dst netip.Addr) bool { return isSubnet(dst) } })
		a.hosts[0].doubt(a.hosts[3])
		a.await("multicast", 25*time.Second, func(h *host) bool { return h.methods()&byMulticast != 0 })
	})
}

// The ping of a recheck tries only the failed methods, and does not ask for the other direction.
func TestARecheckInProgressDoesNotReplaceACheck(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		h, far := a.hosts[0], a.hosts[3]
		a.set(func() {
			a.drops = func(from, to int, dst netip.Addr) bool { return from == 0 && to == 3 && dst.IsMulticast() }
		})
		h.doubt(far)
		time.Sleep(10 * time.Minute)
		h.awaitRoute(far, 3*time.Minute, "the end of a round", func(r *route) bool { return r.check.asked == 0 })
		a.set(func() {
			a.drops = func(from, to int, dst netip.Addr) bool {
				return from == 0 && to == 3 && isSubnet(dst) || from == 3 && to == 0 && dst.IsMulticast()
			}
		})
		h.awaitRoute(far, 3*time.Minute, "a recheck", func(r *route) bool { return r.check.asked != 0 })
		h.doubt(far)
		h.awaitBlocked(far, bySubnet, 25*time.Second)
		far.awaitBlocked(h, byMulticast, 25*time.Second)
	})
}

func TestNodesWithDifferentFaultsGetBothMethods(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.set(func() {
			a.drops = func(_, to int, dst netip.Addr) bool { return to == 3 && dst.IsMulticast() || to == 2 && isSubnet(dst) }
		})
		h := a.hosts[0]
		h.doubt(a.hosts[2])
		h.doubt(a.hosts[3])
		time.Sleep(20 * time.Second)
		if got := h.methods(); got != byBroadcast {
			t.Fatalf("methods = %03b, want both", got)
		}
		in := a.hosts[1].Channels()[0].frames
		before := len(in)
		_ = h.Channels()[0].Send([]byte{markFrame, 99})
		time.Sleep(2 * time.Second)
		if got := len(in) - before; got != 1 {
			t.Errorf("a node that hears both methods got %d frames, want 1", got)
		}
	})
}

func TestANodeThatOnlyUnicastReachesGetsLinks(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.set(func() { a.drops = func(_, to int, dst netip.Addr) bool { return to == 3 && dst != addrOf(3) } })
		h, deaf := a.hosts[0], a.hosts[3]
		h.doubt(deaf)
		time.Sleep(time.Second)
		if got := len(deaf.Channels()[0].frames); got != 1 {
			t.Errorf("%d frames came by unicast, want 1", got)
		}
		time.Sleep(15 * time.Second)
		deaf.Channels()[0].Contact(2, false)
		deaf.Channels()[0].Contact(3, false)
		time.Sleep(time.Second)
		if got := deaf.Status()[0].Mode; got != Sparse {
			t.Errorf("mode of the deaf node = %v, want sparse", got)
		}
		if p := h.Path(addrOf(3)); p.Neighbour || !h.Serve(addrOf(3), deaf.cfg.Self) {
			t.Errorf("path = %+v, want that its link is served", p)
		}
	})
}

func TestTheEndOfAContactCausesACheck(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.set(func() { a.drops = func(_, to int, dst netip.Addr) bool { return to == 3 && dst.IsMulticast() } })
		a.hosts[3].Channels()[0].Contact(1, false)
		a.await("subnet broadcast", 20*time.Second, func(h *host) bool { return h.methods() == bySubnet })
	})
}

func TestChecksOfANodeThatIsOffBackOffAndExpire(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.set(func() { a.drops = func(_, to int, dst netip.Addr) bool { return to == 3 && dst.IsMulticast() } })
		h, off := a.hosts[0], a.hosts[3]
		h.doubt(off)
		time.Sleep(time.Minute)
		a.set(func() { a.drops = func(from, to int, _ netip.Addr) bool { return from == 3 || to == 3 } })
		for _, o := range a.hosts[:3] {
			o.Channels()[0].Contact(off.cfg.Self, false)
		}
		var pings uint32
		for i := range 600 {
			h.doubt(off)
			if time.Sleep(time.Second); i == 0 || i == 599 {
				h.each(func(s *station) { pings = s.seq - pings })
			}
		}
		// At most 8 checks of 9 pings and 10 rechecks, beside 10 trains with their request and beacon.
		if most := uint32(8*9 + 10 + 10*6); pings > most {
			t.Errorf("%d probes in ten minutes, want at most %d", pings, most)
		}
		if got := h.methods(); got != byMulticast || !noBlocks(h) || len(h.Channels()[0].Missing()) > 0 {
			t.Errorf("methods = %03b, status %+v; want multicast, and the node forgotten", got, h.Status())
		}
	})
}

func TestLossLeavesNoLastingBlock(t *testing.T) {
	withUnit(t, .3, func(t *testing.T, a *air) {
		for range 20 {
			a.hosts[0].doubt(a.hosts[3])
			time.Sleep(30 * time.Second)
		}
		a.await("no blocks", 10*time.Minute, noBlocks)
	})
}

func TestSilenceStopsChecksAndCopies(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		h := a.hosts[0]
		h.each(func(s *station) { s.cfg.Silent = func(string) bool { return true } })
		time.Sleep(time.Second)
		a.set(func() { a.tape = nil })
		h.doubt(a.hosts[3])
		h.Channels()[0].Contact(2, false)
		a.hosts[2].doubt(h)
		time.Sleep(time.Minute)
		a.set(func() {
			if slices.ContainsFunc(a.tape, func(d datagram) bool { return d.from.Addr() == addrOf(0) }) {
				t.Error("a silent node has sent a datagram")
			}
		})
	})
}

func TestASilentNodeDoesNotProbeAHostThatItMeets(t *testing.T) {
	for silent, want := range map[bool]bool{false: true, true: false} {
		withUnit(t, 0, func(t *testing.T, a *air) {
			h := a.hosts[0]
			h.each(func(s *station) {
				s.met, s.survey.tried = time.Time{}, time.Time{} // it has heard nobody
				s.cfg.Silent = func(string) bool { return silent }
			})
			time.Sleep(time.Second)
			a.set(func() { a.tape = nil })
			h.Met(addrOf(1))
			time.Sleep(time.Second)
			a.set(func() {
				if got := slices.ContainsFunc(a.tape, func(d datagram) bool { return d.from.Addr() == addrOf(0) }); got != want {
					t.Errorf("silent = %v: it sends = %v, want %v", silent, got, want)
				}
			})
		})
	}
}

func TestAnInterruptedCheckContinues(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		onlyUnicast := func(_, to int, dst netip.Addr) bool { return to == 3 && dst != addrOf(3) }
		h, deaf := a.hosts[0], a.hosts[3]
		a.set(func() { a.drops = onlyUnicast })
		h.doubt(deaf)
		h.awaitRoute(deaf, time.Minute, "a first miss", (*route).undecided)
		a.set(func() { a.drops = func(from, to int, _ netip.Addr) bool { return from == 3 || to == 3 } })
		h.awaitRoute(deaf, time.Minute, "the end of the check", func(r *route) bool { return !r.check.running })
		a.set(func() { a.drops = onlyUnicast })
		h.awaitRoute(deaf, time.Minute, "both methods blocked", func(r *route) bool { return r.blocked() == byBroadcast })
	})
}

// awaitRoute waits for a state of a host's route to another. It looks more often than a ping is answered.
func (h *host) awaitRoute(o *host, limit time.Duration, what string, holds func(*route) bool) {
	h.air.t.Helper()
	for began := time.Now(); time.Since(began) <= limit; time.Sleep(20 * time.Millisecond) {
		var done bool
		h.each(func(s *station) { done = holds(s.routes[o.cfg.Self]) })
		if done {
			return
		}
	}
	h.air.t.Fatalf("got the blocks %+v after %v, want %s", h.Status()[0].Blocks, limit, what)
}

// awaitBlocked waits until a host's own check has ended with a result for another host.
func (h *host) awaitBlocked(o *host, want method, limit time.Duration) {
	h.air.t.Helper()
	h.air.await("the end of the check", limit, func(*host) (done bool) {
		h.each(func(s *station) {
			r := s.routes[o.cfg.Self]
			done = !r.check.running && r.check.givenUp.IsZero() && !r.undecided() && r.blocked() == want
		})
		return done
	})
}

func TestLateAnswersResumeACheck(t *testing.T) {
	faults := map[method]filter{
		0:           nil,
		byMulticast: func(_, to int, dst netip.Addr) bool { return to == 3 && dst.IsMulticast() },
		byBroadcast: func(_, to int, dst netip.Addr) bool { return to == 3 && dst != addrOf(3) },
	}
	// Each of these runs after the check has been planned.
	conditions := map[string]func(h, far *host){
		"idle": func(_, _ *host) {},
		"backlog": func(h, _ *host) {
			h.air.observe(Observation{RateBps: 32_000, QueueDelay: 2 * backlogDelay, LoadPercent: 100})
		},
		"no neighbours": func(h, _ *host) {
			for _, o := range h.air.hosts[1:] {
				h.Channels()[0].Contact(o.cfg.Self, false)
			}
		},
		"more urgent messages": func(h, far *host) {
			for range 20 {
				time.Sleep(time.Second)
				h.doubt(far)
			}
		},
	}
	for want, drops := range faults {
		for name, condition := range conditions {
			for _, roundTrip := range []time.Duration{6 * time.Second, 10 * time.Second, 20 * time.Second} {
				t.Run(fmt.Sprintf("blocked %02b, %s, %v", want, name, roundTrip), func(t *testing.T) {
					withUnit(t, 0, func(t *testing.T, a *air) {
						a.set(func() { a.drops, a.delay = drops, roundTrip/2 })
						h, far := a.hosts[0], a.hosts[3]
						h.doubt(far)
						condition(h, far)
						h.awaitBlocked(far, want, 10*backlogPause)
						time.Sleep(pingLife) // the remaining answers must not start it again
						h.awaitBlocked(far, want, 0)
					})
				})
			}
		}
	}
}

func TestALateAnswerDoesNotConfirmALaterResult(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		noMulticast := func(_, to int, dst netip.Addr) bool { return to == 3 && dst.IsMulticast() }
		a.set(func() { a.drops, a.delay = noMulticast, 3*time.Second })
		a.observe(Observation{RateBps: 32_000, QueueDelay: 2 * backlogDelay, LoadPercent: 100})
		h, far := a.hosts[0], a.hosts[3]
		h.doubt(far)
		a.await("the verdict", 10*backlogPause, func(*host) bool { return !noBlocks(h) })
		a.set(func() { a.drops = func(_, to int, _ netip.Addr) bool { return to == 3 } })
		time.Sleep(backlogPause + pingLife/2) // the first round that states the result is lost
		a.set(func() { a.drops = noMulticast })
		a.await("the far node's report", backlogPause, func(*host) bool { return !noBlocks(far) })
	})
}

func TestARecheckStatesAResultThatWasLost(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		noMulticast := func(_, to int, dst netip.Addr) bool { return to == 3 && dst.IsMulticast() }
		h, far := a.hosts[0], a.hosts[3]
		a.set(func() { a.drops = noMulticast })
		h.doubt(far)
		a.await("three misses", time.Minute, func(*host) (last bool) {
			h.each(func(s *station) {
				r := s.routes[far.cfg.Self]
				last = r.missed(blockedMisses-1) != 0 && r.check.answered != 0
			})
			return last
		})
		a.set(func() { a.drops = func(_, to int, _ netip.Addr) bool { return to == 3 } })
		time.Sleep(10 * time.Second) // the rounds that state the result are lost
		if noBlocks(h) || !noBlocks(far) {
			t.Fatalf("blocks = %+v and %+v, want a result that only the first node knows", h.Status()[0].Blocks, far.Status()[0].Blocks)
		}
		a.set(func() { a.drops = noMulticast })
		a.await("the far node's report", 30*time.Second, func(*host) bool { return !noBlocks(far) })
	})
}

// A node that has heard no broadcast for a while has measured too low a rate.
func TestChecksFollowTheRateOfTheBroadcastLink(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.set(func() { a.drops = func(_, to int, dst netip.Addr) bool { return dst != addrOf(to) } })
		h := a.hosts[0]
		var latestStart time.Duration
		h.each(func(s *station) {
			s.survey.rate = 32_000 / fasterFactor
			s.observed = Observation{RateBps: 32_000}
			for range 100 {
				latestStart = max(latestStart, time.Until(s.checkStart(time.Now())))
			}
		})
		if latestStart > 5*time.Second {
			t.Errorf("a check begins after %v, want at most 5 s", latestStart)
		}
		h.Channels()[0].Check([]identity.NodeID{a.hosts[1].id(), a.hosts[2].id(), a.hosts[3].id()})
		h.awaitBlocked(a.hosts[3], byBroadcast, 20*time.Second)
	})
}

// observe gives all hosts the same measurements of the broadcast link.
func (a *air) observe(o Observation) {
	for _, h := range a.hosts {
		h.Channels()[0].Observed(o)
	}
}

// doubtAll has every host doubt all others, as after an urgent message that waited in a queue.
func (a *air) doubtAll() {
	for _, h := range a.hosts {
		for _, o := range a.hosts {
			if o != h {
				h.Channels()[0].Check([]identity.NodeID{o.id()})
			}
		}
	}
}

// roundsBegun counts the hosts that have sent a ping lately.
func (a *air) roundsBegun() (hosts int) {
	for _, h := range a.hosts {
		h.each(func(s *station) { hosts += min(len(s.rounds.pings), 1) })
	}
	return hosts
}

func TestChecksWaitForABacklogButNotForEver(t *testing.T) {
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.observe(Observation{RateBps: 32_000, QueueDelay: 3 * time.Second, LoadPercent: 90})
		a.doubtAll()
		time.Sleep(backlogPause / 2)
		if got := a.roundsBegun(); got != 0 {
			t.Errorf("%d hosts have pinged into a backlog, want none", got)
		}
		time.Sleep(backlogPause/2 + 5*time.Second)
		if a.roundsBegun() == 0 {
			t.Errorf("no host has pinged after %v of backlog, want a round", backlogPause)
		}
	})
}

func TestTheChecksOfAllNodesShareOneBudget(t *testing.T) {
	const keying, length = 300 * time.Millisecond, 10 * time.Minute
	withUnit(t, 0, func(t *testing.T, a *air) {
		a.observe(Observation{RateBps: 16_000, Keying: keying})
		sent := func() (datagrams time.Duration) {
			for _, h := range a.hosts {
				h.each(func(s *station) { datagrams += time.Duration(s.seq) })
			}
			return datagrams
		}
		before := sent()
		for range length / (5 * time.Second) {
			a.doubtAll()
			time.Sleep(5 * time.Second)
		}
		// A tenth, the burst, and a last round of each node. A tenth for each would be twice as much.
		if got, most := (sent()-before)*keying, length/5; got > most || got < length/20 {
			t.Errorf("probes took %v of %v, want about a tenth, and at most %v", got, length, most)
		}
	})
}

func TestSlowKeyingIsNoReasonToMeasureAgain(t *testing.T) {
	for keying, want := range map[time.Duration]bool{0: true, 40 * time.Millisecond: false} {
		withUnit(t, 0, func(t *testing.T, a *air) {
			h, got := a.hosts[0], false
			h.each(func(s *station) {
				s.concluded(thin, time.Now().Add(-time.Hour))
				s.survey.next = time.Now().Add(time.Hour)
			})
			h.Channels()[0].Observed(Observation{RateBps: 200_000, Keying: keying})
			h.each(func(s *station) { got = time.Until(s.survey.next) < time.Minute })
			if got != want {
				t.Errorf("with keying of %v: measurement planned = %v, want %v", keying, got, want)
			}
		})
	}
}
