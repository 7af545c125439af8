// Package mdns is a multicast DNS responder (RFC 6762) for one .local name, so that
// people can type a name instead of an address.
//
// Guarantees: before it answers to a name it asks whether another machine
// has it, and takes the next one if so (sections 8 and 9); it speaks of that
// name only, with the addresses of the interface that the question came in on
// and nothing else about the machine; it says at once which kind of address the
// name does not have, and announces new addresses; beside three questions and two
// announcements for each of these, and a goodbye, it sends nothing that nobody
// asked for; an answer is smaller than 512 bytes, goes to the LAN's multicast group
// or, for simple askers, to a neighbour on the same network; and it sends at
// most answersPerSecond, however many questions come. It shares the port with
// other responders of the machine, and speaks over IPv4 and IPv6.
//
// Rationale:
//
//   - The responder is ours: libraries that announce services tell the LAN about the
//     machine.
//   - Probes ask everybody, not for an answer to us alone. Of several responders on one
//     machine only one hears such an answer.
//   - Anybody on the LAN can take the name away. The web app's certificate prevents
//     impersonation. 15 conflicts slow the tries down to one in 5 s. When name-2 to name-20
//     are taken too, it is silent for ten minutes.
//   - A kind of address that the name lacks is denied (NSEC): Macs wait five seconds
//     otherwise. Link-local IPv6 addresses are not told, since browsers cannot use them.
//   - It is on in the profile lan only, and where the web app is served beyond loopback: it
//     is noise on a radio, and it tells that a node is there.
//
// mdns.go runs it, claim.go decides whose a name is, answer.go answers, message.go reads
// and writes the other packets, wire.go has the sockets, addresses.go knows this machine's
// addresses, watch.go detects new ones.
package mdns

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

// What the protocol fixes (RFC 6762, sections 3, 5.4, 6.7 and 10).
const (
	port        = 5353
	unicastBit  = 1 << 15 // of a question's class: answer me alone
	flushBit    = 1 << 15 // of a record's class: forget what you had
	ttlSeconds  = 120
	ttlLegacy   = 10
	maxQuestion = 9000 // bytes of a packet
)

var (
	group4 = netip.AddrFrom4([4]byte{224, 0, 0, 251})
	group6 = netip.MustParseAddr("ff02::fb")
)

// What we chose.
const (
	answersPerSecond = 20
	maxAddrs         = 8                // in one answer
	rejoin           = 15 * time.Second // between looks for new interfaces, should the kernel not tell
	echoTime         = 2 * time.Second  // within which we hear our own packets
	maxHeard         = 16               // packets that wait; the kernel drops what is more
	readPerSecond    = 500_000          // bytes
	leastPacket      = 500              // bytes that a smaller one counts for
)

// A Responder answers to Name, or to the next name if another machine has it.
type Responder struct {
	// Name is the whole name that is wanted, as outrider-abcdef.local.
	Name string
	// Has is told the name whenever it changes: "" while none is ours.
	Has func(name string)
	Log *slog.Logger

	claim   *claim
	told    string
	wires   []*wire
	links   watcher
	places  map[int]place            // by index of the interface
	own     addresses                // since the last look
	left    map[netip.Addr]time.Time // addresses that were ours, until when
	answers []time.Time              // of the last second
}

// Run answers until ctx ends. An error means that the port cannot be had.
func (r *Responder) Run(ctx context.Context) error {
	if r.Log == nil {
		r.Log = slog.New(slog.DiscardHandler)
	}
	var errs []error
	for _, open := range []func(context.Context) (*wire, error){wire4, wire6} {
		if w, err := open(ctx); err != nil {
			errs = append(errs, err)
		} else {
			r.wires = append(r.wires, w)
		}
	}
	if len(r.wires) == 0 {
		return fmt.Errorf("mdns: listen on %d/udp: %w", port, errors.Join(errs...))
	}
	g, ctx := errgroup.WithContext(ctx)
	in := make(chan heard, maxHeard)
	for _, w := range r.wires {
		g.Go(func() error {
			if err := w.listenTo(ctx, in); err != nil && ctx.Err() == nil {
				return fmt.Errorf("mdns: read: %w", err)
			}
			return nil
		})
	}
	err := r.links.subscribe() // before the first look, so that no change falls between them
	g.Go(func() error {
		if err == nil {
			err = r.links.run(ctx)
		}
		if err != nil {
			r.Log.Debug("new addresses are noticed late", "err", err)
		}
		return nil
	})
	g.Go(func() error {
		r.serve(ctx, in)
		for _, w := range r.wires { // after the goodbye; ends the reading
			w.conn.Close()
		}
		return nil
	})
	return g.Wait()
}

// serve holds the name until ctx ends.
func (r *Responder) serve(ctx context.Context, in <-chan heard) {
	r.claim = newClaim(r.Name, time.Now())
	look := time.NewTicker(rejoin)
	defer look.Stop()
	r.look(time.Now())
	for {
		r.act(time.Now())
		r.tell()
		next := time.NewTimer(rejoin)
		if !r.claim.at.IsZero() {
			next.Reset(max(0, time.Until(r.claim.at)))
		}
		select {
		case h := <-in:
			r.hear(h, time.Now())
		case <-next.C:
		case <-look.C:
			r.look(time.Now())
		case <-r.links.changed:
			r.look(time.Now())
		case <-ctx.Done():
			next.Stop()
			for index, p := range r.places {
				r.forget(index, p.addrs)
			}
			return
		}
		next.Stop()
	}
}

// A place is an interface as it was at the last look.
type place struct {
	addrs   []netip.Addr
	carrier bool
}

