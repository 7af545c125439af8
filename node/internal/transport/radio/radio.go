// Package radio measures each IPv4 subnet, and each path to a host beyond it or on IPv6. It
// decides how the node uses them: with unicast links, or as one shared broadcast channel. For a
// channel it provides the medium, hands the root record to enrolling nodes, elects who serves nodes
// that cannot broadcast, and finds the links that a call needs. Start with [Open], which returns
// the [Radios].
//
// Its packets are authenticated with a network secret only, so what they say is a
// hint and admits nobody. PROTOCOL.md has the format and the rules.
package radio

import (
	"context"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/node/internal/base/sleep"
)

const (
	// Port is the UDP port of probes and of the broadcast link.
	Port = 7414
	// Overhead is what Ethernet, IP and UDP add to a datagram.
	Overhead = 42

	// maxFrame makes an IP packet of 1,280 bytes. Radios and tunnels that silently
	// drop full-size packets pass that, because IPv6 requires it.
	maxFrame = 1252
	minFrame = 200

	scanInterval  = 5 * time.Second
	routeInterval = time.Minute // between looks for new routes to known addresses
)

// group is in the block that switches forward without IGMP. Announcements have 224.0.0.254.
var group = netip.AddrPortFrom(netip.AddrFrom4([4]byte{224, 0, 0, 214}), Port)

// A Socket carries the datagrams of one interface.
type Socket interface {
	// Send sends to a host, a multicast group or the subnet's broadcast address. It does not wait.
	Send(b []byte, to netip.AddrPort) error
	// Recv returns the next datagram of another node, which the caller keeps, and when it arrived.
	Recv(ctx context.Context) (b []byte, from netip.AddrPort, at time.Time, err error)
	Close() error
}

// An Interface is a network interface that may lead to a radio.
type Interface struct {
	Name string
	Addr netip.Prefix // this node's address, with the length of the subnet
	MTU  int
	Open func() (Socket, error)
	// Routes reports whether packets to a host leave by this interface. If it is nil, only the
	// IPv4 subnet is measured. An interface with IPv4 and IPv6 is listed once for each.
	Routes func(host netip.Addr) bool

	index int // changes when a device is plugged in again
}

func (i Interface) frameSize() int { return min(max(i.MTU-28, minFrame), maxFrame) }

func (i Interface) same(o Interface) bool {
	return i.Name == o.Name && i.Addr == o.Addr && i.MTU == o.MTU && i.index == o.index
}

// A Mode is how an interface is used.
type Mode uint8

// The modes.
const (
	Links     Mode = iota // fast, or nobody answers probes: gossip and links by the profile
	Measuring             // nothing but probes is started
	Broadcast             // thin: the broadcast link carries all mail
	Sparse                // thin, and broadcast reaches nobody: few links with radio timings
)

func (m Mode) String() string { return [...]string{"links", "measuring", "broadcast", "sparse"}[m] }

// Thin reports whether the interface is treated as a radio.
func (m Mode) Thin() bool { return m == Broadcast || m == Sparse }

// Quiet reports whether gossip, announcements and dials stay off the interface.
func (m Mode) Quiet() bool { return m == Broadcast || m == Measuring }

// Config is what Radios needs.
type Config struct {
	Self       ShortID
	MeshPort   uint16
	Always     bool // broadcast whatever the rate
	Interfaces func() []Interface
	Keys       func() [][]byte        // gossip keys of all network secrets, newest first; at least one
	Silent     func(name string) bool // under radio silence; may be nil
	File       string                 // where thin verdicts are kept across restarts; may be empty
	Log        *slog.Logger
	// Nearby lists the nodes of a subnet that this one has unicast contact with. It may be nil.
	Nearby func(subnet netip.Prefix) []ShortID
}

// shared is what the node and all its stations tell each other.
type shared struct {
	changed chan struct{}
	roots   chan []byte
	root    atomic.Pointer[[]byte]
	known   atomic.Pointer[[]netip.Addr]
	topics  atomic.Pointer[[]uint32]
}

// Radios follows the interfaces of a node. The zero value has none and restricts nothing.
type Radios struct {
	cfg    Config
	shared shared
	memory memory
	failed map[string]bool // interfaces whose failure was logged

	routesRead time.Time

	mu       sync.Mutex
	stations []*station
}

// Open opens the sockets of the present interfaces. Run closes them.
func Open(c Config) *Radios {
	r := &Radios{cfg: c, failed: map[string]bool{}, shared: shared{changed: make(chan struct{}, 1), roots: make(chan []byte, 1)}}
	r.memory = loadMemory(c.File)
	r.scan()
	return r
}

