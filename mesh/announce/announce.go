// Package announce implements LAN discovery: nodes of one network find each other through
// periodic encrypted multicast announcements. Call Open, then Announcer.Run.
//
// An outsider sees 108 random bytes that never repeat and identify neither node nor network.
// Nodes that have only an older network secret are still discovered. A replayed packet discovers
// nobody: a node reports a peer only if the peer echoes a number that the node sent in the last
// minutes. A discovery is only a hint.
// Any holder of a network secret, even an old one, can announce anything, and only a
// certificate makes a peer a neighbour (see mesh/cla/p2p).
//
// # Format
//
// UDP to port 7410 of 224.0.0.254 or ff05::114, with a hop limit of 1:
//
//	nonce      12 random bytes; the first 8 are the announcement's number
//	sealed     AES-256-GCM with the gossip key of a network secret, additional
//	           data "outrider/v1/announcement\x00", of 80 bytes:
//	             version    1; later versions keep the following fields
//	             NodeID     32 bytes
//	             mesh port  2 bytes, big endian, TCP and UDP
//	             gossip port  2 bytes
//	             numbers    4 × 8 bytes, of recently received announcements that were
//	                        encrypted with the same key; or calls: the first 8 bytes of
//	                        the NodeID of a peer that the sender has lost; zero for none
//	             date       4 bytes, big endian: the low bits of the sender's Unix time in
//	                        seconds; zero in an answer, and from earlier releases
//	             reserved   7 bytes, zero, not read
//	tag        16 bytes
//
// The node's address is the packet's source address. A node encrypts with its newest key, and
// every second time with an older one while a peer still uses that key.
//
// # Timing
//
// A node sends three kinds of announcement:
//
//   - Regular ones follow Config.Pace.
//   - An answer echoes an announcement at once, if that is fresh and one of the two nodes lacks contact
//     with the other. It is fresh if its date is within 30 s of the node's clock, or if it echoes a
//     recent number of the node. The first answer serves for all who hear it.
//     It goes to the interface of the sender's address, or to all if the address does not tell.
//   - Searches are additional announcements at the pace of Config.Search. A node leaves its search out
//     while three of its neighbours search the same interface.
//
// Answers and searches stay off thin interfaces.
//
// # Rationale
//
//   - An answer tells that a node of the network is here. The date keeps a recording from getting
//     one, except in its first 30 s and from a node that has not heard the original. Nodes whose
//     clocks differ by more meet with the next announcement of each. A challenge would not help,
//     because a recording would cause one too.
//   - A node that has had nothing to send may not have noticed that a peer was away. The peer's call
//     gets an answer from it all the same.
//   - It uses multicast, because a broadcast would reach the gossip sockets of earlier
//     releases. It uses port 7410, which firewalls already open for gossip.
//   - Ten neighbours together send as much as two, 54 kB an hour. With more, each sends
//     4.5 kB an hour, because its neighbours may be on other LANs and a newcomer to this
//     one must be found quickly.
//   - Any holder of an old secret, including a revoked node, sees who is on its LAN. A
//     node's announcement rate reveals whether it is alone, and whether it searches.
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

// Port is the UDP port of announcements, regardless of gossip's port.
const Port = 7410

// interfacePoll is the interval at which the interfaces are checked for changes.
const interfacePoll = 5 * time.Second

// timerSlack is how much sooner than its interval a check may follow one whose timer fired late.
const timerSlack = 20 * time.Millisecond

// limits bounds the rate of packets that are decrypted. Each costs a few microseconds per key.
var limits = crowd.Limits{
	Stranger: crowd.Rate{Burst: 32, Every: 100 * time.Millisecond},
	All:      crowd.Rate{Burst: 256, Every: 4 * time.Millisecond},
}

