package reach

import (
	"context"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/internal/transport/radio"
)

const dialTimeout = 5 * time.Second

// timeOut is a dial that nobody answers.
func timeOut(ctx context.Context, _ identity.NodeID) error {
	select {
	case <-time.After(dialTimeout):
	case <-ctx.Done():
	}
	return errNobody
}

// awaitDial returns when the next dial to a node has begun.
func (r *world) awaitDial(id identity.NodeID) {
	for before := len(r.dialled(id)); len(r.dialled(id)) == before; {
		time.Sleep(lookSoon)
	}
}

// dialsWithin returns the number of dials to a node from the start of do until a period after it.
func (r *world) dialsWithin(period time.Duration, id identity.NodeID, do func()) int {
	before := len(r.dialled(id))
	do()
	time.Sleep(period)
	return len(r.dialled(id)) - before
}

// hearByGossip makes gossip report the time of the last call of the result as that of all neighbours' last packet.
func (r *world) hearByGossip() (hear func()) {
	var mu sync.Mutex
	var last time.Time
	r.dialer.members = func() []gossip.Neighbour {
		all := r.members()
		mu.Lock()
		defer mu.Unlock()
		for i := range all {
			all[i].LastHeard = last
		}
		return all
	}
	return func() {
		mu.Lock()
		defer mu.Unlock()
		last = time.Now()
	}
}

func TestAnAnnouncementEndsTheBackoff(t *testing.T) {
	for name, sinceDial := range map[string]time.Duration{"during a dial": dialTimeout / 2, "between dials": 2 * dialTimeout} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(time.Second, node(1))
				w.answer = timeOut
				w.during(t, func() {
					time.Sleep(10 * time.Minute)
					w.awaitDial(node(1))
					time.Sleep(sinceDial)
					if n := w.dialsWithin(2*lookSoon, node(1), func() { w.dialer.greet(node(1)) }); n != 1 {
						t.Errorf("got %d dials right after the announcement, want 1", n)
					}
				})
			})
		})
	}
}

func TestAGossipPacketEndsTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, node(1))
		hear := w.hearByGossip()
		w.during(t, func() {
			time.Sleep(10 * time.Minute)
			w.awaitDial(node(1))
			time.Sleep(time.Second)
			if n := w.dialsWithin(2*lookPause, node(1), hear); n != 1 {
				t.Errorf("got %d dials after the packet, want 1", n)
			}
		})
	})
}

// Gossip cannot recognise a recording that is older than its replay window.
func TestReplayedGossipCausesFewDials(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, node(1))
		hear := w.hearByGossip()
		replay := func() {
			for range 3600 {
				hear()
				time.Sleep(time.Second)
			}
		}
		w.during(t, func() {
			time.Sleep(10 * time.Minute)
			// In a minute: one early dial, and two after the shortest back-off of 30 s.
			if n, most := w.dialsWithin(0, node(1), replay), earlyDials+3*60; n > most {
				t.Errorf("got %d dials in an hour, want at most %d", n, most)
			}
		})
	})
}

func TestANodeThatIsHeardIsDialledWhoeverTheOverlayChooses(t *testing.T) {
	for class, want := range map[cla.Class]int{cla.LAN: 1, cla.Radio: 0} {
		synctest.Test(t, func(t *testing.T) {
			var all []identity.NodeID
			for i := range 100 {
				all = append(all, madeUpNode(i))
			}
			w := newWorld(time.Hour, all...)
			w.dialer.class = class
			w.answer = func(context.Context, identity.NodeID) error { return nil }
			w.during(t, func() {
				time.Sleep(time.Minute)
				others := slices.DeleteFunc(slices.Clone(all), func(id identity.NodeID) bool { return len(w.dialled(id)) > 0 })
				for _, id := range others {
					w.dialer.greet(id)
				}
				time.Sleep(2 * lookSoon)
				dialled := slices.DeleteFunc(others, func(id identity.NodeID) bool { return len(w.dialled(id)) == 0 })
				if len(dialled) != want {
					t.Errorf("%v: dialled %d of the nodes that were heard together, want %d", class, len(dialled), want)
				}
			})
		})
	}
}

func TestANodeBehindAFirewallIsDialledSeldomAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, node(1))
		w.answer = timeOut
		announce := func(minutes int) {
			for range 60 * minutes {
				w.dialer.greet(node(1))
				time.Sleep(time.Second)
			}
		}
		w.during(t, func() {
			announce(10)
			// In a minute: one early dial, and two after the shortest back-off of 30 s.
			if n := w.dialsWithin(0, node(1), func() { announce(60) }); n > 3*60 {
				t.Errorf("got %d dials in an hour, want at most 180", n)
			}
			if got := w.dialer.failingInRange(); !slices.Equal(got, []identity.NodeID{node(1)}) {
				t.Errorf("failing in range = %v, want the node", got)
			}
		})
	})
}

// In a column, gossip lists nodes that only others hear.
func TestANodeOutOfRangeIsNotReported(t *testing.T) {
	for name, c := range map[string]struct {
		packets int           // one a minute
		since   time.Duration // the last of them
		want    int
	}{
		"never heard": {0, 0, 0},
		"one packet":  {1, 2 * time.Minute, 0},
		"has left":    {10, patchyAfter, 0},
		"a firewall":  {10, time.Minute, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(time.Second, node(1))
				w.answer = timeOut
				hear := w.hearByGossip()
				w.during(t, func() {
					time.Sleep(10 * time.Minute)
					for range c.packets {
						time.Sleep(time.Minute)
						hear()
					}
					time.Sleep(c.since)
					if got := w.dialer.failing(); len(got) != 1 {
						t.Fatalf("unreachable = %v, want the node", got)
					}
					if got := w.dialer.failingInRange(); len(got) != c.want {
						t.Errorf("%d nodes are reported, want %d", len(got), c.want)
					}
				})
			})
		})
	}
}

