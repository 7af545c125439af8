package radio

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"time"
)

const (
	maxHosts = 256
	// maxKnownHosts is how many addresses from the seeds and the peer book are probed on one interface.
	maxKnownHosts = 32
	// maxOutdated is the number of members that hold only an older secret and have no contact.
	maxOutdated = 2
	// answerHold is how long links wait at the start for the first sign of a host. It is short, because
	// a seed behind NAT or a firewall, or of an earlier release, never answers.
	answerHold = time.Second
)

// surroundings are what the rest of the node tells the paths of an interface.
type surroundings struct {
	busy      bool             // the interface's own subnet is being measured
	flat      bool             // nodes have been heard in its IPv4 subnet
	site      ShortID          // the lowest node of this subnet that this one is in contact with, or itself
	elsewhere map[ShortID]bool // nodes on another channel of the same interface
}

// paths decides for each host beyond the subnet whether it gets links or the routed channel.
// The station sends and receives for it.
type paths struct {
	self    ShortID
	subnet  netip.Prefix
	routes  func(netip.Addr) bool
	largest int // datagram
	around  surroundings

	hosts   map[netip.Addr]*farHost
	hold    time.Time // until when hosts without a verdict wait
	opened  int       // how often a host has become open to links
	rate    uint64    // the highest among the thin paths; 0 if there is none
	thin    int       // hosts with that verdict
	anyFast bool

	// linksYieldUntil is the end of the hold after a late first answer. A link that began before it does
	// not end the wait for a host that answers probes.
	linksYieldUntil time.Time

	schedule schedule
}

// find returns the host at an address, a new one if need be. It is nil if the address is not
// reached through this interface, or the table is full.
func (p *paths) find(ip netip.Addr, now time.Time) *farHost {
	if h := p.hosts[ip]; h != nil {
		return h
	}
	if !p.leadsTo(ip) || len(p.hosts) >= maxHosts && !p.evict(now) {
		return nil
	}
	h := &farHost{addr: ip, since: now, measuring: true, meter: meter{size: smallProbe, largest: p.largest}}
	p.hosts[ip] = h
	return h
}

func (p *paths) leadsTo(ip netip.Addr) bool {
	inSubnet := p.subnet.Contains(ip) && (ip.Is4() || p.around.flat)
	return ip.IsGlobalUnicast() && ip.Is4() == p.subnet.Addr().Is4() && !inSubnet && ip != p.subnet.Addr() && p.routes(ip)
}

// evict drops the host that was heard longest ago, unless all are on present thin paths.
func (p *paths) evict(now time.Time) bool {
	spare := p.list(func(h *farHost) bool { return h.verdict != thin || !h.present(now) })
	if len(spare) > 0 {
		delete(p.hosts, slices.MinFunc(spare, func(a, b *farHost) int { return a.heard.Compare(b.heard) }).addr)
	}
	return len(spare) > 0
}

// list returns the hosts that fit, by address.
func (p *paths) list(fits func(*farHost) bool) []*farHost {
	list := slices.DeleteFunc(slices.Collect(maps.Values(p.hosts)), func(h *farHost) bool { return !fits(h) })
	slices.SortFunc(list, func(a, b *farHost) int { return a.addr.Compare(b.addr) })
	return list
}

// addKnown has addresses probed where nodes have been. The first are the most likely.
func (p *paths) addKnown(addrs []netip.Addr, now time.Time) {
	added := 0
	for _, ip := range addrs {
		if added == maxKnownHosts {
			return
		}
		h := p.find(ip, now)
		if h == nil {
			continue
		}
		if h.requested.IsZero() { // neighbours that start together begin with different hosts
			advance(&h.next, now.Add(time.Duration(added/8)*time.Millisecond-rand.N(time.Millisecond)))
		}
		added++
	}
}

// addRemembered takes a host that was on a thin path before the restart. A ping confirms it.
func (p *paths) addRemembered(ip netip.Addr, rate uint64, now time.Time) {
	if h := p.find(ip, now); h != nil {
		h.verdict, h.rate = thin, rate
		h.measuring = false
		h.next = now.Add(-rand.N(time.Millisecond))
	}
}

// awaitAnswers keeps links to hosts without a verdict waiting until a first request can be answered.
func (p *paths) awaitAnswers(now time.Time) { p.hold = later(p.hold, now.Add(answerHold)) }

// resume follows radio silence, during which nothing could be asked.
func (p *paths) resume(now time.Time) {
	p.hold = later(p.hold, now.Add(silenceHold))
	for _, h := range p.hosts {
		if h.verdict == thin {
			h.misses = 0
			h.ask(0, now)
		}
	}
}

// usual is the verdict that a further path of this interface is likely to have.
func (p *paths) usual() verdict {
	switch {
	case p.thin > 0:
		return thin
	case p.anyFast:
		return fast
	}
	return unmeasured
}