// Config configures an Announcer. Its functions may be called at any time from Run's goroutines.
type Config struct {
	Self       identity.NodeID
	MeshPort   uint16
	GossipPort uint16
	// Pace is the target interval between announcements on a LAN, from all neighbours together.
	// With more neighbours, each announces less often.
	Pace time.Duration
	// On selects the local addresses on whose interfaces the node announces itself.
	On func(here.Addr) bool
	// Quiet, if set, reports whether sending on an interface is currently forbidden.
	Quiet func(iface string) bool
	// Thin, if set, reports whether an interface has airtime only for regular announcements.
	Thin func(iface string) bool
	// Search, if set, returns the pause between additional announcements, or 0 if the node has no
	// reason to find new neighbours quickly.
	Search func() time.Duration
	// Clock, if set, replaces the system's clock for the dates of announcements.
	Clock func() time.Time
	// Keys returns the gossip keys of all network secrets, newest first. It must return at least one.
	Keys func() [][]byte
	// Known reports whether this node already has contact with a peer. The function Around
	// returns the number of such peers.
	Known  func(identity.NodeID) bool
	Around func() int
	// Missed, if set, lists peers that this node has lost, and that may not have noticed.
	Missed func() []identity.NodeID
	// Found is called for each discovered node that is not Known. It must not block.
	Found func(Found)
	// Clone, if set, is called when another machine on a LAN uses this node's identity.
	Clone func()
	// Align, if set, may shorten the pause between two checks, so that they share a wake-up of the
	// processor with other work. It does not move scheduled announcements.
	Align func(time.Duration) time.Duration
	// Changed returns a channel that is signalled when Around, Quiet or Search may have changed.
	// If it is nil or returns nil, they are polled.
	Changed func() <-chan struct{}
	// Medium, if set, replaces the machine's interfaces and multicast sockets.
	Medium *Medium
	Log    *slog.Logger
}

// A Medium carries announcements on one simulated interface, for nodes that run in virtual time.
type Medium struct {
	Iface string
	Addr  netip.Prefix // this node's address, with the length of the subnet
	// Send passes a packet to all nodes in range. It does not wait.
	Send func(packet []byte) error
	// Recv waits for the next packet of another node.
	Recv func(ctx context.Context) (packet []byte, from netip.Addr, err error)
}

// Found describes a node that is currently on one of this machine's LANs.
type Found struct {
	Node   identity.NodeID
	Mesh   netip.AddrPort // its address for mesh links
	Gossip netip.AddrPort // its gossip address
}

// An Announcer sends this node's announcements and receives those of others.
type Announcer struct {
	c       Config
	sockets []*groupSocket
	crowd   *crowd.Crowd

	asked chan struct{} // 1 deep: an answer was planned

	mu     sync.Mutex
	talk   *talker
	search searcher
	quiet  map[string]bool // by interface name, as of the last check
}

// Open opens the sockets. Nothing is sent or received before Run. Call Open before opening a
// gossip socket on the same port.
func Open(c Config) (*Announcer, error) {
	if c.Self.IsZero() || c.MeshPort == 0 || c.Pace <= 0 || c.Log == nil {
		return nil, errors.New("announce: open: self, mesh port, pace and log are needed")
	}
	a := &Announcer{c: c, crowd: crowd.New("announcements", limits, c.Log), talk: newTalker(c), asked: make(chan struct{}, 1)}
	if c.Medium != nil {
		a.sockets = []*groupSocket{c.Medium.socket()}
		return a, nil
	}
	var errs []error
	for _, open := range []func() (*groupSocket, error){openIPv4, openIPv6} {
		w, err := open()
		if err != nil { // for example, a kernel without IPv6
			errs = append(errs, err)
			continue
		}
		a.sockets = append(a.sockets, w)
	}
	if len(a.sockets) == 0 {
		return nil, fmt.Errorf("announce: open: %w", errors.Join(errs...))
	}
	return a, nil
}

// Run announces this node and listens until ctx ends. It closes the sockets.
func (a *Announcer) Run(ctx context.Context) error {
	var receivers sync.WaitGroup
	defer receivers.Wait()
	for _, w := range a.sockets {
		defer w.close()
		receivers.Go(func() { a.receive(ctx, w) })
	}
	timer := time.NewTimer(0)
	defer timer.Stop()
	var lastPoll time.Time
	var changed <-chan struct{}
	for {
		signalled := false
		select {
		case <-changed:
			signalled = true
		case <-a.asked:
		case <-timer.C:
		case <-ctx.Done():
			return nil
		}
		now := time.Now()
		if now.Sub(lastPoll) >= interfacePoll-timerSlack {
			lastPoll = now
			a.pollInterfaces(now)
		}
		untilDue, pause := a.announceIfDue(now), lookTime
		changed = nil
		if a.c.Changed != nil && !signalled { // further signals wait for one pause
			changed = a.c.Changed()
		}
		if changed != nil {
			pause = max(lookTime, interfacePoll+timerSlack-now.Sub(lastPoll))
		}
		if a.c.Align != nil {
			pause = a.c.Align(pause)
		}
		timer.Reset(min(pause, untilDue))
	}
}

// pollInterfaces updates the sockets' interfaces, and restarts the fast announcements if an
// address has appeared.
func (a *Announcer) pollInterfaces(now time.Time) {
	addrs, fresh := a.localAddrs(), false
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, w := range a.sockets {
		fresh = w.follow(addrs, a.c.On) || fresh
	}
	if fresh {
		a.talk.begin(now)
	}
}

