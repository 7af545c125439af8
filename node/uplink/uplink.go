// Package uplink syncs a node with the core. As with a USB drive (package carry), a
// second agent in this process uses the core as its store, and is linked to the
// node's agent while the core is reachable. Uploads and downloads are thus scheduled,
// accounted and verified as with any neighbour.
package uplink

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/cla/pipe"
	"outrider/mesh/identity"
	"outrider/node/config"
	"outrider/node/internal/gateway"
	"outrider/node/internal/sleep"
	"outrider/offline/coresync"
	"outrider/offline/coresync/way"
	"outrider/store/keep"
)

// CoreNode is the neighbour that stands for the core. It is no key's name, so
// nobody can be admitted under it.
var CoreNode = identity.NodeID([]byte("outrider/v1 the core's own agent"))

// What the way to the core waits for.
const (
	coreFolder  = "core"                 // in the node's
	reachedFile = "reached"              // when the core was, in a run before
	coreTick    = 100 * time.Millisecond // between two looks for what the node has on disk now
	corePatient = 2 * time.Minute        // for the node to take a parcel, then it is put off
	coreHold    = 20 * time.Second       // between two words that a parcel is still being taken
	coreBoxes   = time.Second            // between two looks whether the mailboxes have changed
	coreBytes   = 1 << 40                // no limit: the core has its own
)

// Deps are what the way to the core needs of the node.
type Deps struct {
	Settings config.Core // the table [core]
	Folder   string      // the node's, where files are whose settings name no other
	Self     identity.NodeID
	Preset   identity.Preset
	Started  time.Time
	Agent    *mesh.Shell                   // the node's own
	Unit     *gateway.Service              // nil: it serves this node alone
	Secret   func() identity.NetworkSecret // the newest
	Now      func() time.Time              // by the node's clock
	AtCore   func(bundle.ID)               // hears of bundles submitted here that are at the core
	Changed  func()                        // hears that the core came or went, and each minute
	Log      *slog.Logger

	ProxyOnly func() bool                            // whether a policy forbids the direct way; may be nil
	Policy    func() (pins []string, ways []way.Way) // what a policy adds to the settings; may be nil
	Urgent    func(payload []byte) bool              // whether a control object goes before all mail; may be nil

	// Dial and StreamPair replace the sockets to the core and to its agent, for tests in virtual time. They may be nil.
	Dial       func(ctx context.Context, addr string) (net.Conn, error)
	StreamPair func() (a, b pipe.Conn, err error)
}

// Uplink is a node's way to its core. A nil one is that of a node without.
type Uplink struct {
	node Deps
	edge *coresync.Edge

	broken  error // why it cannot run
	waiting recentCount
	unique  atomic.Int64 // see coreStore
	repairs repairCounts

	mu      sync.Mutex
	reached time.Time // in a run before this one
	agent   *mesh.Shell
	store   *unitStore
	session *session // of agent and store
	boxes   int
}

// errOpsec: in an opsec network nobody is told who reads what.
var errOpsec = errors.New("uplink: the network's preset is opsec: it tells nobody which tags it reads, so no core is used")

// New makes the way to the core that the settings name; nil when they name none.
// A node without its core is still a node: what is wrong is told by status and
// doctor.
func New(d Deps) *Uplink {
	if len(d.Settings.Servers) == 0 {
		return nil
	}
	if d.StreamPair == nil {
		d.StreamPair = streamPair
	}
	u := &Uplink{node: d}
	u.reached = u.readReached()
	c := Edge(d.Settings, d.Folder)
	c.ProxyOnly, c.Policy, c.Dial = d.ProxyOnly, d.Policy, d.Dial
	c.Metering = coresync.Metering{DailyBytes: int64(d.Settings.DailyMB) * 1e6, File: d.file("usage")}
	c.Metering.Minimum, _ = bundle.ParsePrecedence(d.Settings.MinPrecedence) // validated; empty is routine
	if u.edge, u.broken = coresync.New(c, d.Log); u.broken == nil && d.Preset == identity.PresetOpsec {
		u.broken = errOpsec
	}
	return u
}

// Edge says how the core is reached by the settings of a node in a folder.
func Edge(c config.Core, folder string) coresync.Config {
	at := func(path string) string {
		if path == "" || filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(folder, path)
	}
	ways := c.Ways()
	for i := range ways {
		ways[i].LoginFile = at(ways[i].LoginFile)
	}
	return coresync.Config{
		Servers: c.Servers, SeedFile: at(c.SeedFile), CertFile: at(c.CertFile), KeyFile: at(c.KeyFile), CAFile: at(c.CAFile), Pins: c.Pins, Ways: ways,
	}
}