// Run serves the interfaces until ctx ends.
func (r *Radios) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	tick := time.NewTimer(sleep.Aligned(scanInterval))
	defer tick.Stop()
	for {
		for _, s := range r.all() {
			if s.stop == nil {
				var own context.Context
				own, s.stop = context.WithCancel(ctx)
				running.Go(func() { s.run(own) })
			}
		}
		select {
		case <-tick.C:
			tick.Reset(sleep.Aligned(scanInterval))
			r.remember()
			r.scan()
			if time.Since(r.routesRead) >= routeInterval {
				r.routesRead = time.Now()
				r.each((*station).addKnown)
			}
		case <-ctx.Done():
			r.remember()
			return nil
		}
	}
}

func (r *Radios) scan() {
	present, before := r.cfg.Interfaces(), r.all()
	var now []*station
	for _, s := range before {
		if slices.ContainsFunc(present, s.same) {
			now = append(now, s)
		} else {
			s.stop()
		}
	}
	for _, i := range present {
		if slices.ContainsFunc(now, func(s *station) bool { return s.same(i) }) || i.Addr.Addr().Is6() && i.Routes == nil {
			continue
		}
		socket, err := i.Open()
		if err == nil {
			now = append(now, r.newStations(i, socket)...)
		} else if !r.failed[i.Name] && i.Addr.Addr().Is4() { // a new IPv6 address cannot be bound at once
			r.failed[i.Name] = true
			r.cfg.Log.Warn("interface cannot be measured and uses unicast links", "interface", i.Name, "err", err)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stations = now
	if !slices.Equal(before, now) {
		signal(r.shared.changed)
	}
}

// newStations returns the station of an IPv4 subnet, and the routed station of any interface.
func (r *Radios) newStations(i Interface, socket Socket) (list []*station) {
	if i.Addr.Addr().Is4() {
		s := newStation(i, socket, r.cfg, &r.shared)
		s.remembered = r.memory.verdicts[memoryKey(i)]
		list = append(list, s)
	}
	if i.Routes == nil {
		return list
	}
	s := newRoutedStation(i, socket, len(list) > 0, r.cfg, &r.shared)
	s.look = func() surroundings { return r.surroundingsOf(s) }
	if len(list) > 0 {
		list[0].beyond = s.fanout
	}
	for ip, v := range r.memory.hosts(i) {
		s.paths.addRemembered(ip, v.RateBps, s.started)
	}
	s.addKnown()
	return append(list, s)
}

func (r *Radios) all() []*station {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stations
}

// each calls f for every station, with its lock held.
func (r *Radios) each(f func(*station)) {
	for _, s := range r.all() {
		s.mu.Lock()
		f(s)
		s.mu.Unlock()
	}
}

// at calls f for the station of the subnet that another host is on: where the host was heard,
// else by its address. It reports false if the host is beyond all subnets.
func (r *Radios) at(ip netip.Addr, f func(*station)) (near bool) {
	var best *station
	most, local := 0, false
	r.each(func(s *station) {
		if s.routed() {
			return
		}
		fit := 0
		if s.Addr.Contains(ip) {
			fit = 1 + s.Addr.Bits()
		}
		if s.peers.count(func(p *peer) bool { return p.addr == ip }) > 0 {
			fit += 64
		}
		if fit > most {
			best, most = s, fit
		}
		local = local || ip == s.Addr.Addr()
	})
	if best != nil && !local {
		best.mu.Lock()
		defer best.mu.Unlock()
		f(best)
	}
	return best != nil
}

// Changed receives when a mode, a channel, a claim or a route has changed. It has one reader.
func (r *Radios) Changed() <-chan struct{} { return r.shared.changed }

// SetKnown names addresses where nodes have been, the most likely first. Those in a subnet are
// probed while no beacon is heard.
func (r *Radios) SetKnown(addrs []netip.Addr) {
	first := r.shared.known.Swap(&addrs) == nil
	r.each(func(s *station) {
		if first && s.routed() {
			s.paths.awaitAnswers(time.Now())
		}
		s.addKnown()
		if first && s.met.IsZero() && s.survey.searches > 0 {
			s.survey.next = time.Now()
			signal(s.kick)
		}
	})
}

// Recheck has the interface or the path towards ip measured soon, unless it is known to be thin.
func (r *Radios) Recheck(ip netip.Addr) {
	near := r.at(ip.Unmap(), func(s *station) {
		if s.mode == Links {
			s.recheck(time.Now())
			signal(s.kick)
		}
	})
	if !near {
		r.atHost(ip.Unmap(), (*station).recheckHost)
	}
}

// Wake has all interfaces notice a change of Config.Silent.
func (r *Radios) Wake() {
	r.each(func(s *station) { signal(s.kick) })
	signal(r.shared.changed)
}

// Carried counts the bytes of a link to ip. Traffic has a fast interface measured again,
// because it would jam the channel if the rate has fallen.
func (r *Radios) Carried(ip netip.Addr, bytes uint64) {
	near := r.at(ip.Unmap(), func(s *station) {
		s.survey.carried += bytes
		if s.survey.carried >= checkBytes && s.mode == Links {
			s.survey.carried, s.survey.byTraffic = 0, true
			s.recheck(time.Now())
			signal(s.kick)
		}
	})
	if !near {
		r.atHost(ip.Unmap(), func(s *station, h *farHost) { s.carriedTo(h, bytes) })
	}
}

// Met says that a node has answered at ip. An interface or a path without a verdict is probed there.
func (r *Radios) Met(ip netip.Addr) {
	near := r.at(ip.Unmap(), func(s *station) {
		if now := time.Now(); s.met.IsZero() && now.Sub(s.survey.tried) >= checkPause {
			s.survey.tried = now
			s.request(ip.Unmap(), s.cfg.Keys()[0], now)
		}
	})
	if !near {
		r.metHost(ip.Unmap())
	}
}

// A Path is how a host is reached.
type Path struct {
	Mode      Mode
	RateBps   uint64
	Pinged    bool // dials and gossip wait until a neighbour answers
	Silent    bool
	Congested bool // the rate seems to have fallen: unicast has to stop so that it can be measured
	Shared    bool // the broadcast link has neighbours here
	Unicast   int  // nodes here that do not take part in it
	Neighbour bool // the host takes part
	Ours      bool // a unicast node that this node serves
	Taken     bool // a unicast node that a neighbour serves
}

// Open reports whether gossip and dials for mail may go there.
func (p Path) Open() bool { return !p.Silent && (!p.Mode.Quiet() && !p.Pinged || p.Ours) }

// Path returns the path to a host.
func (r *Radios) Path(ip netip.Addr) (p Path) {
	ip = ip.Unmap()
	near := r.at(ip, func(s *station) {
		p = Path{Mode: s.mode, Silent: s.silent(), RateBps: max(s.presumedRate(), s.observed.RateBps), Pinged: s.pings(ip), Congested: s.congested(time.Now()), Shared: len(s.neighbours) > 0}
		_, p.Ours = s.claims.own[ip]
		_, p.Taken = s.claims.others[ip]
		if peer := s.peers.latest(func(p *peer) bool { return p.addr == ip }); peer != nil && s.neighbours[peer.Node] {
			p.Neighbour, p.Taken = !p.Ours, p.Taken && !s.broadcasts(ip, peer.Node, time.Now())
		}
		p.Unicast = len(s.claims.others) + len(s.claims.list())
	})
	if !near {
		r.atHost(ip, func(s *station, h *farHost) { p = s.hostPath(h) })
	}
	return p
}

// Addr returns where a channel neighbour takes links, if a beacon of it was heard.
func (r *Radios) Addr(node ShortID) (at netip.AddrPort) {
	r.each(func(s *station) {
		if p := s.peers.latest(func(p *peer) bool { return p.Node == node && p.meshPort != 0 }); p != nil && s.neighbours[node] {
			at = netip.AddrPortFrom(p.addr, p.meshPort)
		}
	})
	return at
}

// Channels lists the channels on which the broadcast link is to run.
func (r *Radios) Channels() (out []*Channel) {
	r.each(func(s *station) {
		if s.channel != nil {
			out = append(out, s.channel)
		}
	})
	return out
}

// Status describes the subnet of an interface, or its routed paths.
type Status struct {
	Name    string // the interface; for routed paths followed by "/routed" or "/ipv6"
	Mode    Mode
	Held    bool         // the paths to some hosts are not open
	RateBps uint64       // 0 if not measured
	Unicast []netip.Addr // nodes on a broadcast channel that do not take part in it
	Blocks  []Block

	Unmeasured bool // neighbours answer beacons but no measurement, so the interface is presumed to be thin
	Jammed     bool // a fast interface has become so slow that its queues have to drain first

	Interface string
	Routed    bool
	Saturated []netip.Addr // hosts on routed paths whose queues stay full
}

// Status describes all subnets, and the routed paths of an interface if one is thin or saturated.
func (r *Radios) Status() (out []Status) {
	r.each(func(s *station) {
		if s.routed() {
			if st, ok := s.routedStatus(time.Now()); ok {
				out = append(out, st)
			}
			return
		}
		unicast := slices.Collect(maps.Keys(s.claims.others))
		for _, a := range s.claims.list() {
			unicast = append(unicast, netip.AddrFrom4(a))
		}
		slices.SortFunc(unicast, netip.Addr.Compare)
		now := time.Now()
		out = append(out, Status{
			Name: s.Name, Interface: s.Name, Mode: s.mode, Held: s.mode.Quiet() || s.pinging || s.silent(), RateBps: s.survey.rate, Unicast: unicast, Blocks: s.blocks(unicast),
			Unmeasured: s.presumedThin(now) && s.beacons.twoWay && !now.Before(s.hold), Jammed: s.congested(now),
		})
	})
	return out
}
