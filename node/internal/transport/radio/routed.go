package radio

import (
	"maps"
	"net/netip"
	"time"
)

// A routed station serves the hosts that an interface reaches beyond its IPv4 subnet, or by IPv6.
// It has a verdict for each path, not one for the interface. The hosts on thin paths are the members
// of a channel of their own, on which a fanout stands in for broadcast.

// reviewPause is how often waiting hosts are looked at.
const reviewPause = 200 * time.Millisecond

// routing is the part that only a routed station has.
type routing struct {
	paths  *paths // nil on the station of a subnet
	fanout *fanout
	look   func() surroundings // takes the locks of all stations
	looked time.Time
}

// newRoutedStation takes over the socket unless it is shared with the station of the subnet.
func newRoutedStation(i Interface, socket Socket, sharesSocket bool, c Config, sh *shared) *station {
	f := &fanout{socket: socket, queue: make(chan []byte, maxFanoutQueue), radio: newRadioQueue()}
	if sharesSocket {
		f.in = make(chan datagram, 256)
	}
	s := newStation(i, f, c, sh)
	f.silent = s.silent
	s.fanout = f
	s.paths = &paths{
		self: c.Self, subnet: i.Addr, routes: i.Routes, hosts: map[netip.Addr]*farHost{}, hold: s.started.Add(answerHold),
		schedule: schedule{requests: map[uint32]*pathRequest{}},
	}
	s.paths.largest = s.frameSize()
	s.mode = Links
	s.company = s.started
	s.survey.verdict = thin
	s.beacons = beacons{multicast: true, twoWay: true}
	s.methods = byMulticast
	return s
}

func (s *station) routed() bool { return s.paths != nil }

// label names the station in the status. An interface name cannot contain a slash.
func (s *station) label() string {
	switch {
	case !s.routed():
		return s.Name
	case s.Addr.Addr().Is4():
		return s.Name + "/routed"
	}
	return s.Name + "/ipv6"
}

// frameSize leaves room for the headers of a routed datagram.
func (s *station) frameSize() int {
	switch size := s.Interface.frameSize(); {
	case !s.routed():
		return size
	case s.Addr.Addr().Is4():
		return max(size-routedHeaderSize, minFrame)
	default:
		return max(size-routedHeaderSize-20, minFrame)
	}
}

// lookAround refreshes the surroundings of a routed station. The caller holds no lock.
func (s *station) lookAround() {
	s.mu.Lock()
	stale := len(s.paths.hosts) > 0 && time.Since(s.looked) >= reviewPause/2
	s.mu.Unlock()
	if !stale || s.look == nil {
		return
	}
	around := s.look()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paths.around, s.looked = around, time.Now()
}

// stepRouted is step for a routed station.
func (s *station) stepRouted(now time.Time) time.Time {
	p := s.paths
	if p.around.busy && p.usual() == unmeasured {
		p.awaitAnswers(now)
	}
	p.evaluate(now)
	s.reviewPaths(now)
	request := s.probePaths(now)
	s.tendTopics(now)
	s.sendBeacons(now)
	s.askRoot(now)
	next := now.Add(5 * time.Second)
	if p.around.busy {
		return now.Add(reviewPause)
	}
	if len(p.list(func(h *farHost) bool { return h.mode == Measuring })) > 0 {
		next = now.Add(reviewPause)
	}
	for _, t := range []time.Time{request, s.opens, s.beacons.answer, s.beacons.news, s.fetch.next} {
		if t.After(now) && t.Before(next) {
			next = t
		}
	}
	return next
}

// reviewPaths brings the modes, the members and the channel in line with what was measured.
func (s *station) reviewPaths(now time.Time) {
	p := s.paths
	lonely := len(s.neighbours) == 0 && !s.expectsNeighbours(now)
	if p.review(s.neighbours, lonely, now) {
		signal(s.shared.changed)
	}
	var members []netip.Addr
	answering := false
	for _, h := range p.list(func(h *farHost) bool { return h.member(now) }) {
		members = append(members, h.addr)
		answering = answering || h.misses < lostMisses
	}
	pending := len(p.list(func(h *farHost) bool { return h.pending(now) }))
	expected := len(p.list(func(h *farHost) bool { return h.pending(now) && h.expected() }))
	s.survey.rate = p.rate / uint64(max(len(members)+expected, 1))
	s.fanout.set(members, max(p.rate, s.observed.RateBps*uint64(len(members))), airtime(smallProbe, p.rate))
	s.tendRoutedChannel(len(members), pending, now)
	mode := Links
	switch {
	case s.channel != nil && !lonely:
		mode = Broadcast
	case s.channel != nil && answering:
		mode = Sparse
	}
	s.setMode(mode)
}

