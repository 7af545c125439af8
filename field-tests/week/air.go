package week

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/cla/memcla"
	"outrider/mesh/cla/p2p"
	"outrider/mesh/crowd"
	"outrider/mesh/gossip"
	"outrider/mesh/identity"
	"outrider/node/reach"
)

// A memNetwork is the simulated network between the test's nodes. Its links are in memory. As
// over IP, two nodes get a link only if each accepts the other's certificates.
type memNetwork struct {
	net *memcla.Network

	mu              sync.Mutex
	endpoints       map[identity.NodeID]*endpoint // the running nodes
	pairsInRange    map[[2]identity.NodeID]bool   // pairs of nodes that are in range, stored in both orders
	closedLinkBytes uint64                        // bytes sent on links that have ended

	// linkTimeout is how long a link stays open, carrying nothing, after its nodes move out of
	// range. Set it before nodes run.
	linkTimeout time.Duration
	// carry, if set, wraps each new link of an endpoint, and ends it when its nodes move out of
	// range. Set it before nodes run.
	carry func(*endpoint, cla.Link) cla.Link
}

func newMemNetwork(seed uint64) *memNetwork {
	return &memNetwork{
		net:          memcla.NewNetwork(seed, memcla.Options{RateBps: 10_000_000, Delay: 2 * time.Millisecond}),
		endpoints:    map[identity.NodeID]*endpoint{},
		pairsInRange: map[[2]identity.NodeID]bool{},
	}
}

// setInRange moves two nodes into or out of range of each other. With a linkTimeout or carry,
// their link stalls instead of closing at once.
func (a *memNetwork) setInRange(x, y identity.NodeID, near bool) {
	a.mu.Lock()
	a.pairsInRange[[2]identity.NodeID{x, y}], a.pairsInRange[[2]identity.NodeID{y, x}] = near, near
	a.mu.Unlock()
	stalls := a.linkTimeout > 0 || a.carry != nil
	if near || !stalls {
		a.net.SetLink(x, y, near)
	}
}

func (a *memNetwork) inRange(x, y identity.NodeID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.pairsInRange[[2]identity.NodeID{x, y}]
}

// A stallingLink holds frames back while its nodes are out of range, and closes after the
// network's linkTimeout, as TCP does.
type stallingLink struct {
	cla.Link
	endpoint *endpoint
}

// Recv implements cla.Link.
func (l stallingLink) Recv(ctx context.Context) ([]byte, error) {
	frame, err := l.Link.Recv(ctx)
	for since := time.Now(); !l.endpoint.network.inRange(l.endpoint.self, l.Peer()); {
		if time.Since(since) >= l.endpoint.network.linkTimeout {
			l.endpoint.network.net.Cut(l.endpoint.self, l.Peer())
			return nil, cla.ErrClosed
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(time.Second):
		}
	}
	return frame, err
}

// disconnect cuts all links of a node at once. The node is reachable again after a restart.
func (a *memNetwork) disconnect(id identity.NodeID) {
	a.mu.Lock()
	delete(a.endpoints, id)
	a.mu.Unlock()
	for _, o := range a.neighbours(id) {
		a.net.Cut(id, o.self)
	}
}

// neighbours returns the running nodes that are in range of id, sorted by ID.
func (a *memNetwork) neighbours(id identity.NodeID) (out []*endpoint) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for other, e := range a.endpoints {
		if other != id && a.pairsInRange[[2]identity.NodeID{id, other}] {
			out = append(out, e)
		}
	}
	slices.SortFunc(out, func(x, y *endpoint) int { return x.self.Compare(y.self) })
	return out
}

// traffic returns the bytes that all links have carried.
func (a *memNetwork) traffic() uint64 {
	a.mu.Lock()
	total, ends := a.closedLinkBytes, slices.Collect(maps.Values(a.endpoints))
	a.mu.Unlock()
	for _, e := range ends {
		e.mu.Lock()
		for _, l := range e.links {
			sent, _ := l.Counters()
			total += sent
		}
		e.mu.Unlock()
	}
	return total
}

