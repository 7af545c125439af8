package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"outrider/mesh/egress"
	"outrider/mesh/identity"
)

// What we chose.
const (
	watchAddrs  = 10 * time.Second // between looks at our own addresses
	leaveTime   = time.Second      // for saying goodbye, at least
	bookTime    = time.Second      // changes are gathered so long before they are written
	resolveTime = 5 * time.Second
)

// errMoved ends an instance of memberlist whose address is not ours any more.
var errMoved = errors.New("own address changed")

// Run keeps track of the nodes around until ctx ends. It can be called once.
func (g *Gossip) Run(ctx context.Context) error {
	g.mu.Lock()
	if g.ran {
		g.mu.Unlock()
		return errors.New("gossip: run: it runs once")
	}
	g.ran = true
	g.mu.Unlock()
	defer close(g.changes)
	epoch := g.loadBook()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { g.publish(ctx) })
	wg.Go(func() { g.write(ctx) })
	defer cancel() // before wg.Wait

	if g.c.Profile.Off {
		close(g.ready)
		<-ctx.Done()
		return nil
	}
	for first := true; ; first = false {
		err := g.instance(ctx, epoch, first)
		if ctx.Err() != nil {
			return nil
		}
		if !errors.Is(err, errMoved) {
			return fmt.Errorf("gossip: run: %w", err)
		}
		g.log.Info("own address changed, rejoining")
		epoch++
	}
}

// instance runs one memberlist, until ctx ends or our address changes: it
// cannot change its address in flight.
func (g *Gossip) instance(ctx context.Context, epoch uint64, first bool) error {
	t := &transport{
		self: g.self, keys: g.keys, allowed: g.allowed, met: g.met, owner: g.owner, heard: g.heard, route: g.route,
		former: g.formerKeys, links: uint16(g.c.MeshPort), directed: g.directed,
		foreign: g.lines.countUnopened, atDoor: g.atDoor, permit: g.c.Permit, stalled: func() { g.stalls.Add(1) },
		active: g.active,
	}
	if err := t.listen(g.bind); err != nil {
		return err
	}
	here := g.locate(t.port)
	t.addr = func() (netip.AddrPort, error) { return here.at, nil }
	d := &delegate{g: g}
	var err error
	if d.meta, err = g.introduce(epoch, here); err != nil {
		return errors.Join(err, t.udp.Close(), t.tcp.Close())
	}
	t.start(ctx)
	defer t.stop()
	m, err := g.create(g.memberlistConfig(t, d))
	if err != nil {
		return fmt.Errorf("memberlist: %v", err)
	}
	rctx, endRounds := context.WithCancel(context.WithoutCancel(ctx)) // the goodbye needs a round
	var rounds sync.WaitGroup
	rounds.Go(func() { g.active.runRounds(rctx, g.c.Profile.GossipInterval, func() { sendGossip(m) }) })
	defer rounds.Wait()
	defer endRounds()
	if first {
		close(g.ready)
	}
	ictx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	wg.Go(func() { g.rejoin(ictx, m) })
	wg.Go(func() { g.joinSighted(ictx, m) })
	err = g.watch(ictx, t.port, here)
	cancel()
	g.leave(t, m)
	wg.Wait()
	return err
}

// memberlistConfig returns the configuration for one instance.
func (g *Gossip) memberlistConfig(t *transport, d *delegate) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	g.c.Profile.apply(c)
	c.GossipInterval = 0 // see runRounds
	c.Name = g.self.String()
	c.BindAddr, c.BindPort, c.AdvertisePort = g.bind.Addr().String(), int(t.port), int(t.port)
	c.Transport = t
	c.Keyring = g.ring
	c.Delegate, c.Alive, c.Events, c.Ping = d, d, d, d
	c.Logger = g.lines.logger()
	return c
}