// tendRoutedChannel opens the channel when most members are known, so that one hello serves all.
func (s *station) tendRoutedChannel(members, pending int, now time.Time) {
	switch {
	case s.channel != nil:
		if len(s.paths.list((*farHost).wanted)) == 0 {
			s.setChannel(false, now)
		}
	case members == 0:
		s.opens = time.Time{}
		if pending == 0 {
			s.early = nil
		}
	case pending == 0 || due(s.opens, now):
		s.setChannel(true, now)
		s.early = nil
	case s.opens.IsZero():
		s.opens = now.Add(time.Duration(2+min(pending, 6)) * s.paths.patience())
		s.company = now
	}
}

// receiveRouted takes a datagram with a routed header.
func (s *station) receiveRouted(d datagram) {
	var ok bool
	d.data, d.following, ok = unwrap(d.data)
	h := s.paths.hosts[d.from.Addr()]
	switch {
	case !ok:
	case d.data[0] != markFrame:
		s.receiveProbe(d)
	case h != nil && h.wanted():
		s.fanout.heard(len(d.data))
		s.receiveFrame(d)
	}
}

// hearRoutedProbe takes an authentic probe. Only hosts on thin paths take part in the rest of the protocol.
func (s *station) hearRoutedProbe(p *peer, h header, body []byte, d datagram, now time.Time) {
	from := s.paths.hosts[p.addr]
	switch {
	case h.Kind == kindPathRequest:
		s.answerPath(p, h, d.from, body, now)
	case h.Kind == kindPathAnswer:
		s.hearPathAnswer(p, h, body, d.at)
	case from == nil || !from.wanted():
	case h.Kind == kindBeacon:
		s.hearBeacon(p, h, body, now)
	case h.Kind == kindRootRequest:
		s.sendRoot(p, body, now)
	case h.Kind == kindRoot:
		s.hearRoot(body, now)
	}
}

// heardRouted notes a signed frame.
func (s *station) heardRouted(node ShortID, from netip.Addr, now time.Time) {
	h := s.paths.hosts[from]
	if h == nil {
		return
	}
	if h.node() != node || h.misses >= lostMisses {
		h.ask(max(checkPause, 2*s.paths.patience()), now)
		signal(s.kick)
	}
	if h.node() == node {
		h.heard = now
	}
}

// doubtRouted pings a node, so that another of its site can take over if it has gone.
func (s *station) doubtRouted(node ShortID, now time.Time) {
	for _, h := range s.paths.hosts {
		shares := func(o *farHost) bool { return o != h && o.peer != nil && o.theirs.Site == h.theirs.Site }
		if h.node() == node && h.misses == 0 && len(s.paths.list(shares)) > 0 {
			h.ask(checkPause, now)
		}
	}
}

// atHost calls f for the routed station that knows a host, if there is one.
func (r *Radios) atHost(ip netip.Addr, f func(*station, *farHost)) {
	found := false
	r.each(func(s *station) {
		if s.routed() && !found && s.paths.hosts[ip] != nil {
			found = true
			f(s, s.paths.hosts[ip])
		}
	})
}

// addKnown has a routed station probe the known addresses that it leads to.
func (s *station) addKnown() {
	if known := s.shared.known.Load(); known != nil && s.routed() {
		s.paths.addKnown(*known, time.Now())
		s.reviewPaths(time.Now())
		signal(s.kick)
	}
}

// recheckHost has a path measured that has links. For a host that answers no probes, a thin path
// beside it is pinged, which shows if those links fill the radio.
func (s *station) recheckHost(h *farHost) {
	now := time.Now()
	others := s.paths.list(func(o *farHost) bool { return o.verdict == thin && o.peer != nil && o.misses == 0 })
	switch {
	case h.peer != nil && h.mode == Links:
		h.recheck(now)
	case len(others) > 0:
		others[0].ask(lonelyAfter, now)
	}
	signal(s.kick)
}