// An endpoint is one running node's transport on the memNetwork. It implements reach.Links in
// place of package p2p.
type endpoint struct {
	*memcla.Layer
	network *memNetwork
	self    identity.NodeID
	config  p2p.Config

	mu    sync.Mutex
	links map[identity.NodeID]cla.Link
	jobs  sync.WaitGroup
}

var _ reach.Links = (*endpoint)(nil)

func (a *memNetwork) links(c p2p.Config) (reach.Links, error) {
	id := c.Key.Public().NodeID()
	return &endpoint{Layer: a.net.Layer(id), network: a, self: id, config: c, links: map[identity.NodeID]cla.Link{}}, nil
}

// Run implements cla.Layer.
func (e *endpoint) Run(ctx context.Context, serve func(context.Context, cla.Link)) error {
	e.network.mu.Lock()
	e.network.endpoints[e.self] = e
	e.network.mu.Unlock()
	defer func() {
		e.network.mu.Lock()
		if e.network.endpoints[e.self] == e {
			delete(e.network.endpoints, e.self)
		}
		e.network.mu.Unlock()
		e.jobs.Wait()
	}()
	return e.Layer.Run(ctx, func(ctx context.Context, l cla.Link) {
		e.mu.Lock()
		e.links[l.Peer()] = l
		e.mu.Unlock()
		defer func() {
			e.mu.Lock()
			delete(e.links, l.Peer())
			e.mu.Unlock()
			sent, _ := l.Counters()
			e.network.mu.Lock()
			e.network.closedLinkBytes += sent
			e.network.mu.Unlock()
			e.config.Log.Debug("link broke", "peer", l.Peer().Short(), "err", errConnClosed) // the line that the real transport logs
		}()
		if e.network.linkTimeout > 0 {
			l = stallingLink{l, e}
		}
		if e.network.carry != nil {
			l = e.network.carry(e, l)
			defer l.Close()
		}
		serve(ctx, l)
	})
}

// find returns the endpoint of peer, if peer is running and in range.
func (e *endpoint) find(peer identity.NodeID) (*endpoint, error) {
	if !e.attached() {
		return nil, cla.ErrUnreachable
	}
	for _, o := range e.network.neighbours(e.self) {
		if o.self == peer {
			return o, nil
		}
	}
	return nil, fmt.Errorf("week: dial %s: %w", peer.Short(), errDialUnanswered)
}

// Errors like those of a real network, for a dial that nobody answers and for a closed
// connection. They contain an IP address, so that tests can check its redaction.
var (
	fakeAddr          = net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address + ":7411"))
	errDialUnanswered = &net.OpError{Op: "dial", Net: "tcp", Addr: fakeAddr, Err: cla.ErrUnreachable}
	errConnClosed     = &net.OpError{Op: "read", Net: "tcp", Source: fakeAddr, Addr: fakeAddr, Err: net.ErrClosed}
)

// attached reports whether the node is on the network. A killed node is not.
func (e *endpoint) attached() bool {
	e.network.mu.Lock()
	defer e.network.mu.Unlock()
	return e.network.endpoints[e.self] == e
}

// Dial implements cla.Layer. Both nodes check each other's certificates before the link opens,
// and exchange network secrets afterwards.
func (e *endpoint) Dial(ctx context.Context, peer identity.NodeID, addrs []string) error {
	o, err := e.find(peer)
	if err != nil {
		return err
	}
	if err := errors.Join(e.admit(o), o.admit(e)); err != nil {
		return fmt.Errorf("week: dial %s: %w: %w", peer.Short(), cla.ErrRefused, err)
	}
	if err := e.Layer.Dial(ctx, peer, addrs); err != nil {
		return err
	}
	return e.exchangeSecrets(o)
}

// admit applies this node's link gate and admission check to the node of o.
func (e *endpoint) admit(o *endpoint) error {
	if e.config.Gate != nil && !e.config.Gate.Allowed(o.self) {
		return errors.New("the gate is shut")
	}
	_, err := e.config.Admission.Admit(o.self, o.config.Admission.Hello())
	return err
}

