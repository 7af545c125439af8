package border

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/offline/federation"
)

// A gateway does the work of the node that an agreement names as federation gateway. On other
// nodes none of it runs.
type gateway struct {
	b       *Border
	exports *exports // builds the statements about this network's users
	served  *served  // the tags (bundle addresses) whose bundles are forwarded; nil until this node is a gateway
	running sync.WaitGroup

	mu        sync.Mutex
	gates     map[identity.NetworkID]*gate
	listener  net.Listener
	listenErr error // why the listener could not be opened
}

// A gate is the gateway's state for one other network.
type gate struct {
	*gateway
	network identity.NetworkID
	imports *imports // tracks and limits the bundles received from that network

	sent, received  atomic.Uint64                  // bytes
	endAcknowledged atomic.Pointer[federation.Sum] // the agreement whose termination the other side has acknowledged

	connectionMu   sync.Mutex         // held while a connection runs, so that only one does
	state          sync.Mutex         // guards the fields below
	current        *connection        // nil if there is none
	end            context.CancelFunc // cancels the current connection
	dialledByLower bool               // the current connection was dialled by the gateway with the lower ID
	since          time.Time          // when the current connection began
	last           time.Time          // when the last connection ended, by the node's clock
}

func newGateway(b *Border) *gateway {
	return &gateway{b: b, exports: &exports{b: b, rolls: map[federation.Sum]roll{}}, gates: map[identity.NetworkID]*gate{}}
}

// open reports whether this node has anything to exchange with the other gateway under
// agreement l. That is so in two cases: the agreement is not over, or this network has ended it
// and the other gateway has not acknowledged that yet.
func (g *gate) open(l *link) bool {
	if l.Pact.Ours.Border != g.b.self() {
		return false
	}
	acknowledged := g.endAcknowledged.Load()
	return !l.over() || l.state == parted && !l.TheyParted && g.b.Now().Before(l.Until()) && (acknowledged == nil || *acknowledged != l.Sum())
}

// follow starts and stops listening, dialling and serving tags as the agreements require. Calls
// must not overlap.
func (p *gateway) follow(ctx context.Context, v *view) (err error) {
	mine := slices.DeleteFunc(slices.Clone(v.links), func(l *link) bool { return l.Pact.Ours.Border != p.b.self() || len(l.notes) == 0 })
	if p.served == nil && len(mine) > 0 {
		events := p.b.Agent.Events() // before anything is watched
		if p.served, err = loadServed(p.b); err != nil {
			events.Close()
			return err
		}
		p.running.Go(func() { p.handleEvents(ctx, events) })
	}
	if p.served == nil {
		return nil
	}
	listens := false
	for _, l := range mine {
		g := p.gate(l.network())
		if g == nil {
			g = &gate{gateway: p, network: l.network()}
			if g.imports, err = loadImports(p.b, l.network()); err != nil {
				return err
			}
			p.mu.Lock()
			p.gates[g.network] = g
			p.mu.Unlock()
			p.running.Go(func() { g.dial(ctx) })
		}
		if c := g.activeConnection(); c != nil {
			c.wakeWriter() // it ends itself if its agreement is over
		}
		listens = listens || g.open(l)
	}
	p.listen(ctx, listens)
	return p.served.listen(ctx, mine)
}

func (p *gateway) close() {
	p.listen(context.Background(), false)
	p.running.Wait()
}

func (p *gateway) gate(network identity.NetworkID) *gate {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.gates[network]
}

func (g *gate) activeConnection() *connection {
	if g == nil {
		return nil
	}
	g.state.Lock()
	defer g.state.Unlock()
	return g.current
}

// handleEvents acts on the agent's events.
func (p *gateway) handleEvents(ctx context.Context, events *mesh.Subscription) {
	defer events.Close()
	for {
		e, err := events.Next(ctx)
		if err != nil {
			return
		}
		switch e := e.(type) {
		case mesh.Arrived:
			if err := p.arrived(ctx, e); err != nil && ctx.Err() == nil && !errors.Is(err, mesh.ErrUnknown) {
				p.b.Log.Warn("messages for another network are delayed", "err", err)
			}
		case mesh.Purged:
			p.each(func(c *connection) { c.gone(e.ID) })
		case mesh.BlobProgress:
			p.each(func(c *connection) { c.files.leavesArrived(e.Root) })
		case mesh.BlobComplete:
			p.each(func(c *connection) { c.files.leavesArrived(e.Root) })
		}
	}
}

// arrived handles a bundle with a watched tag. The bundle is either a note, which names a
// further tag to forward, or a message to offer to the other gateway.
func (p *gateway) arrived(ctx context.Context, e mesh.Arrived) error {
	noteNetwork, servedNetwork := p.served.networkOf(e.Tag)
	if !noteNetwork.IsZero() {
		tag, err := p.served.take(ctx, noteNetwork, e.ID)
		if c := p.gate(noteNetwork).activeConnection(); err == nil && c != nil {
			// Offer the bundles with this tag that are already stored. The agent would not
			// report those that a local user has already opened.
			return c.offerTag(tag)
		}
		return err
	}
	if c := p.gate(servedNetwork).activeConnection(); c != nil {
		if r, err := p.b.Store.Bundle(e.ID); err == nil {
			c.offerRecord(r, true)
		}
	}
	return nil
}

func (p *gateway) each(do func(*connection)) {
	p.mu.Lock()
	var all []*connection
	for _, g := range p.gates {
		if c := g.activeConnection(); c != nil {
			all = append(all, c)
		}
	}
	p.mu.Unlock()
	for _, c := range all {
		do(c)
	}
}

// simultaneousDialWindow settles which connection survives when both gateways dial each other
// at once. For this long after it began, a connection dialled by the gateway with the lower ID
// is not replaced by one that the other gateway dialled.
const simultaneousDialWindow = 5 * time.Second

// runConnection runs a new connection in place of the previous one, which may be dead without
// either side knowing.
func (g *gate) runConnection(ctx context.Context, conn peerConn, l *link, dialled bool) {
	defer conn.Close()
	byLower := dialled == (g.b.self().Compare(l.Pact.Theirs.Border) < 0)
	run, end := context.WithCancel(ctx)
	defer end()
	c := newConnection(g, conn, l.Sum())
	g.state.Lock()
	if g.current != nil && g.dialledByLower && !byLower && time.Since(g.since) < simultaneousDialWindow {
		g.state.Unlock()
		return
	}
	if g.current != nil {
		g.end()
	}
	g.current = c
	g.end = end
	g.dialledByLower = byLower
	g.since = time.Now()
	g.state.Unlock()

	g.connectionMu.Lock()
	defer g.connectionMu.Unlock()
	g.b.Log.Info("contact with another network", "network", g.network.Short())
	err := c.run(run)
	c.files.end(ctx)
	if errors.Is(err, errFrame) {
		g.b.Log.Warn("contact with another network ended", "network", g.network.Short(), "err", err)
	} else {
		g.b.Log.Info("contact with another network ended", "network", g.network.Short())
	}
	g.state.Lock()
	defer g.state.Unlock()
	g.last = g.b.Now()
	if g.current == c {
		g.current = nil
	}
}
