// Package mdns is a multicast DNS responder (RFC 6762) for one .local name, so that people can type
// a name instead of an address. Start with [Responder.Run].
//
// Guarantees:
//
//   - Before it answers to a name, it probes whether another machine has it, and takes the next
//     name if so (sections 8 and 9).
//   - It publishes only that name, with the addresses of the interface on which the query arrived,
//     and nothing else about the machine.
//   - It says at once which address family the name lacks, and announces new addresses.
//   - Its only unsolicited packets are three probes and two announcements for each name or address
//     change, and a goodbye.
//   - An answer is smaller than 512 bytes. It goes to the LAN's multicast group or, for legacy
//     queriers, to a neighbour on the same network.
//   - It sends at most answersPerSecond answers, however many queries arrive.
//   - It shares the port with the machine's other responders, and uses IPv4 and IPv6.
//
// Rationale:
//
//   - It is our own responder, because libraries that announce services tell the LAN about the
//     machine.
//   - Probes ask for a multicast response. Of several responders on one machine, only one would
//     receive a unicast response.
//   - Anybody on the LAN can take the name away. The web app's certificate prevents impersonation.
//     After 15 conflicts the responder tries only once in 5 s. If name-2 to name-20 are taken too,
//     it is silent for ten minutes.
//   - An address family that the name lacks is denied (NSEC), or Macs would wait five seconds.
//     Link-local IPv6 addresses are not published, because browsers cannot use them.
//   - The responder is on only in the profile lan, and only if the web app is served beyond
//     loopback, because mDNS is noise on a radio, and reveals that a node is there.
//
// mdns.go has the main loop, claim.go resolves name conflicts, answer.go answers queries,
// message.go reads and writes the other packets, wire.go has the sockets, addresses.go caches this
// machine's addresses, and watch.go detects new ones.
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

// Constants of the protocol (RFC 6762, sections 3, 5.4, 6.7 and 10).
const (
	port        = 5353
	unicastBit  = 1 << 15 // in a question's class: a unicast response is wanted
	flushBit    = 1 << 15 // in a record's class: replace cached records
	ttlSeconds  = 120
	ttlLegacy   = 10
	maxQuestion = 9000 // bytes of a packet
)

var (
	group4 = netip.AddrFrom4([4]byte{224, 0, 0, 251})
	group6 = netip.MustParseAddr("ff02::fb")
)

// Our own limits.
const (
	answersPerSecond = 20
	maxAddrs         = 8                // in one answer
	rejoin           = 15 * time.Second // between scans for new interfaces, in case the kernel reports none
	echoTime         = 2 * time.Second  // within which our own packets loop back
	maxHeard         = 16               // queued packets; the kernel drops further ones
	readPerSecond    = 500_000          // bytes
	minPacketCost    = 500              // bytes that a smaller packet counts as
)

// A Responder answers to Name, or to the next name if another machine has it.
type Responder struct {
	// Name is the full name that is wanted, such as outrider-abcdef.local.
	Name string
	// Has is called with the name whenever it changes, and with "" while we have none.
	Has func(name string)
	Log *slog.Logger

	claim   *claim
	told    string  // the name that was last passed to Has
	wires   []*wire // the sockets, one for each IP version
	links   watcher
	places  map[int]place            // by index of the interface
	own     addresses                // cached since the last scan
	left    map[netip.Addr]time.Time // addresses that were ours, and when they were removed
	answers []time.Time              // when the answers of the last second were sent
}

// Run answers queries until ctx ends. An error means that the port cannot be opened or read.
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
	in := make(chan receivedPacket, maxHeard)
	for _, w := range r.wires {
		g.Go(func() error {
			if err := w.listenTo(ctx, in); err != nil && ctx.Err() == nil {
				return fmt.Errorf("mdns: read: %w", err)
			}
			return nil
		})
	}
	err := r.links.subscribe() // before the first scan, so that no change is missed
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
		for _, w := range r.wires { // after the goodbye; this stops the readers
			w.conn.Close()
		}
		return nil
	})
	return g.Wait()
}