// exchangeSecrets gives each of the two nodes the network secrets that it lacks.
func (e *endpoint) exchangeSecrets(o *endpoint) error {
	if e.config.Secrets == nil || o.config.Secrets == nil {
		return nil
	}
	return errors.Join(e.giveSecrets(o), o.giveSecrets(e))
}

func (e *endpoint) giveSecrets(o *endpoint) error {
	given, err := e.config.Secrets.Give(o.self, o.config.Secrets.Held())
	if err != nil {
		return err
	}
	return o.config.Secrets.Take(e.self, given)
}

// linked returns the endpoints in range to which this node has a link.
func (e *endpoint) linked() (out []*endpoint) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, o := range e.network.neighbours(e.self) {
		if e.links[o.self] != nil {
			out = append(out, o)
		}
	}
	return out
}

// Spread implements reach.Links.
func (e *endpoint) Spread() {
	for _, o := range e.linked() {
		e.jobs.Go(func() {
			if e.admit(o) == nil && o.admit(e) == nil {
				_ = e.exchangeSecrets(o) // the next contact tries again
			}
		})
	}
}

// Recheck implements reach.Links. It cuts the links to nodes that are no longer admitted.
func (e *endpoint) Recheck() {
	for _, o := range e.linked() {
		if e.admit(o) != nil {
			e.network.net.Cut(e.self, o.self)
		}
	}
}

// Connected implements reach.Links.
func (e *endpoint) Connected(peer identity.NodeID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.links[peer] != nil
}

// FetchRoot implements reach.Links.
func (e *endpoint) FetchRoot(_ context.Context, peer identity.NodeID, _ []string) ([]byte, error) {
	o, err := e.find(peer)
	if err != nil {
		return nil, err
	}
	raw := o.config.Admission.RootRecord()
	if raw == nil {
		return nil, errors.New("week: it has no root record")
	}
	return raw, nil
}

// Ask implements reach.Links. It always fails, since simulated nodes have no addresses.
func (*endpoint) Ask(context.Context, string) (id identity.NodeID, root []byte, err error) {
	return id, nil, cla.ErrUnreachable
}

// Refused implements reach.Links.
func (*endpoint) Refused() (r crowd.Report) { return r }

// TurnedAway implements reach.Links.
func (*endpoint) TurnedAway() (crowded, refused uint64) { return 0, 0 }

// A memFinder implements neighbour discovery in place of package gossip. It reports the running
// nodes that are in range on the memNetwork.
type memFinder struct {
	network *memNetwork
	self    identity.NodeID
	ready   chan struct{}
}

var _ reach.Finder = (*memFinder)(nil)

func (a *memNetwork) finder(c gossip.Config) (reach.Finder, error) {
	return &memFinder{network: a, self: c.Key.Public().NodeID(), ready: make(chan struct{})}, nil
}

// Run implements reach.Finder.
func (e *memFinder) Run(ctx context.Context) error {
	close(e.ready)
	<-ctx.Done()
	return nil
}

// Members implements reach.Finder.
func (e *memFinder) Members() (out []gossip.Neighbour) {
	for _, o := range e.network.neighbours(e.self) {
		out = append(out, gossip.Neighbour{ID: o.self, Addrs: []string{address + ":7411"}, LastHeard: time.Now()})
	}
	return out
}

// Around implements reach.Finder.
func (e *memFinder) Around() int { return len(e.network.neighbours(e.self)) }

// Sees implements reach.Finder.
func (e *memFinder) Sees(id identity.NodeID) bool {
	return slices.ContainsFunc(e.network.neighbours(e.self), func(o *endpoint) bool { return o.self == id })
}

func (e *memFinder) Ready() <-chan struct{}                { return e.ready }
func (*memFinder) Remembered() []gossip.Neighbour          { return nil }
func (*memFinder) Changes() <-chan gossip.Change           { return nil }
func (*memFinder) Sighted(identity.NodeID, netip.AddrPort) {}
func (*memFinder) SetFormerKeys([][]byte)                  {}
func (*memFinder) SetKeys([][]byte) error                  { return nil }
func (*memFinder) Recheck()                                {}
func (*memFinder) Refused() []crowd.Report                 { return nil }
func (*memFinder) Foreign() (n uint64, last time.Time)     { return 0, time.Time{} }