func (a *Announcer) localAddrs() []here.Addr {
	if m := a.c.Medium; m != nil {
		return []here.Addr{{IP: m.Addr.Addr(), Bits: m.Addr.Bits(), Iface: m.Iface, Multicast: true, Carrier: true}}
	}
	return here.Addrs()
}

// announceIfDue sends the announcements that are due, and returns the time until the next.
func (a *Announcer) announceIfDue(now time.Time) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.followQuiet(now)
	if a.talk.due(now) {
		key := a.talk.key(now)
		a.send(func(string) bool { return true }, func() ([]byte, error) { return a.talk.nextPacket(now, key) })
	}
	for _, due := range a.talk.dueAnswers(now) {
		asked := func(iface string) bool { return (due.iface == "" || due.iface == iface) && a.hasAirtime(iface) }
		a.send(asked, func() ([]byte, error) { return a.talk.answerPacket(now, due) })
	}
	if a.c.Search != nil && a.search.due(now, a.c.Search(), a.talk.turn) {
		a.sendSearch(now)
	}
	return earliest(a.talk.next, a.talk.answers.due, a.search.next).Sub(now)
}

// earliest returns the first of the times that are set. The first argument must be.
func earliest(first time.Time, others ...time.Time) time.Time {
	for _, t := range others {
		if !t.IsZero() && t.Before(first) {
			first = t
		}
	}
	return first
}

func (a *Announcer) hasAirtime(iface string) bool { return a.c.Thin == nil || !a.c.Thin(iface) }

// sendSearch sends one packet on each interface that needs it, by IPv4 if the interface has that.
// The caller holds a.mu.
func (a *Announcer) sendSearch(now time.Time) {
	done := map[string]bool{}
	needed := func(iface string) bool {
		first := !done[iface]
		done[iface] = true
		return first && a.hasAirtime(iface) && !a.search.covered(iface)
	}
	a.send(needed, func() ([]byte, error) { return a.talk.nextPacket(now, a.talk.keys()[0]) })
}

// send sends a packet on the selected interfaces, unless they are quiet. Each packet is built
// separately, so that an observer cannot tell that two LANs share a node. The caller holds a.mu.
func (a *Announcer) send(selected func(iface string) bool, build func() ([]byte, error)) {
	for _, w := range a.sockets {
		for _, on := range w.on {
			if a.quiet[on.Iface] || !selected(on.Iface) {
				continue
			}
			packet, err := build()
			if err == nil {
				err = w.send(packet, on.Index)
			}
			if err != nil {
				a.c.Log.Debug("not announced", "err", err)
			}
		}
	}
}

// followQuiet updates a.quiet. When an interface may send again, it joins the group there and
// restarts the fast announcements. The caller holds a.mu.
func (a *Announcer) followQuiet(now time.Time) {
	was := a.quiet
	a.quiet = map[string]bool{}
	for _, w := range a.sockets {
		for _, on := range w.on {
			a.quiet[on.Iface] = !egress.Open(on.Index) || a.c.Quiet != nil && a.c.Quiet(on.Iface)
			if was[on.Iface] && !a.quiet[on.Iface] {
				a.talk.begin(now)
			}
		}
		w.joinUnless(a.quiet)
	}
}

// receive processes announcements until the socket is closed.
func (a *Announcer) receive(ctx context.Context, w *groupSocket) {
	stop := context.AfterFunc(ctx, w.close)
	defer stop()
	b := make([]byte, packetSize+1)
	for {
		n, from, err := w.read(ctx, b)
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
		if n != packetSize || !a.crowd.Admit(from) {
			continue
		}
		s, ok := a.hear(w, from, b[:n])
		if ok && s.node == a.c.Self && a.c.Clone != nil {
			a.c.Clone()
		}
		if ok && s.node != a.c.Self && !a.c.Known(s.node) {
			a.c.Found(Found{s.node, netip.AddrPortFrom(from, s.mesh), netip.AddrPortFrom(from, s.gossip)})
		}
	}
}

// hear passes a packet to the talker and the searcher, and wakes Run if an answer is planned.
func (a *Announcer) hear(w *groupSocket, from netip.Addr, packet []byte) (s sighting, present bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	now, planned := time.Now(), a.talk.answers.due
	iface := w.interfaceOf(from)
	s, present = a.talk.hear(now, iface, packet)
	if s.asks && a.c.Known(s.node) {
		a.search.overhear(now, iface, s.node)
	}
	if a.talk.answers.due.After(planned) {
		select {
		case a.asked <- struct{}{}:
		default:
		}
	}
	return s, present
}

// Refused reports the packets that the rate limit dropped before decryption.
func (a *Announcer) Refused() crowd.Report { return a.crowd.Report() }
