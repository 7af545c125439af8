package week

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"time"

	"outrider/field-tests/exercise"
	"outrider/mesh/announce"
	"outrider/mesh/cla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/crowd"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node"
	"outrider/node/reach"
)

// A road is one radio channel whose nodes move out of range and back. Announcements, probes and the
// broadcast link are the product's, and cross the channel. Packages p2p and gossip need sockets, so
// roadLinks and roadFinder stand in for them. Unlike memFinder, they learn nothing by magic: a dial to
// an absent node takes its timeout, and an absent member stays listed for a minute or two.
type road struct {
	squad   *Squad
	channel *exercise.Channel
	radio   exercise.Radio

	mu      sync.Mutex
	rand    *rand.Rand
	finders map[identity.NodeID]*roadFinder
}

// fast reports whether the radio carries unicast links. On a thin one only the broadcast link delivers.
func (r *road) fast() bool { return r.radio.Bps >= 2_000_000 }

// place sets who hears whom.
func (r *road) place(hears func(a, b int) bool) {
	r.channel.Tune(r.radio, hears)
	boards := r.squad.w.boards
	for i, a := range boards {
		for j, b := range boards[:i] {
			r.squad.w.network.setInRange(a.id, b.id, r.fast() && hears(i, j))
		}
	}
}

// between returns a random duration.
func (r *road) between(least, most time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	return least + time.Duration(r.rand.Int64N(int64(most-least)))
}

// equip puts node i on the road, until ctx ends.
func (r *road) equip(ctx context.Context, i int, o *node.Options) {
	port := &sharedPort{Port: r.channel.Open(i), probes: make(chan datagram, 256), announcements: make(chan datagram, 256)}
	go port.sort(ctx)
	addr := r.channel.Prefix(i)
	o.Config.Gossip.Announce = true
	o.Around.Interfaces = func() []node.Interface {
		return []node.Interface{{Name: "air", Addr: addr, MTU: 1500, Open: func() (node.Socket, error) { return port, nil }}}
	}
	o.Around.Announcements = &announce.Medium{Iface: "air", Addr: addr, Send: port.announce, Recv: port.nextAnnouncement}
	o.Around.Finder = r.finder
	o.Around.Links = func(c p2p.Config) (reach.Links, error) {
		l, err := r.squad.w.network.links(c)
		return &roadLinks{endpoint: l.(*endpoint), road: r, dials: make(chan struct{}, parallelDials)}, err
	}
}

type datagram struct {
	data []byte
	from netip.AddrPort
	at   time.Time
}

// A sharedPort divides what a radio receives between the socket of probes and that of announcements.
type sharedPort struct {
	*exercise.Port
	probes, announcements chan datagram
}

func (p *sharedPort) sort(ctx context.Context) {
	for {
		b, from, at, err := p.Port.Recv(ctx)
		if err != nil {
			return
		}
		socket := p.probes
		if from.Port() == announce.Port {
			socket = p.announcements
		}
		select {
		case socket <- datagram{b, from, at}:
		default:
		}
	}
}

func nextDatagram(ctx context.Context, socket <-chan datagram) (datagram, error) {
	select {
	case d := <-socket:
		return d, nil
	case <-ctx.Done():
		return datagram{}, ctx.Err()
	}
}

// Recv implements node.Socket.
func (p *sharedPort) Recv(ctx context.Context) ([]byte, netip.AddrPort, time.Time, error) {
	d, err := nextDatagram(ctx, p.probes)
	return d.data, d.from, d.at, err
}

func (p *sharedPort) nextAnnouncement(ctx context.Context) ([]byte, netip.Addr, error) {
	d, err := nextDatagram(ctx, p.announcements)
	return d.data, d.from.Addr(), err
}

func (p *sharedPort) announce(packet []byte) error {
	return p.Send(packet, netip.AddrPortFrom(netip.AddrFrom4([4]byte{224, 0, 0, 254}), announce.Port))
}

// The timings of package p2p.
const (
	parallelDials = 4
	handshakeTime = 200 * time.Millisecond // four round trips of the channel
)

// resendPauses are the pauses after each first packet of a dial. Together they are its timeout.
var resendPauses = []time.Duration{time.Second, 2 * time.Second, 2 * time.Second}

// roadLinks is an endpoint whose dials take time.
type roadLinks struct {
	*endpoint
	road  *road
	dials chan struct{}
}

// Ask implements reach.Links.
func (l *roadLinks) Ask(ctx context.Context, addr string) (identity.NodeID, []byte, error) {
	boards := l.road.squad.w.boards
	i := slices.IndexFunc(boards, func(b *board) bool { return l.road.addr(b.id) == crowd.Of(addr) })
	if i < 0 {
		return l.endpoint.Ask(ctx, addr)
	}
	select {
	case <-time.After(handshakeTime):
	case <-ctx.Done():
		return identity.NodeID{}, nil, ctx.Err()
	}
	peer := boards[i].id
	if o, err := l.find(peer); err == nil && o.config.Path(l.road.addr(l.self)).Refuse {
		return identity.NodeID{}, nil, cla.ErrRefused
	}
	root, err := l.FetchRoot(ctx, peer, nil)
	return peer, root, err
}