func TestAMemberWhoseDialFailsIsCalled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(time.Second, node(1))
		near := w.dialer.near
		near.dialer.Store(w.dialer)
		near.Follow(&members{all: w.members()})
		if !near.inContact(node(1)) {
			t.Error("a member is not in contact before any dial")
		}
		w.during(t, func() { w.awaitDial(node(1)) })
		if contact, lost := near.inContact(node(1)), near.lost(); contact || !slices.Equal(lost, []identity.NodeID{node(1)}) {
			t.Errorf("in contact = %v and lost = %v, want false and the node", contact, lost)
		}
	})
}

func TestBlindDialsMakeRoomForANodeThatIsHeard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		absent, heard := node(1), node(2)
		w := newWorld(time.Second, absent)
		var running atomic.Int32
		w.answer = func(ctx context.Context, peer identity.NodeID) error {
			running.Add(1)
			defer running.Add(-1)
			return timeOut(ctx, peer)
		}
		w.during(t, func() {
			time.Sleep(10 * time.Minute)
			w.awaitDial(absent)
			w.dialer.greet(heard)
			synctest.Wait()
			if n := running.Load(); n != 0 {
				t.Errorf("%d dials to the absent node go on, want 0", n)
			}
		})
	})
}

func TestHearingANodeDoesNotMakeItReliable(t *testing.T) {
	for name, sinceDial := range map[string]time.Duration{"during a dial": dialTimeout / 2, "between dials": 2 * dialTimeout} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(time.Second, node(1))
				w.answer = timeOut
				w.during(t, func() {
					time.Sleep(10 * time.Minute)
					w.awaitDial(node(1))
					time.Sleep(sinceDial)
					w.dialer.greet(node(1))
					time.Sleep(2 * lookSoon)
					w.dialer.mu.Lock()
					defer w.dialer.mu.Unlock()
					if !w.dialer.isUnreliable(node(1)) {
						t.Error("the overlay relies on a node whose dials all failed, want it in doubt")
					}
				})
			})
		})
	}
}

func TestADialThatMakesRoomIsNoFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		absent, heard := node(1), node(2)
		w := newWorld(time.Second, absent)
		w.answer = timeOut
		failures := func() int {
			w.dialer.mu.Lock()
			defer w.dialer.mu.Unlock()
			return w.dialer.peers[absent].fails
		}
		w.during(t, func() {
			time.Sleep(10 * time.Minute)
			w.awaitDial(absent)
			before := failures()
			if n := w.dialsWithin(newcomerTime/2, absent, func() { w.dialer.greet(heard) }); n != 0 {
				t.Errorf("got %d dials in the newcomer's time, want 0", n)
			}
			if got := failures(); got != before {
				t.Errorf("failures = %d, want %d as before", got, before)
			}
			if n := w.dialsWithin(2*newcomerTime, absent, func() {}); n != 1 {
				t.Errorf("got %d dials after the newcomer's time, want 1", n)
			}
		})
	})
}

// An emptyChannel is a radio.Socket on which nobody is heard.
type emptyChannel struct{}

func (emptyChannel) Send([]byte, netip.AddrPort) error { return nil }
func (emptyChannel) Close() error                      { return nil }

func (emptyChannel) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	<-ctx.Done()
	return nil, netip.AddrPort{}, time.Time{}, ctx.Err()
}

// sparseRadio runs one interface, radio0 in 198.51.100.0/24, that is remembered as thin.
func sparseRadio(t *testing.T) *radio.Radios {
	file := filepath.Join(t.TempDir(), "interfaces")
	if err := os.WriteFile(file, []byte(`{"radio0 198.51.100.0/24": {"rate_bps": 9600}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	iface := radio.Interface{
		Name: "radio0", Addr: netip.MustParsePrefix("198.51.100.1/24"), MTU: 1500,
		Open: func() (radio.Socket, error) { return emptyChannel{}, nil },
	}
	radios := radio.Open(radio.Config{
		Self: 1, MeshPort: 7411, File: file, Log: slog.New(slog.DiscardHandler),
		Interfaces: func() []radio.Interface { return []radio.Interface{iface} },
		Keys:       func() [][]byte { return [][]byte{make([]byte, 32)} },
	})
	go func() { _ = radios.Run(t.Context()) }()
	return radios
}

func TestASparseRadioDelaysOnlyItsOwnContacts(t *testing.T) {
	for addr, want := range map[string]int{"192.0.2.9:7411": 1, "198.51.100.9:7411": 0, "[fe80::9%radio0]:7411": 0} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(time.Second, node(1))
			w.answer = timeOut
			near := w.dialer.near
			near.radios = sparseRadio(t)
			w.during(t, func() {
				time.Sleep(10 * time.Minute)
				if !near.sparse() {
					t.Errorf("interfaces = %+v, want a sparse one", near.radios.Status())
				}
				w.awaitDial(node(1))
				near.Found(node(1), netip.MustParseAddrPort(addr))
				if got := w.dialsWithin(2*lookSoon, node(1), func() { w.dialer.greet(node(1)) }); got != want {
					t.Errorf("heard at %s during a dial: got %d new dials, want %d", addr, got, want)
				}
			})
		})
	}
}