// review derives the offers and modes. lonely says that the channel has long been without
// neighbours. It reports whether a mode has changed.
func (p *paths) review(contacts map[ShortID]bool, lonely bool, now time.Time) (changed bool) {
	all := p.list(func(*farHost) bool { return true })
	p.summarise(all)
	p.makeOffers(all, contacts, now)
	for _, h := range all {
		h.contact = contacts[h.node()]
		keepSince(&h.joined, h.member(now) && !h.contact, now)
		keepSince(&h.waiting, h.peer != nil && h.ours.quiet() && h.theirs.Offer == undecided, now)
		mode := p.modeOf(h, lonely, now)
		if mode != h.mode && !mode.Quiet() {
			p.opened++
		}
		changed = changed || mode != h.mode
		h.mode = mode
	}
	return changed
}

// summarise takes the highest rate, because other traffic only ever lowers a sample.
func (p *paths) summarise(all []*farHost) {
	p.rate = 0
	p.thin = 0
	p.anyFast = false
	for _, h := range all {
		p.anyFast = p.anyFast || h.verdict == fast
		if h.verdict == thin {
			p.thin++
			p.rate = max(p.rate, h.rate, slowestRate)
		}
	}
}

// makeOffers chooses one member for each site, so that a frame crosses a thin path once however
// many nodes are behind it. That member passes mail on by the site's own links or channel.
func (p *paths) makeOffers(all []*farHost, contacts map[ShortID]bool, now time.Time) {
	chosen := map[ShortID]*farHost{}
	for _, h := range all {
		if other := chosen[h.theirs.Site]; h.represents(now) && (other == nil || h.node() < other.node()) {
			chosen[h.theirs.Site] = h
		}
	}
	outdated := 0
	for _, h := range all {
		other := chosen[h.theirs.Site]
		unproven := h.verdict == thin && h.present(now) && !h.current() && !contacts[h.node()]
		if unproven {
			outdated++
		}
		switch {
		case h.verdict == unmeasured:
			h.ours = undecided
		case h.verdict == fast, unproven && outdated > maxOutdated:
			h.ours = offerLinks
		case p.around.elsewhere[h.node()], h.current() && other != nil && other != h && other.node() <= h.node():
			h.ours = offerStandby
		default:
			h.ours = offerMember
		}
	}
}

func (p *paths) modeOf(h *farHost, lonely bool, now time.Time) Mode {
	linkYields := h.peer != nil && h.linked.Before(p.linksYieldUntil)
	switch {
	case h.tendency() == fast || h.theirs.Verdict == fast:
		return Links
	case h.verdict == unmeasured && (h.linked.IsZero() || linkYields) && now.Before(p.holdOf(h, now)):
		return Measuring
	case h.verdict == unmeasured:
		return Links
	case h.ours == offerLinks || h.theirs.Offer == offerLinks:
		return Sparse
	case !h.waiting.IsZero():
		if now.Sub(h.waiting) < p.longestHold() {
			return Measuring
		}
		return Sparse
	case h.misses >= lostMisses && h.linked.After(h.heard): // it no longer answers probes, but takes links
		return Sparse
	case lonely && (h.misses >= lostMisses || !h.joined.IsZero() && now.Sub(h.joined) >= lonelyAfter):
		return Sparse
	}
	return Broadcast
}

// holdOf is until when links to a host without a verdict wait. Beside a thin path they wait longer.
func (p *paths) holdOf(h *farHost, now time.Time) time.Time {
	if (p.thin > 0 || !h.asked.IsZero() && !p.anyFast) && (h.misses < lostMisses || now.Sub(h.asked) < recently) {
		return later(p.hold, h.since.Add(p.longestHold()))
	}
	return p.hold
}

// longestHold leaves time for all nodes to measure all paths.
func (p *paths) longestHold() time.Duration {
	return max(measureHold, 2*time.Duration(min(len(p.hosts), maxKnownHosts))*p.patience())
}

func (p *paths) statement(h *farHost, meshPort uint16) statement {
	return statement{Offer: h.ours, Verdict: h.tendency(), To: uint32(h.node()), Site: cmp.Or(p.around.site, p.self), MeshPort: meshPort}
}

// introductions returns some other hosts on thin paths, so that a node that knows one member finds all.
func (p *paths) introductions(to *farHost, most int, now time.Time) (addrs []netip.Addr) {
	if to.tendency() == fast {
		return nil
	}
	for _, h := range p.hosts {
		if h != to && h.verdict == thin && h.current() && h.present(now) && h.misses < lostMisses {
			addrs = append(addrs, h.addr)
		}
	}
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return addrs[:min(len(addrs), most)]
}