// Dial implements cla.Layer.
func (l *roadLinks) Dial(ctx context.Context, peer identity.NodeID, addrs []string) error {
	select {
	case l.dials <- struct{}{}:
		defer func() { <-l.dials }()
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, pause := range resendPauses {
		answered := l.network.inRange(l.self, peer)
		if answered {
			pause = handshakeTime
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return ctx.Err()
		}
		if answered {
			return l.endpoint.Dial(ctx, peer, addrs)
		}
	}
	return fmt.Errorf("week: dial %s: %w", peer.Short(), cla.ErrUnreachable)
}

// Probe ends a link whose peer is out of range, as p2p.Layer does.
func (l *roadLinks) Probe(peer identity.NodeID) {
	if !l.network.inRange(l.self, peer) {
		l.network.net.Cut(l.self, peer)
	}
}

// A roadFinder models package gossip. The road's lock guards its maps.
type roadFinder struct {
	memFinder
	road    *road
	config  gossip.Config
	changes chan gossip.Change
	sighted chan identity.NodeID

	heard   map[identity.NodeID]time.Time // every node that was a member, and when it was last heard
	expires map[identity.NodeID]time.Time // the members, and when each is dropped unless it answers a probe
}

func (r *road) finder(c gossip.Config) (reach.Finder, error) {
	f := &roadFinder{
		memFinder: memFinder{network: r.squad.w.network, self: c.Self, ready: make(chan struct{})}, road: r, config: c,
		changes: make(chan gossip.Change, 1), sighted: make(chan identity.NodeID, 1),
		heard: map[identity.NodeID]time.Time{}, expires: map[identity.NodeID]time.Time{},
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finders[c.Self] = f
	return f, nil
}

func (r *road) addr(id identity.NodeID) netip.Addr {
	return exercise.Addr(slices.IndexFunc(r.squad.w.boards, func(b *board) bool { return b.id == id }))
}

// Run implements reach.Finder. In each turn it probes the members, and tries one silent node.
func (f *roadFinder) Run(ctx context.Context) error {
	close(f.ready)
	interval := f.config.Profile.RejoinInterval
	turn := time.NewTimer(f.road.between(0, interval))
	defer turn.Stop()
	for {
		select {
		case id := <-f.sighted:
			f.join(id)
		case <-turn.C:
			f.probe()
			if silent := f.Remembered(); len(silent) > 0 {
				f.join(silent[f.road.between(0, time.Duration(len(silent)))].ID)
			}
			turn.Reset(f.road.between(interval*3/4, interval*5/4))
		case <-ctx.Done():
			return nil
		}
	}
}

func (f *roadFinder) reaches(id identity.NodeID) bool {
	return f.network.inRange(f.self, id) && f.config.Permit(f.road.addr(id), false)
}

func (f *roadFinder) probe() {
	for _, nb := range f.Members() {
		answers, expires := f.reaches(nb.ID), time.Now().Add(f.road.between(time.Minute, 2*time.Minute))
		f.road.mu.Lock()
		if answers {
			f.heard[nb.ID], f.expires[nb.ID] = time.Now(), expires
		} else if time.Now().After(f.expires[nb.ID]) {
			delete(f.expires, nb.ID)
			f.changed()
		}
		f.road.mu.Unlock()
	}
}

// join merges the member lists of two nodes. Their members learn of it with the next round of gossip.
func (f *roadFinder) join(id identity.NodeID) {
	if f.Sees(id) || !f.reaches(id) {
		return
	}
	time.Sleep(handshakeTime)
	f.road.mu.Lock()
	other := f.road.finders[id]
	all := slices.Concat([]identity.NodeID{f.self, id}, slices.Collect(maps.Keys(f.expires)), slices.Collect(maps.Keys(other.expires)))
	f.add(all)
	other.add(all)
	f.heard[id], other.heard[f.self] = time.Now(), time.Now()
	f.road.mu.Unlock()
	time.Sleep(f.config.Profile.GossipInterval)
	f.road.mu.Lock()
	defer f.road.mu.Unlock()
	for _, member := range all {
		if f.network.inRange(f.self, member) {
			f.road.finders[member].add(all)
		}
	}
}

// add makes nodes members. The caller holds the road's lock.
func (f *roadFinder) add(ids []identity.NodeID) {
	for _, id := range ids {
		if _, live := f.expires[id]; live || id == f.self {
			continue
		}
		if _, known := f.heard[id]; !known {
			f.heard[id] = time.Time{}
		}
		f.expires[id] = time.Now().Add(time.Minute)
		f.changed()
	}
}

func (f *roadFinder) changed() {
	select {
	case f.changes <- gossip.Change{}:
	default:
	}
}

func (f *roadFinder) list(live bool) (out []gossip.Neighbour) {
	f.road.mu.Lock()
	defer f.road.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(f.heard), identity.NodeID.Compare) {
		if _, is := f.expires[id]; is == live {
			addr := netip.AddrPortFrom(f.road.addr(id), uint16(f.config.MeshPort))
			out = append(out, gossip.Neighbour{ID: id, Addrs: []string{addr.String()}, LastHeard: f.heard[id]})
		}
	}
	return out
}

// Sees implements reach.Finder.
func (f *roadFinder) Sees(id identity.NodeID) bool {
	f.road.mu.Lock()
	defer f.road.mu.Unlock()
	_, live := f.expires[id]
	return live
}

// Around implements reach.Finder.
func (f *roadFinder) Around() int {
	f.road.mu.Lock()
	defer f.road.mu.Unlock()
	return len(f.expires)
}

// Sighted implements reach.Finder.
func (f *roadFinder) Sighted(id identity.NodeID, _ netip.AddrPort) {
	select {
	case f.sighted <- id:
	default:
	}
}

func (f *roadFinder) Members() []gossip.Neighbour    { return f.list(true) }
func (f *roadFinder) Remembered() []gossip.Neighbour { return f.list(false) }
func (f *roadFinder) Changes() <-chan gossip.Change  { return f.changes }