// serve claims the name and answers queries until ctx ends.
func (r *Responder) serve(ctx context.Context, in <-chan receivedPacket) {
	r.claim = newClaim(r.Name, time.Now())
	look := time.NewTicker(rejoin)
	defer look.Stop()
	r.look(time.Now())
	for {
		r.act(time.Now())
		r.reportName()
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

// A place is an interface's state at the last scan.
type place struct {
	addrs   []netip.Addr
	carrier bool
}

// look compares the interfaces with the last scan. On a new network the name is probed again,
// because another machine may have it. On a known one, new addresses are announced and removed ones
// are withdrawn.
func (r *Responder) look(now time.Time) {
	down := r.links.takeDown()
	ifis := multicastInterfaces()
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

// forget sends a goodbye for removed addresses on an interface.
func (r *Responder) forget(index int, gone []netip.Addr) {
	if r.claim.known && len(gone) > 0 {
		r.multicast(goodbye(r.claim.name(), gone), index)
	}
}

// recentlyAnnounced reports whether we may just have published an address on an interface. We receive our own
// packets, and the machine may have lost the address by then.
func (r *Responder) recentlyAnnounced(a netip.Addr, index int, now time.Time) bool {
	return slices.Contains(r.places[index].addrs, a) || now.Sub(r.left[a]) <= echoTime
}

// multicast multicasts a packet on an interface, over IPv4 and IPv6.
func (r *Responder) multicast(packet []byte, index int) {
	for _, w := range r.wires {
		if packet == nil || !w.joined[index] {
			continue
		}
		if err := w.all(packet, index); err != nil {
			r.Log.Debug("mdns: a packet was not sent", "err", err)
		}
	}
}

// reportName calls Has if the name has changed.
func (r *Responder) reportName() {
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

// act sends the claim's due probes and announcements, on every interface with its addresses.
func (r *Responder) act(now time.Time) {
	for do := r.claim.due(now); do != nothing; do = r.claim.due(now) {
		for index, p := range r.places {
			if do == announce {
				r.multicast(announcement(r.claim.name(), p.addrs), index)
			} else {
				r.multicast(probeFor(r.claim.name(), p.addrs), index)
			}
		}
	}
}

// hear handles a packet: a response from a machine that has the name, a probe from one that wants
// it, or a query.
func (r *Responder) hear(h receivedPacket, now time.Time) {
	name, nets := r.claim.name(), r.own.networks(h.index)
	if name == "" || !near(nets, h.from.Addr().WithZone("")) {
		return
	}
	records, response := recordsOf(h.packet, name)
	theirs := foreign(records, func(a netip.Addr) bool { return r.own.has(a) || r.recentlyAnnounced(a, h.index, now) })
	switch {
	case response && h.from.Port() == port && len(theirs) > 0: // responses from other ports must be ignored (section 6)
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

// allow limits the answers to answersPerSecond in any second.
func (r *Responder) allow(now time.Time) bool {
	r.answers = slices.DeleteFunc(r.answers, func(t time.Time) bool { return now.Sub(t) >= time.Second })
	if len(r.answers) >= answersPerSecond {
		return false
	}
	r.answers = append(r.answers, now)
	return true
}

// near reports whether a querier is on the interface's own network. Others are not answered (RFC
// 6762, section 11).
func near(nets []netip.Prefix, a netip.Addr) bool {
	return slices.ContainsFunc(nets, func(p netip.Prefix) bool { return p.Contains(a) })
}

// addrs returns the addresses to publish, IPv4 first. It omits link-local IPv6, which a browser
// cannot use without a zone.
func addrs(nets []netip.Prefix) (out []netip.Addr) {
	for _, p := range nets {
		if a := p.Addr(); !a.IsLoopback() && !(a.Is6() && a.IsLinkLocalUnicast()) {
			out = append(out, a)
		}
	}
	slices.SortStableFunc(out, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return out[:min(len(out), maxAddrs)]
}
