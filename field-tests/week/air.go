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

// An air is what the nodes of a unit hear each other through: links in memory,
// which two nodes have only if each admits the other, as over IP.
type air struct {
	net *memcla.Network

	mu    sync.Mutex
	ends  map[identity.NodeID]*end    // of nodes that run
	reach map[[2]identity.NodeID]bool // who is in reach of whom, both orders
	ended uint64                      // bytes sent on links that have ended

	// linkTimeout is how long a link outlasts the parting of its nodes, and carries nothing. Set it before nodes run.
	linkTimeout time.Duration
}

func newAir(seed uint64) *air {
	return &air{
		net:   memcla.NewNetwork(seed, memcla.Options{RateBps: 10_000_000, Delay: 2 * time.Millisecond}),
		ends:  map[identity.NodeID]*end{},
		reach: map[[2]identity.NodeID]bool{},
	}
}

// set brings two nodes into reach of each other, or out of it, at once.
func (a *air) set(x, y identity.NodeID, near bool) {
	a.mu.Lock()
	a.reach[[2]identity.NodeID{x, y}], a.reach[[2]identity.NodeID{y, x}] = near, near
	a.mu.Unlock()
	if near || a.linkTimeout == 0 {
		a.net.SetLink(x, y, near)
	}
}

func (a *air) near(x, y identity.NodeID) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.reach[[2]identity.NodeID{x, y}]
}

// A stallingLink holds frames back while its nodes are apart, and ends after the air's linkTimeout, as TCP does.
type stallingLink struct {
	cla.Link
	end *end
}

// Recv implements cla.Link.
func (l stallingLink) Recv(ctx context.Context) ([]byte, error) {
	frame, err := l.Link.Recv(ctx)
	for since := time.Now(); !l.end.air.near(l.end.self, l.Peer()); {
		if time.Since(since) >= l.end.air.linkTimeout {
			l.end.air.net.Cut(l.end.self, l.Peer())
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

// silence cuts a node off at once. It is heard again when it runs anew.
func (a *air) silence(id identity.NodeID) {
	a.mu.Lock()
	delete(a.ends, id)
	a.mu.Unlock()
	for _, o := range a.around(id) {
		a.net.Cut(id, o.self)
	}
}

// around returns the running nodes in reach of one.
func (a *air) around(id identity.NodeID) (out []*end) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for other, e := range a.ends {
		if other != id && a.reach[[2]identity.NodeID{id, other}] {
			out = append(out, e)
		}
	}
	slices.SortFunc(out, func(x, y *end) int { return x.self.Compare(y.self) })
	return out
}

// traffic returns the bytes that all links have carried.
func (a *air) traffic() uint64 {
	a.mu.Lock()
	total, ends := a.ended, slices.Collect(maps.Values(a.ends))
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

// An end is a running node's part of the air. It is the node's links and its
// finder of neighbours.
type end struct {
	*memcla.Layer
	air  *air
	self identity.NodeID
	c    p2p.Config

	mu    sync.Mutex
	links map[identity.NodeID]cla.Link
	jobs  sync.WaitGroup
}

var _ reach.Links = (*end)(nil)

func (a *air) links(c p2p.Config) (reach.Links, error) {
	id := c.Key.Public().NodeID()
	return &end{Layer: a.net.Layer(id), air: a, self: id, c: c, links: map[identity.NodeID]cla.Link{}}, nil
}

// Run implements cla.Layer.
func (e *end) Run(ctx context.Context, serve func(context.Context, cla.Link)) error {
	e.air.mu.Lock()
	e.air.ends[e.self] = e
	e.air.mu.Unlock()
	defer func() {
		e.air.mu.Lock()
		if e.air.ends[e.self] == e {
			delete(e.air.ends, e.self)
		}
		e.air.mu.Unlock()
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
			e.air.mu.Lock()
			e.air.ended += sent
			e.air.mu.Unlock()
			e.c.Log.Debug("link broke", "peer", l.Peer().Short(), "err", broken) // as the layer says it that this stands for
		}()
		if e.air.linkTimeout > 0 {
			l = stallingLink{l, e}
		}
		serve(ctx, l)
	})
}

// find returns the other end, if it is in reach and runs.
func (e *end) find(peer identity.NodeID) (*end, error) {
	if !e.heard() {
		return nil, cla.ErrUnreachable
	}
	for _, o := range e.air.around(e.self) {
		if o.self == peer {
			return o, nil
		}
	}
	return nil, fmt.Errorf("week: dial %s: %w", peer.Short(), unanswered)
}

// What a real network says of an address where nobody is, and of a connection
// that has ended.
var (
	there      = net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address + ":7411"))
	unanswered = &net.OpError{Op: "dial", Net: "tcp", Addr: there, Err: cla.ErrUnreachable}
	broken     = &net.OpError{Op: "read", Net: "tcp", Source: there, Addr: there, Err: net.ErrClosed}
)