// introduce signs our metadata for an address and puts it in the book, so
// that the next start has a higher epoch.
func (g *Gossip) introduce(epoch uint64, here place) ([]byte, error) {
	m := metadata{Epoch: epoch, MeshPort: uint16(g.c.MeshPort), More: here.more, New: g.c.Profile.New}
	meta, err := signMetadata(g.c.Key, here.at, m)
	if err != nil {
		return nil, fmt.Errorf("sign metadata: %w", err)
	}
	own := Peer{ID: g.self, Gossip: []string{here.at.String()}, Addrs: m.meshAddrs(here.at), Epoch: epoch}
	if err := g.c.Book.Remember(own); err != nil { // a full disk: the clock gives the next epoch
		g.log.Warn("cannot save the list of known peers", "err", err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.at, g.ending, g.views.own = here.at, false, mark(g.self, here.at, meta)
	return meta, nil
}

// leave says goodbye and ends m with all its goroutines.
func (g *Gossip) leave(t *transport, m *memberlist.Memberlist) {
	g.mu.Lock()
	g.ending = true
	for id, mem := range g.members {
		if mem.live {
			mem.live, mem.node = false, nil
			g.changed(id)
		}
	}
	g.mu.Unlock()
	// The goodbye goes out with the next gossip; nobody there to hear it is no fault.
	_ = m.Leave(max(leaveTime, g.c.Profile.GossipInterval*5/4))
	t.stop()
	t.unblock(m)
	_ = m.Shutdown()
}

// watch returns errMoved when our addresses have changed, for two looks in a
// row, and nil when ctx ends.
func (g *Gossip) watch(ctx context.Context, port uint16, was place) error {
	tick := time.NewTicker(g.look)
	defer tick.Stop()
	last := was
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
		now := g.locate(port)
		if !now.equal(was) && now.equal(last) {
			return errMoved
		}
		last = now
	}
}

// publish tells of changes until ctx ends.
func (g *Gossip) publish(ctx context.Context) {
	for {
		select {
		case <-g.news:
		case <-ctx.Done():
			return
		}
		for {
			id, ok := g.nextDirty()
			if !ok {
				break
			}
			if c, tell := g.update(id); tell {
				select {
				case g.changes <- c:
				case <-ctx.Done():
					return
				}
			}
		}
	}
}

func (g *Gossip) nextDirty() (id identity.NodeID, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for id := range g.dirty {
		delete(g.dirty, id)
		return id, true
	}
	return id, false
}

// update notes what the book is to say about a node, and says whether there is
// something to tell.
func (g *Gossip) update(id identity.NodeID) (c Change, tell bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	m := g.members[id]
	if m == nil {
		return c, false
	}
	if m.at.IsValid() {
		m.peer = m.peer.remembered(m.ways()[0].String(), m.meshAddrs(), m.meta.Epoch)
		m.peer.ID, m.peer.LastHeard = id, m.lastHeard()
		g.behind[id] = m.peer
		select {
		case g.unsaved <- struct{}{}:
		default:
		}
	}
	c = Change{Neighbour: m.neighbour(id), Up: m.live && g.allowed(id)}
	tell = c.Up != m.told || c.Up && (c.Neighbour.New != m.fresh || !slices.Equal(m.addrs, c.Neighbour.Addrs))
	m.told, m.addrs, m.fresh = c.Up, c.Neighbour.Addrs, c.Neighbour.New
	return c, tell
}

// write keeps the book until ctx ends. When the power comes back, a hundred
// neighbours change at once: the disk is asked once for all of them.
func (g *Gossip) write(ctx context.Context) {
	for ended := false; !ended; {
		select {
		case <-g.unsaved:
		case <-ctx.Done():
		}
		gather := time.NewTimer(bookTime)
		select {
		case <-gather.C:
		case <-ctx.Done():
			ended = true
		}
		gather.Stop()
		g.mu.Lock()
		peers := slices.Collect(maps.Values(g.behind))
		clear(g.behind)
		g.mu.Unlock()
		if len(peers) == 0 {
			continue
		}
		if err := g.c.Book.Remember(peers...); err != nil {
			g.log.Warn("cannot save the list of known peers", "peers", len(peers), "err", err)
		}
	}
}

// rejoin tries silent peers and seeds, one at a time, until ctx ends.
func (g *Gossip) rejoin(ctx context.Context, m *memberlist.Memberlist) {
	g.boot(ctx, m)
	turn := time.NewTimer(jittered(g.pause()))
	defer turn.Stop()
	for {
		nudge, exchange := g.nudge, g.sync
		if g.backOff() > 0 {
			nudge, exchange = nil, nil
		}
		select {
		case <-turn.C:
		case <-nudge:
		case member := <-exchange:
			if _, err := m.Join([]string{member}); err != nil {
				g.log.Debug("lists not exchanged", "err", err)
			}
			continue
		case <-ctx.Done():
			return
		}
		g.mu.Lock()
		reboot := g.reboot
		g.reboot = false
		g.mu.Unlock()
		if reboot && g.backOff() == 0 {
			g.boot(ctx, m)
		} else {
			g.joinOne(ctx, m, g.pick(0))
		}
		turn.Reset(jittered(g.pause()))
	}
}

// sharers is how many members look for the silent as often as one alone would:
// with more, each has fewer turns, for one who finds somebody tells all.
const sharers = 4

// pause is the time between our turns.
func (g *Gossip) pause() time.Duration {
	return g.c.Profile.RejoinInterval * time.Duration(max(sharers, g.Around())) / sharers << g.backOff()
}

// backOff is how often the pause is doubled. One stream that stalls may be a node
// that hangs; several in a row are congestion.
func (g *Gossip) backOff() int32 { return min(max(g.stalls.Load()-1, 0), 3) }

// boot tries everybody once until somebody answers.
func (g *Gossip) boot(ctx context.Context, m *memberlist.Memberlist) {
	for tried := 0; ctx.Err() == nil && g.backOff() == 0; tried++ {
		addr := g.pick(tried)
		if addr == "" || g.joinOne(ctx, m, addr) {
			return
		}
	}
}

// seedTurn is how many of the book are tried at the start before a seed: most of them may
// be off or elsewhere, but not all who start together are to ask the same seed.
const seedTurn = 2

// pick chooses the next address to join after so many in vain, "" for none.
func (g *Gossip) pick(tried int) string {
	g.mu.Lock()
	defer g.mu.Unlock()
	var addrs []string
	for _, s := range g.seeds {
		if at, err := netip.ParseAddrPort(s); err == nil {
			if at == g.at || g.holds(s) {
				continue
			}
			if id := g.owners[at]; !id.IsZero() && g.members[id] != nil && (g.members[id].live || !g.allowed(id)) {
				continue
			}
		}
		addrs = append(addrs, s)
	}
	if tried == seedTurn {
		if seed := g.turns.pick(time.Now(), addrs); seed != "" {
			return seed
		}
	}
	for _, id := range g.silent() {
		for _, a := range g.members[id].peer.Gossip {
			if a != g.at.String() && !slices.Contains(addrs, a) && !g.holds(a) {
				addrs = append(addrs, a)
			}
		}
	}
	// When all start together, not everybody is to ask the same one.
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return g.turns.pick(time.Now(), addrs)
}

// holds reports whether Permit forbids joining an address. g.mu is held.
func (g *Gossip) holds(addr string) bool {
	at, err := netip.ParseAddrPort(addr)
	held := err == nil && !permits(g.c.Permit).to(at.Addr())
	g.held = g.held || held
	return held
}

// joinOne exchanges state with whoever is at addr and reports whether
// somebody was.
func (g *Gossip) joinOne(ctx context.Context, m *memberlist.Memberlist, addr string) bool {
	stalls := g.stalls.Load()
	defer g.stalls.CompareAndSwap(stalls, stalls/2) // a turn without a stall
	if addr == "" {
		return false
	}
	g.mu.Lock()
	g.turns.tried(time.Now(), addr)
	g.mu.Unlock()
	at, err := resolve(ctx, addr)
	if err == nil {
		_, err = m.Join([]string{at})
	}
	if err != nil {
		g.log.Debug("nobody joined", "err", err)
		return false
	}
	return true
}

// resolve turns "host:port" into "ip:port".
func resolve(ctx context.Context, addr string) (string, error) {
	if at, err := netip.ParseAddrPort(addr); err == nil {
		return at.String(), nil
	}
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, resolveTime)
	defer cancel()
	ips, err := egress.Resolver().LookupNetIP(ctx, "ip", host)
	if err != nil {
		return "", err
	}
	return net.JoinHostPort(ips[0].Unmap().String(), port), nil
}
