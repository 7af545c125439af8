// Package announce implements LAN discovery: nodes of one network find each other
// through periodic encrypted multicast announcements.
//
// Guarantees. Outsiders learn nothing: an announcement is 108 random bytes to them, never
// twice the same, and says neither node nor network. Nodes that have only an older secret
// of the network are understood and answered. A replay gets no reaction: a node accepts
// only announcements that echo a number it sent in the last minutes, and its timing does
// not depend on what it receives. What is found is a hint: whoever has a secret of the
// network, also an old one, can announce anything, and only a certificate makes a neighbour
// (mesh/cla/p2p).
//
// # Format
//
// UDP to port 7410 of 224.0.0.254 or ff05::114, one hop far:
//
//	nonce      12 random bytes; the first 8 are the announcement's number
//	sealed     AES-256-GCM with the gossip key of a network secret, additional
//	           data "outrider/v1/announcement\x00", of 80 bytes:
//	             version    1; later ones keep what follows
//	             NodeID     32 bytes
//	             mesh port  2 bytes, big endian, TCP and UDP
//	             gossip port  2 bytes
//	             numbers    4 × 8 bytes, of announcements heard lately that were
//	                        encrypted with the same key; zero for none
//	             reserved   11 bytes, zero, not read
//	tag        16 bytes
//
// The address is that which the packet comes from. A node encrypts with its newest key, and
// every second time with an older one while a peer still uses that key.
//
// # Rationale
//
//   - Nobody answers: a reply would tell a replaying attacker that a node of the network is
//     here, and clocks are too wrong to tell old packets by their time. Cost: two nodes
//     find each other a second or two later.
//   - Multicast, since broadcast would reach the gossip sockets of earlier versions. Port
//     7410, since firewalls that let gossip in let this in.
//   - Ten neighbours put as much on the LAN as two, 54 kB an hour. With more, each sends
//     4.5 kB an hour: its neighbours may be on other LANs, and a newcomer to this one must
//     be found quickly.
//   - Any holder of an old secret, including a revoked node, sees who is on its LAN. How
//     often a node speaks tells whether it is alone.
package announce

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"outrider/mesh/crowd"
	"outrider/mesh/egress"
	"outrider/mesh/here"
	"outrider/mesh/identity"
)

// Port is where announcements are heard, whatever port gossip has.
const Port = 7410

// wireTime is how often the interfaces are looked at.
const wireTime = 5 * time.Second

// What is opened at all. A packet costs some microseconds for each key.
var limits = crowd.Limits{
	Stranger: crowd.Rate{Burst: 32, Every: 100 * time.Millisecond},
	All:      crowd.Rate{Burst: 256, Every: 4 * time.Millisecond},
}

// A Config says what an Announcer needs. The functions may be called at any
// time from Run's goroutines.
type Config struct {
	Self       identity.NodeID
	MeshPort   uint16
	GossipPort uint16
	// Pace is the time between two announcements on a wire, of all neighbours
	// together: with more of them each speaks less often.
	Pace time.Duration
	// On says which addresses of this machine are announced, each on its wire.
	On func(here.Addr) bool
	// Quiet, where set, names the interfaces on which nothing is sent for now.
	Quiet func(iface string) bool
	// Keys returns the gossip keys of all network secrets, newest first. There is one at least.
	Keys func() [][]byte
	// Known reports whether a node is in contact already, Around how many are.
	Known  func(identity.NodeID) bool
	Around func() int
	// Found is told of nodes that are on a wire now and not known. It must not
	// wait.
	Found func(Found)
	// Clone, where set, is called when another machine on a wire is this node too.
	Clone func()
	Log   *slog.Logger
}

// Found is a node that is on a wire of ours now.
type Found struct {
	Node   identity.NodeID
	Mesh   netip.AddrPort // where it listens for links
	Gossip netip.AddrPort // where its gossip socket is
}

// An Announcer speaks and hears.
type Announcer struct {
	c     Config
	wires []*wire
	crowd *crowd.Crowd

	mu    sync.Mutex
	talk  *talker
	quiet map[string]bool // by interface, as last asked
}