// file is the path of one of the uplink's own files.
func (d Deps) file(name string) string { return filepath.Join(d.Folder, coreFolder, name) }

// Run serves until ctx ends.
func (u *Uplink) Run(ctx context.Context) error {
	if u == nil {
		return nil
	}
	if u.broken != nil {
		u.node.Log.Error("the core is not used", "err", u.broken)
		return nil
	}
	u.node.Agent.SetCore(CoreNode)
	u.node.Unit.Await(ctx)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return u.edge.Run(ctx) })
	g.Go(func() error { return u.tell(ctx) })
	g.Go(func() error {
		if core, ok := u.lastCore(); ok {
			if err := u.runAgent(ctx, core); err != nil {
				return err
			}
		}
		for {
			_, core, err := u.edge.Up(ctx)
			if err != nil {
				return unlessEnded(ctx, err)
			}
			if err := u.runAgent(ctx, core); err != nil {
				return err
			}
		}
	})
	return unlessEnded(ctx, g.Wait())
}

// tell keeps screens and the note of when the core was reached up to date.
func (u *Uplink) tell(ctx context.Context) error {
	minute := time.NewTicker(time.Minute)
	defer minute.Stop()
	for {
		changed := u.edge.Changed()
		if u.edge.Status().Up {
			u.writeReached()
		}
		u.node.Changed()
		select {
		case <-ctx.Done():
			if u.edge.Status().Up {
				u.writeReached()
			}
			return nil
		case <-changed:
		case <-minute.C:
		}
	}
}

func (u *Uplink) readReached() (t time.Time) {
	raw, err := os.ReadFile(u.node.file(reachedFile))
	if err == nil {
		err = t.UnmarshalText(raw)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		u.node.Log.Warn("cannot read the time of the last core contact", "err", err)
	}
	return t
}

func (u *Uplink) writeReached() {
	raw, err := u.node.Now().UTC().Truncate(time.Second).MarshalText()
	if err == nil {
		if err = os.MkdirAll(u.node.file(""), 0o700); err == nil {
			err = os.WriteFile(u.node.file(reachedFile), raw, 0o600) // only a hint, not worth two syncs a minute
		}
	}
	if err != nil {
		u.node.Log.Warn("cannot save the time of the last core contact", "err", err)
	}
}

// Standing is whether the core is in reach, and when it was last.
func (u *Uplink) Standing() (up bool, last time.Time) {
	if u == nil {
		return false, time.Time{}
	}
	if u.broken != nil {
		return false, u.reached
	}
	st := u.edge.Status()
	up = st.Up && st.Error == nil
	if st.Reached.IsZero() {
		return up, u.reached
	}
	return up, u.node.Now().Add(-time.Since(st.Reached))
}

