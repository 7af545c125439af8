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

// A post is the work of the node that an agreement names. On other nodes nothing of it runs.
type post struct {
	b       *Border
	exports *exports
	served  *served // nil until this node is a border
	running sync.WaitGroup

	mu       sync.Mutex
	gates    map[identity.NetworkID]*gate
	listener net.Listener
	deaf     error // why there is none
}

// A gate leads to one other network.
type gate struct {
	*post
	network identity.NetworkID
	imports *imports

	sent, received atomic.Uint64
	told           atomic.Pointer[federation.Sum] // the agreement whose parting the other side has

	meeting sync.Mutex // one crossing runs at a time
	state   sync.Mutex
	now     *crossing
	end     context.CancelFunc
	first   bool // now was dialled by the border with the lower id
	since   time.Time
	last    time.Time // when there was a crossing, by the node's clock
}

func newPost(b *Border) *post {
	return &post{b: b, exports: &exports{b: b, rolls: map[federation.Sum]roll{}}, gates: map[identity.NetworkID]*gate{}}
}

// open tells whether this node has anything to say to the other border.
func (g *gate) open(l *link) bool {
	if l.Pact.Ours.Border != g.b.self() {
		return false
	}
	told := g.told.Load()
	return !l.over() || l.state == parted && !l.TheyParted && g.b.Now().Before(l.Until()) && (told == nil || *told != l.Sum())
}

// follow opens and shuts what the agreements ask for. It is called by one at a time.
func (p *post) follow(ctx context.Context, v *view) (err error) {
	mine := slices.DeleteFunc(slices.Clone(v.links), func(l *link) bool { return l.Pact.Ours.Border != p.b.self() || len(l.notes) == 0 })
	if p.served == nil && len(mine) > 0 {
		events := p.b.Agent.Events() // before anything is watched
		if p.served, err = loadServed(p.b); err != nil {
			events.Close()
			return err
		}
		p.running.Go(func() { p.hear(ctx, events) })
	}
	if p.served == nil {
		return nil
	}
	listens := false
	for _, l := range mine {
		g := p.gate(l.network())
		if g == nil {
			g = &gate{post: p, network: l.network()}
			if g.imports, err = loadImports(p.b, l.network()); err != nil {
				return err
			}
			p.mu.Lock()
			p.gates[g.network] = g
			p.mu.Unlock()
			p.running.Go(func() { g.dial(ctx) })
		}
		if c := g.crossing(); c != nil {
			c.poke() // it ends by itself
		}
		listens = listens || g.open(l)
	}
	p.listen(ctx, listens)
	return p.served.listen(ctx, mine)
}

func (p *post) close() {
	p.listen(context.Background(), false)
	p.running.Wait()
}

func (p *post) gate(network identity.NetworkID) *gate {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.gates[network]
}

func (g *gate) crossing() *crossing {
	if g == nil {
		return nil
	}
	g.state.Lock()
	defer g.state.Unlock()
	return g.now
}

// hear acts on what the agent tells.
func (p *post) hear(ctx context.Context, events *mesh.Subscription) {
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
			p.each(func(c *crossing) { c.gone(e.ID) })
		case mesh.BlobProgress:
			p.each(func(c *crossing) { c.files.grown(e.Root) })
		case mesh.BlobComplete:
			p.each(func(c *crossing) { c.files.grown(e.Root) })
		}
	}
}

func (p *post) arrived(ctx context.Context, e mesh.Arrived) error {
	notes, mail := p.served.whose(e.Tag)
	if !notes.IsZero() {
		tag, err := p.served.take(ctx, notes, e.ID)
		if c := p.gate(notes).crossing(); err == nil && c != nil {
			return c.offerTag(tag) // what a user of this node has opened is not announced again
		}
		return err
	}
	if c := p.gate(mail).crossing(); c != nil {
		if r, err := p.b.Store.Bundle(e.ID); err == nil {
			c.offerRecord(r)
		}
	}
	return nil
}

func (p *post) each(do func(*crossing)) {
	p.mu.Lock()
	var all []*crossing
	for _, g := range p.gates {
		if c := g.crossing(); c != nil {
			all = append(all, c)
		}
	}
	p.mu.Unlock()
	for _, c := range all {
		do(c)
	}
}

// bothDial is for how long a crossing that the lower id has dialled stands against one of the other's.
const bothDial = 5 * time.Second

// meet runs a crossing in place of the one before, which may be dead without anybody knowing.
func (g *gate) meet(ctx context.Context, conn net.Conn, l *link, dialled bool) {
	defer conn.Close()
	first := dialled == (g.b.self().Compare(l.Pact.Theirs.Border) < 0)
	run, end := context.WithCancel(ctx)
	defer end()
	c := newCrossing(g, conn, l.Sum())
	g.state.Lock()
	if g.now != nil && g.first && !first && time.Since(g.since) < bothDial {
		g.state.Unlock()
		return
	}
	if g.now != nil {
		g.end()
	}
	g.now, g.end, g.first, g.since = c, end, first, time.Now()
	g.state.Unlock()

	g.meeting.Lock()
	defer g.meeting.Unlock()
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
	if g.last = g.b.Now(); g.now == c {
		g.now = nil
	}
}