func (s *station) carriedTo(h *farHost, bytes uint64) {
	h.carried += bytes
	if h.carried >= checkBytes {
		h.carried = 0
		s.recheckHost(h)
	}
}

// metHost has the path to a linked host measured, on the interface that now leads there.
func (r *Radios) metHost(ip netip.Addr) {
	now := time.Now()
	r.each(func(s *station) {
		if !s.routed() {
			return
		}
		if !s.paths.leadsTo(ip) {
			delete(s.paths.hosts, ip)
			return
		}
		h := s.paths.find(ip, now)
		if h == nil {
			return
		}
		h.linked = now
		if h.peer == nil || h.misses > 0 {
			h.ask(checkPause, now)
		}
		s.reviewPaths(now)
		signal(s.kick)
	})
}

func (s *station) hostPath(h *farHost) Path {
	p := Path{Mode: h.mode, Silent: s.silent(), Shared: len(s.neighbours) > 0, Neighbour: h.mode == Broadcast && s.neighbours[h.node()]}
	if h.mode.Thin() {
		p.RateBps = max(h.rate, slowestRate)
	}
	return p
}

// serveHost refuses links and gossip from a host that has agreed to do without. That it tries
// suggests a restart with other settings, so it is asked.
func (s *station) serveHost(h *farHost, node ShortID, now time.Time) bool {
	covered := !h.member(now) || s.neighbours[h.node()]
	if h.mode != Broadcast || !h.agreed() || !covered || h.misses >= lostMisses || node != 0 && node != h.node() {
		return true
	}
	if h.misses == 0 {
		h.ask(checkPause, now)
		signal(s.kick)
	}
	return false
}

// surroundingsOf tells a routed station about the other stations of its interface.
func (r *Radios) surroundingsOf(routed *station) surroundings {
	around, isThin := surroundings{site: r.cfg.Self, elsewhere: map[ShortID]bool{}}, false
	v6, now := routed.Addr.Addr().Is6(), time.Now()
	measuring, onLink := false, false
	r.each(func(s *station) {
		switch {
		case s == routed:
			isThin = s.paths.thin > 0
			onLink = len(s.paths.list(func(h *farHost) bool { return s.Addr.Contains(h.addr) })) > 0
		case s.Name != routed.Name:
		case !s.routed():
			around.flat = !s.met.IsZero()
			measuring = s.mode == Measuring
			maps.Copy(around.elsewhere, s.neighbours)
			for node := range s.neighbours {
				around.site = min(around.site, node)
			}
		case v6: // IPv4 has the shorter headers
			for _, h := range s.paths.list(func(h *farHost) bool { return h.agreed() && h.represents(now) }) {
				around.elsewhere[h.node()] = true
			}
		}
	})
	around.busy = measuring && (around.flat || onLink) // probes would disturb that measurement
	if isThin && r.cfg.Nearby != nil {
		for _, node := range r.cfg.Nearby(routed.Addr) {
			around.site = min(around.site, node)
		}
	}
	return around
}

// routedStatus describes a routed station, unless all its paths are unremarkable.
func (s *station) routedStatus(now time.Time) (st Status, ok bool) {
	st = Status{Name: s.label(), Interface: s.Name, Routed: true, Mode: s.mode, RateBps: s.paths.rate}
	for _, h := range s.paths.list(func(h *farHost) bool { return h.saturated(now) }) {
		st.Saturated = append(st.Saturated, h.addr)
	}
	return st, s.paths.thin > 0 || len(st.Saturated) > 0
}

// Holds reports whether gossip and dials are kept from some host beyond the subnets. opened
// counts how often such a host has become open to them.
func (r *Radios) Holds() (held bool, opened int) {
	r.each(func(s *station) {
		if !s.routed() {
			return
		}
		opened += s.paths.opened
		for _, h := range s.paths.hosts {
			held = held || h.mode.Quiet() || s.silent()
		}
	})
	return held, opened
}