// runAgent runs the agent of one core, until ctx ends or another core is
// reached instead.
func (u *Uplink) runAgent(ctx context.Context, core [16]byte) (err error) {
	ledger, err := coresync.OpenLedger(u.node.file(""), core)
	if err != nil {
		return fmt.Errorf("uplink: %w", err)
	}
	defer func() { err = errors.Join(err, ledger.Close()) }()
	_ = keep.Replace(u.node.file(idFile), core[:]) // see lastCore
	done, err := openCursor(u.node.file("mailboxes"), core, keep.Replace)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	c := &session{u: u, lists: u.edge, core: core, ledger: ledger, cursor: done, arrived: make(chan struct{}, 1), boxes: make(chan struct{}, 1)}
	down := newDownloads(u.edge, u.node.Agent.Lacks, func(root blob.Root, leaves []int) { c.agent.LeavesHere(root, leaves) })
	c.store = newCoreStore(ctx, u.edge, ledger, c.isThere, down)
	c.store.purgesRead(done.Purges())
	c.store.urgent, c.feed = u.node.Urgent, u.edge.NewFeed(core, u.node.file("checkpoint"), feedReader{c})
	c.store.purgesRead(c.feed.Purges())
	defer c.store.files.close()
	c.store.unique = &u.unique
	unit := newUnitStore(c.store, u.edge, u.node)
	secret := u.node.Secret()
	c.generation = secret.Generation
	c.agent = mesh.NewShell(mesh.ShellConfig{
		Self: CoreNode, Store: unit, Salt: secret.ReconcileSalt(), Generation: uint64(secret.Generation), Blind: true, ReadsAll: true,
		Limits: mesh.Limits{Bytes: coreBytes, BlobBytes: coreBytes, Ceiling: u.node.Preset.MaxDelay()}, Log: u.node.Log,
		TimeOff: func(time.Time) (time.Duration, bool) { return 0, true },
	})
	c.repairer = newRepairer(unit, u.edge.Present, &u.repairs, u.node.Log)
	c.store.uploaded = c.repairer.sentAgain
	c.verifier = newVerifier(c.repairer, u.edge.Status, u.node.file(sweepFile))
	events := u.node.Agent.Events()
	defer events.Close()
	u.set(c, c.agent, unit)
	defer u.set(nil, nil, nil)
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { c.passRechecks(ctx, events); return nil })
	g.Go(func() error { c.verifier.run(ctx); return nil })
	g.Go(func() error { c.repairer.run(ctx); return nil })
	g.Go(func() error { return c.agent.Run(ctx) })
	c.agent.SetUpstream([]identity.NodeID{u.node.Self}) // the node takes everything, whoever it is for
	g.Go(func() error { return c.settle(ctx) })
	g.Go(func() error { unit.share.run(ctx); return nil })
	g.Go(func() error { c.audit().run(ctx); return nil })
	g.Go(func() error {
		down.Run(ctx)
		return nil
	})
	g.Go(func() error {
		defer end()
		return c.contacts(ctx)
	})
	return unlessEnded(ctx, g.Wait())
}

func (u *Uplink) set(c *session, a *mesh.Shell, s *unitStore) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.session, u.agent, u.store = c, a, s
}

// A session is the life of one core's agent.
type session struct {
	u          *Uplink
	lists      lists
	feed       *coresync.Feed
	core       [16]byte
	ledger     *coresync.Ledger
	agent      *mesh.Shell
	store      *coreStore
	verifier   *verifier
	repairer   *repairer
	generation uint32
	overBudget bool // the link's daily budget has run out in this session
	cursor     *cursor
	follows    followed
	arrived    chan struct{} // 1 deep: a parcel waits for the node
	boxes      chan struct{} // 1 deep: mailboxes may need a list

	mu  sync.Mutex
	all coresync.Mailboxes // that this node reads
}

// isThere tells the users of bundles that are at the core. Theirs are those
// that were submitted here.
func (c *session) isThere(ids []bundle.ID) {
	for i, st := range c.u.node.Agent.Standings(ids) {
		if st.Own {
			c.u.node.AtCore(ids[i])
		}
	}
}

// contacts is a contact with the core after the other, until another core
// answers.
func (c *session) contacts(ctx context.Context) error {
	for {
		up, core, err := c.u.edge.Up(ctx)
		if err != nil {
			return unlessEnded(ctx, err)
		}
		if core != c.core {
			c.u.node.Log.Warn("the core's identity has changed; uploading everything again")
			return nil
		}
		c.contact(ctx, up)
		if c.roomAgain() {
			c.u.node.Log.Info("uploading what the core had no space or budget for")
			return nil
		}
		c.verifier.probe(probeAfterCut)
	}
}

// roomAgain tells whether the core takes what it had no room for, or the link no budget.
func (c *session) roomAgain() bool {
	st := c.u.edge.Status()
	c.overBudget = c.overBudget || st.Budget > 0 && st.Used >= st.Budget
	return c.store.left.Load() && c.u.edge.TakesMail() || c.overBudget && st.Used < st.Budget
}

// contact lasts as long as the connection. What goes up does not wait for what
// comes down.
func (c *session) contact(ctx, up context.Context) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	stop := context.AfterFunc(up, end)
	defer stop()
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() { defer end(); c.link(ctx) })
	parts.Go(func() { defer end(); c.download(ctx) })
	for ctx.Err() == nil && !c.roomAgain() {
		sleep.For(ctx, coreBoxes)
	}
	end()
}