// heard tells whether the node is on the air: one that was killed is not.
func (e *end) heard() bool {
	e.air.mu.Lock()
	defer e.air.mu.Unlock()
	return e.air.ends[e.self] == e
}

// Dial implements cla.Layer: first the two introduce themselves.
func (e *end) Dial(ctx context.Context, peer identity.NodeID, addrs []string) error {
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
	return e.handOver(o)
}

// admit judges the other node's certificates, as this one does at its door.
func (e *end) admit(o *end) error {
	if e.c.Gate != nil && !e.c.Gate.Allowed(o.self) {
		return errors.New("the gate is shut")
	}
	_, err := e.c.Admission.Admit(o.self, o.c.Admission.Hello())
	return err
}

// handOver makes the network secrets of both equal.
func (e *end) handOver(o *end) error {
	if e.c.Secrets == nil || o.c.Secrets == nil {
		return nil
	}
	return errors.Join(e.give(o), o.give(e))
}

func (e *end) give(o *end) error {
	given, err := e.c.Secrets.Give(o.self, o.c.Secrets.Held())
	if err != nil {
		return err
	}
	return o.c.Secrets.Take(e.self, given)
}

// linked returns the other ends of all links.
func (e *end) linked() (out []*end) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, o := range e.air.around(e.self) {
		if e.links[o.self] != nil {
			out = append(out, o)
		}
	}
	return out
}

// Spread implements reach.Links.
func (e *end) Spread() {
	for _, o := range e.linked() {
		e.jobs.Go(func() {
			if e.admit(o) == nil && o.admit(e) == nil {
				_ = e.handOver(o) // the next contact tries again
			}
		})
	}
}

// Recheck implements reach.Links: whoever is admitted no longer is cut off.
func (e *end) Recheck() {
	for _, o := range e.linked() {
		if e.admit(o) != nil {
			e.air.net.Cut(e.self, o.self)
		}
	}
}

// Connected implements reach.Links.
func (e *end) Connected(peer identity.NodeID) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.links[peer] != nil
}

// FetchRoot implements reach.Links.
func (e *end) FetchRoot(_ context.Context, peer identity.NodeID, _ []string) ([]byte, error) {
	o, err := e.find(peer)
	if err != nil {
		return nil, err
	}
	raw := o.c.Admission.RootRecord()
	if raw == nil {
		return nil, errors.New("week: it has no root record")
	}
	return raw, nil
}

// Ask implements reach.Links. Nobody has an address here that could be asked.
func (*end) Ask(context.Context, string) (id identity.NodeID, root []byte, err error) {
	return id, nil, cla.ErrUnreachable
}

// Refused implements reach.Links.
func (*end) Refused() (r crowd.Report) { return r }

// TurnedAway implements reach.Links.
func (*end) TurnedAway() (crowded, refused uint64) { return 0, 0 }

// An ear finds the neighbours that are in reach.
type ear struct {
	air   *air
	self  identity.NodeID
	ready chan struct{}
}

var _ reach.Finder = (*ear)(nil)

func (a *air) finder(c gossip.Config) (reach.Finder, error) {
	return &ear{air: a, self: c.Key.Public().NodeID(), ready: make(chan struct{})}, nil
}

// Run implements reach.Finder.
func (e *ear) Run(ctx context.Context) error {
	close(e.ready)
	<-ctx.Done()
	return nil
}

// Members implements reach.Finder.
func (e *ear) Members() (out []gossip.Neighbour) {
	for _, o := range e.air.around(e.self) {
		out = append(out, gossip.Neighbour{ID: o.self, Addrs: []string{address + ":7411"}, LastHeard: time.Now()})
	}
	return out
}

// Around implements reach.Finder.
func (e *ear) Around() int { return len(e.air.around(e.self)) }

// Sees implements reach.Finder.
func (e *ear) Sees(id identity.NodeID) bool {
	return slices.ContainsFunc(e.air.around(e.self), func(o *end) bool { return o.self == id })
}

func (e *ear) Ready() <-chan struct{}                { return e.ready }
func (*ear) Remembered() []gossip.Neighbour          { return nil }
func (*ear) Changes() <-chan gossip.Change           { return nil }
func (*ear) Sighted(identity.NodeID, netip.AddrPort) {}
func (*ear) SetFormerKeys([][]byte)                  {}
func (*ear) SetKeys([][]byte) error                  { return nil }
func (*ear) Recheck()                                {}
func (*ear) Refused() []crowd.Report                 { return nil }
func (*ear) Foreign() (n uint64, last time.Time)     { return 0, time.Time{} }