// look finds out what has changed at the interfaces. Where a network is new,
// somebody else may have the name; new addresses on a known one are announced,
// and those that are gone taken back.
func (r *Responder) look(now time.Time) {
	down := r.links.takeDown()
	ifis := speaking()
	r.own = addresses{}
	fresh, changed := false, false
	for _, w := range r.wires {
		fresh = w.join(ifis) || fresh
	}
	places, left := make(map[int]place, len(ifis)), map[netip.Addr]time.Time{}
	for a, at := range r.left {
		if now.Sub(at) <= echoTime {
			left[a] = at
		}
	}
	for _, ifi := range ifis {
		was, is := r.places[ifi.Index], place{addrs(r.own.networks(ifi.Index)), ifi.Flags&net.FlagRunning != 0}
		places[ifi.Index] = is
		fresh = fresh || is.carrier && (!was.carrier || down[ifi.Index]) || len(is.addrs) > 0 && len(was.addrs) == 0
		if !slices.Equal(is.addrs, was.addrs) {
			changed = true
			gone := slices.DeleteFunc(was.addrs, func(a netip.Addr) bool { return slices.Contains(is.addrs, a) })
			r.forget(ifi.Index, gone)
			for _, a := range gone {
				left[a] = now
			}
		}
	}
	r.places, r.left = places, left
	switch {
	case fresh:
		r.claim.restart(now)
	case changed:
		r.claim.again(now)
	}
}

// forget tells an interface's network that addresses of the name are gone.
func (r *Responder) forget(index int, gone []netip.Addr) {
	if r.claim.known && len(gone) > 0 {
		r.say(goodbye(r.claim.name(), gone), index)
	}
}

// spoken reports whether we may just have told of an address on an interface. We hear
// our own packets, and the machine may have lost the address by then.
func (r *Responder) spoken(a netip.Addr, index int, now time.Time) bool {
	return slices.Contains(r.places[index].addrs, a) || now.Sub(r.left[a]) <= echoTime
}

// say sends a packet to everybody on an interface, over IPv4 and IPv6.
func (r *Responder) say(packet []byte, index int) {
	for _, w := range r.wires {
		if packet == nil || !w.joined[index] {
			continue
		}
		if err := w.all(packet, index); err != nil {
			r.Log.Debug("mdns: a packet was not sent", "err", err)
		}
	}
}

// tell passes the name on.
func (r *Responder) tell() {
	name := r.claim.name()
	if name == r.told || name != "" && !r.claim.ours {
		return
	}
	r.told = name
	switch {
	case name == "":
		r.Log.Warn("the web app's .local names are all taken on the LAN; it is reached by address", "tried", namesMost)
	case r.claim.n > 1:
		r.Log.Warn("the web app's .local name belongs to another machine on the LAN; the next one is used", "number", r.claim.n)
	}
	if r.Has != nil {
		r.Has(name)
	}
}

// act sends what the claim wants sent, on every interface with its addresses.
func (r *Responder) act(now time.Time) {
	for do := r.claim.due(now); do != nothing; do = r.claim.due(now) {
		for index, p := range r.places {
			if do == announce {
				r.say(announcement(r.claim.name(), p.addrs), index)
			} else {
				r.say(probeFor(r.claim.name(), p.addrs), index)
			}
		}
	}
}

// hear takes a packet in: an answer of somebody who has the name, a probe of
// somebody who wants it, or a question.
func (r *Responder) hear(h heard, now time.Time) {
	name, nets := r.claim.name(), r.own.networks(h.index)
	if name == "" || !near(nets, h.from.Addr().WithZone("")) {
		return
	}
	records, response := recordsOf(h.packet, name)
	theirs := foreign(records, func(a netip.Addr) bool { return r.own.has(a) || r.spoken(a, h.index, now) })
	switch {
	case response && h.from.Port() == port && len(theirs) > 0: // others are to be ignored (section 6)
		r.claim.conflict(now)
		return
	case response:
		return
	case len(theirs) > 0 && !r.claim.ours:
		if won, differ := later(recordsFor(addrs(nets)), records); differ {
			r.claim.tie(won, now)
		}
		return
	case !r.claim.ours:
		return
	}
	a, unicast := answer(h.packet, name, addrs(nets), h.from.Port() != port)
	if a == nil || !r.allow(now) {
		return
	}
	err := error(nil)
	if unicast {
		err = h.wire.write(a, h.index, net.UDPAddrFromAddrPort(h.from))
	} else {
		err = h.wire.all(a, h.index)
	}
	if err != nil {
		r.Log.Debug("mdns: an answer was not sent", "err", err)
	}
}

// allow bounds the answers of any second.
func (r *Responder) allow(now time.Time) bool {
	r.answers = slices.DeleteFunc(r.answers, func(t time.Time) bool { return now.Sub(t) >= time.Second })
	if len(r.answers) >= answersPerSecond {
		return false
	}
	r.answers = append(r.answers, now)
	return true
}

// near reports whether an asker is on the interface's own network: nobody
// farther away is answered (RFC 6762, section 11).
func near(nets []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(nets, func(p netip.Prefix) bool { return p.Contains(a) })
}

// addrs are what an asker can reach: IPv4 first, link-local IPv6 left out,
// since a browser cannot use it without a zone.
func addrs(nets []netip.Prefix) (out []netip.Addr) {
	for _, p := range nets {
		if a := p.Addr(); !a.IsLoopback() && !(a.Is6() && a.IsLinkLocalUnicast()) {
			out = append(out, a)
		}
	}
	slices.SortStableFunc(out, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return out[:min(len(out), maxAddrs)]
}