// link joins the two agents.
func (c *session) link(ctx context.Context) {
	for ctx.Err() == nil {
		if s := c.u.node.Secret(); s.Generation != c.generation {
			c.generation = s.Generation
			c.agent.SetGeneration(uint64(s.Generation), s.ReconcileSalt())
		}
		near, far, err := c.u.node.StreamPair()
		if err != nil {
			c.u.node.Log.Error("no link to the core's agent", "err", err)
			return
		}
		var ends sync.WaitGroup
		ends.Go(func() {
			_ = c.agent.AddLink(ctx, pipe.New(far, nil, c.u.node.Self, cla.Info{Class: cla.LAN, Addr: "node", Version: 1}))
		})
		if err := c.u.node.Agent.AddLink(ctx, pipe.New(near, nil, CoreNode, cla.Info{Class: cla.LAN, Addr: "core", Dialled: true, Version: 1})); err != nil && ctx.Err() == nil {
			c.u.node.Log.Debug("link to the core's agent ended", "err", err)
		}
		ends.Wait()
		sleep.For(ctx, coreTick)
	}
}

// streamPair is a stream inside the process.
func streamPair() (a, b pipe.Conn, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("uplink: %w", err)
	}
	var conns [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "core")
		c, err := net.FileConn(f) // has a descriptor of its own
		f.Close()
		if err != nil {
			return nil, nil, fmt.Errorf("uplink: %w", err)
		}
		conns[i] = c.(*net.UnixConn)
	}
	return conns[0], conns[1], nil
}

// take hands a parcel to the core's agent, which offers it to the node.
func (c *session) take(ctx context.Context, p coresync.Parcel) error {
	c.follows.Came(p)
	if c.store.known(p) { // such as what was put from here into a mailbox that is read here too
		c.u.edge.Ack(p)
		return nil
	}
	c.store.take(p)
	var err error
	if p.Purge != nil {
		err = c.agent.Purge(ctx, *p.Purge)
	} else {
		err = c.agent.Submit(ctx, *p.Bundle, mesh.SubmitOptions{Budget: p.Bundle.Hop.Budget})
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case errors.Is(err, mesh.ErrLifetime):
		c.store.drop(p, true) // it died at the core
		c.u.edge.Ack(p)
		return nil
	case err != nil && !errors.Is(err, mesh.ErrExists):
		c.u.node.Log.Warn("cannot accept a delivery from the core; it is delivered again later", "bundle", p.ID, "err", err)
		c.store.drop(p, false)
		c.putOff(p)
		return nil
	}
	select {
	case c.arrived <- struct{}{}:
	default:
	}
	return nil
}

// settle acknowledges what the node has on disk, and puts off what it does
// not take.
func (c *session) settle(ctx context.Context) error {
	tick := time.NewTicker(coreTick)
	defer tick.Stop()
	for {
		ids, parcels := c.store.waiting()
		if len(ids) == 0 {
			select {
			case <-ctx.Done():
				return nil
			case <-c.arrived:
			}
			continue
		}
		here, there := c.u.node.Agent.Standings(ids), c.agent.Standings(ids)
		for i, p := range parcels {
			if i < len(here) && i < len(there) {
				c.settleOne(p, here[i], there[i])
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

func (c *session) settleOne(p *spooled, here, there mesh.Standing) {
	done := here.Settled()
	if p.Purge != nil {
		done = here.Gone()
	}
	switch {
	case done, p.Purge == nil && there.State == mesh.StateSuperseded: // the latter: the node has judged it and wants none of it
		c.store.forget(p, true)
		c.u.edge.Ack(p.Parcel)
	case here.Refused(), time.Since(p.at) > corePatient:
		c.store.forget(p, false)
		c.putOff(p.Parcel)
	case time.Since(p.held) > coreHold:
		p.held = time.Now()
		c.lists.Hold(p.Parcel)
	}
}

// putOff gives back what the node does not take now. The core waits for few
// acknowledgements at a time, and then delivers nothing more, however urgent:
// so this is acknowledged too, and a list of its mailbox finds it again.
func (c *session) putOff(p coresync.Parcel) {
	c.store.putOff.Add(keyOf(p))
	if c.feed != nil {
		c.feed.Retry(p.Tag(), max(c.store.putOff.Left(keyOf(p)), restMin))
	}
	left, err := c.cursor.Lacks(p.Tag())
	if err != nil {
		c.u.node.Log.Warn("cannot save which mailboxes need listing; the core delivers again", "err", err)
		return
	}
	c.lists.Ack(p)
	if left {
		c.lookAgain()
	}
}

// lookAgain has the mailboxes looked at that need a list.
func (c *session) lookAgain() {
	select {
	case c.boxes <- struct{}{}:
	default:
	}
}

// unlessEnded is an error, but that of a ctx that has ended.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