// Open opens the sockets; nothing is said or heard before Run. It must come
// before gossip's socket on the same port is opened.
func Open(c Config) (*Announcer, error) {
	if c.Self.IsZero() || c.MeshPort == 0 || c.Pace <= 0 || c.Log == nil {
		return nil, errors.New("announce: open: self, mesh port, pace and log are needed")
	}
	a := &Announcer{c: c, crowd: crowd.New("announcements", limits, c.Log), talk: newTalker(c)}
	var errs []error
	for _, open := range []func() (*wire, error){wire4, wire6} {
		w, err := open()
		if err != nil { // a kernel without IPv6, say
			errs = append(errs, err)
			continue
		}
		a.wires = append(a.wires, w)
	}
	if len(a.wires) == 0 {
		return nil, fmt.Errorf("announce: open: %w", errors.Join(errs...))
	}
	return a, nil
}

// Run announces this node and listens until ctx ends. It closes the sockets.
func (a *Announcer) Run(ctx context.Context) error {
	var hearing sync.WaitGroup
	defer hearing.Wait()
	for _, w := range a.wires {
		defer w.close()
		hearing.Go(func() { a.hear(ctx, w) })
	}
	turn := time.NewTimer(0)
	defer turn.Stop()
	var looked time.Time
	for {
		select {
		case <-turn.C:
		case <-ctx.Done():
			return nil
		}
		now := time.Now()
		if now.Sub(looked) >= wireTime {
			looked = now
			a.look(now)
		}
		turn.Reset(min(lookTime, a.speak(now)))
	}
}

// look follows the interfaces, and begins anew when there is another address.
func (a *Announcer) look(now time.Time) {
	addrs, fresh := here.Addrs(), false
	for _, w := range a.wires {
		fresh = w.follow(addrs, a.c.On) || fresh
	}
	if fresh {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.talk.begin(now)
	}
}

// speak announces this node on every wire if it is time to, and returns how long
// it is until the next time. No two packets are alike, so that nobody can tell
// that two wires have one node in common.
func (a *Announcer) speak(now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.followQuiet(now)
	if !a.talk.due(now) {
		return a.talk.next.Sub(now)
	}
	key := a.talk.key(now)
	for _, w := range a.wires {
		for _, on := range w.on {
			if a.quiet[on.Iface] {
				continue
			}
			packet, err := a.talk.say(now, key)
			if err == nil {
				err = w.send(packet, on.Index)
			}
			if err != nil {
				a.c.Log.Debug("not announced", "err", err)
			}
		}
	}
	return a.talk.next.Sub(now)
}

// followQuiet begins anew when an interface is no longer quiet. a.mu is held.
func (a *Announcer) followQuiet(now time.Time) {
	was := a.quiet
	a.quiet = map[string]bool{}
	for _, w := range a.wires {
		for _, on := range w.on {
			a.quiet[on.Iface] = !egress.Open(on.Index) || a.c.Quiet != nil && a.c.Quiet(on.Iface)
			if was[on.Iface] && !a.quiet[on.Iface] {
				a.talk.begin(now)
			}
		}
	}
}

// hear listens until the socket is closed.
func (a *Announcer) hear(ctx context.Context, w *wire) {
	stop := context.AfterFunc(ctx, w.close)
	defer stop()
	b := make([]byte, packetSize+1)
	for {
		n, from, err := w.conn.ReadFromUDPAddrPort(b)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			select {
			case <-time.After(time.Second):
			case <-ctx.Done():
			}
			continue
		}
		from = netip.AddrPortFrom(from.Addr().Unmap(), from.Port())
		if n != packetSize || !a.crowd.Admit(from.Addr()) {
			continue
		}
		a.mu.Lock()
		s, ok := a.talk.hear(time.Now(), b[:n])
		a.mu.Unlock()
		if ok && s.node == a.c.Self && a.c.Clone != nil {
			a.c.Clone()
		}
		if ok && s.node != a.c.Self && !a.c.Known(s.node) {
			a.c.Found(Found{s.node, netip.AddrPortFrom(from.Addr(), s.mesh), netip.AddrPortFrom(from.Addr(), s.gossip)})
		}
	}
}

// Refused reports what was not opened, because it was too much.
func (a *Announcer) Refused() crowd.Report { return a.crowd.Report() }
