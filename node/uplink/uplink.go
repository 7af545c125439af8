// Package uplink syncs a node with the core, the optional servers that relay encrypted bundles
// between sites. A second mesh agent in this process, the core's agent, uses the core as its
// store, and is linked to the node's agent while the core is reachable. Uploads and downloads
// are thus scheduled, accounted and verified as with any neighbour. Package carry treats a USB
// drive in the same way.
//
// The core files bundles and purge records in mailboxes, one for each recipient tag. A
// downloaded bundle or purge record is called a parcel.
//
// Start with [New] and [Uplink.Run]. [Uplink.Core] reports the state of the connection, and
// [Routes] serves it over HTTP.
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
	"outrider/mesh/wake"
	"outrider/node/config"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/gateway"
	"outrider/offline/coresync"
	"outrider/offline/coresync/way"
	"outrider/store/keep"
)

// CoreNode is the node ID under which the core appears as a neighbour. It is not derived from a
// key, so no real node can be admitted under it.
var CoreNode = identity.NodeID([]byte("outrider/v1 the core's own agent"))

// File names, intervals and limits of the uplink.
const (
	coreFolder      = "core"                 // subdirectory of the node's data directory
	reachedFile     = "reached"              // holds the time of the last contact with the core
	coreTick        = 100 * time.Millisecond // between two checks of which parcels the node has stored
	parcelTimeout   = 2 * time.Minute        // a parcel that the node has not stored after this long is postponed
	holdInterval    = 20 * time.Second       // between two requests to the core not to redeliver a parcel yet
	mailboxInterval = time.Second            // least time between two checks for changed mailboxes
	coreBytes       = 1 << 40                // effectively unlimited: the core enforces its own limit
)

// Deps holds the settings and node services that an [Uplink] needs.
type Deps struct {
	Settings config.Core // the table [core]
	Folder   string      // the node's data directory; relative paths in Settings start here
	Self     identity.NodeID
	Preset   identity.Preset
	Started  time.Time
	Agent    *mesh.Shell                   // the node's own mesh agent
	Unit     *gateway.Service              // divides the work between gateways; if nil, the uplink serves only this node
	Secret   func() identity.NetworkSecret // returns the newest network secret
	Now      func() time.Time              // the node's clock
	AtCore   func(bundle.ID)               // called when a bundle submitted on this node is at the core
	Changed  func()                        // called when the connection's state changes, and every minute
	Log      *slog.Logger

	ProxyOnly func() bool                            // whether a policy forbids direct connections; may be nil
	Policy    func() (pins []string, ways []way.Way) // the pins and proxies that policies add to the settings; may be nil
	Urgent    func(payload []byte) bool              // whether a control object goes before all messages; may be nil
	Member    *coresync.Membership                   // lets the core obey revocations; may be nil

	PolicyChanged func() <-chan struct{} // see coresync.Config; may be nil

	CertificateTime func() time.Time // see coresync.Config; may be nil

	// Dial and StreamPair replace the sockets to the core and to its agent, for tests in virtual time. They may be nil.
	Dial       func(ctx context.Context, addr string) (net.Conn, error)
	StreamPair func() (a, b pipe.Conn, err error)
}

// Uplink is a node's connection to its core. A nil *Uplink is valid, and means that no core is
// configured.
type Uplink struct {
	node Deps
	edge *coresync.Edge

	broken  error        // why the uplink cannot run, or nil
	waiting recentCount  // cached count of the items that wait to be transferred
	unique  atomic.Int64 // total size of the distinct items transferred
	repairs repairCounts

	mu           sync.Mutex
	reached      time.Time   // last contact before this process started
	agent        *mesh.Shell // the core's agent
	store        *unitStore
	session      *session // owns agent and store; all three are nil between sessions
	mailboxCount int      // number of tags that the node reads
}

// errOpsec disables the uplink under the opsec preset, because the core would learn which tags
// the node reads.
var errOpsec = errors.New("uplink: the network's preset is opsec: it tells nobody which tags it reads, so no core is used")

// New returns the uplink to the core that the settings name, or nil if they name none. It never
// fails, because a node must run without its core; status and doctor report any setup error.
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
	c.ProxyOnly = d.ProxyOnly
	c.Policy = d.Policy
	c.PolicyChanged = d.PolicyChanged
	c.Dial = d.Dial
	c.Align = sleep.AlignedTick
	c.Member = d.Member
	c.Metering = coresync.Metering{DailyBytes: int64(d.Settings.DailyMB) * 1e6, File: d.file("usage")}
	c.Metering.Minimum, _ = bundle.ParsePrecedence(d.Settings.MinPrecedence) // validated; empty is routine
	c.CertificateTime = d.CertificateTime
	u.edge, u.broken = coresync.New(c, d.Log)
	if u.broken == nil && d.Preset == identity.PresetOpsec {
		u.broken = errOpsec
	}
	return u
}

// Edge converts a node's [core] settings to the configuration of a core client. Relative paths
// are resolved against folder.
func Edge(c config.Core, folder string) coresync.Config {
	resolve := func(path string) string {
		if path == "" || filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(folder, path)
	}
	ways := c.Ways()
	for i := range ways {
		ways[i].LoginFile = resolve(ways[i].LoginFile)
	}
	return coresync.Config{
		Servers: c.Servers, SeedFile: resolve(c.SeedFile), CertFile: resolve(c.CertFile), KeyFile: resolve(c.KeyFile), CAFile: resolve(c.CAFile), Pins: c.Pins, Ways: ways,
	}
}

// file is the path of one of the uplink's own files.
func (d Deps) file(name string) string { return filepath.Join(d.Folder, coreFolder, name) }

// Run keeps the node in sync with the core until ctx ends. It returns at once if the uplink is
// nil or cannot run.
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
	g.Go(func() error { return u.reportStatus(ctx) })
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

// reportStatus calls Deps.Changed at each change of the connection and every minute. While the
// core is reachable, it also saves the time of the last contact.
func (u *Uplink) reportStatus(ctx context.Context) error {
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
		err = os.MkdirAll(u.node.file(""), 0o700)
		if err == nil {
			err = os.WriteFile(u.node.file(reachedFile), raw, 0o600) // only a hint, not worth two syncs a minute
		}
	}
	if err != nil {
		u.node.Log.Warn("cannot save the time of the last core contact", "err", err)
	}
}

// Standing reports whether the core is reachable, and when it was last reached, by the node's clock.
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

// runAgent runs one session with the given core. It returns when ctx ends, when a different
// core answers, or when refused uploads can be retried; Run then starts a new session.
func (u *Uplink) runAgent(ctx context.Context, core [16]byte) (err error) {
	ledger, err := coresync.OpenLedger(u.node.file(""), core)
	if err != nil {
		return fmt.Errorf("uplink: %w", err)
	}
	defer func() { err = errors.Join(err, ledger.Close()) }()
	_ = keep.Replace(u.node.file(idFile), core[:]) // see lastCore
	caughtUp, err := openCursor(u.node.file("mailboxes"), core, keep.Replace)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancel(ctx)
	defer end()
	c := &session{u: u, client: u.edge, core: core, ledger: ledger, cursor: caughtUp, arrived: make(chan struct{}, 1), relist: make(chan struct{}, 1)}
	down := newDownloads(u.edge, u.node.Agent.Lacks, func(root blob.Root, leaves []int) { c.agent.LeavesHere(root, leaves) })
	c.store = newCoreStore(ctx, u.edge, ledger, c.notifyAtCore, down)
	c.store.resumePurges(caughtUp.Purges())
	c.store.urgent = u.node.Urgent
	c.feed = u.edge.NewFeed(core, u.node.file("checkpoint"), feedReader{c})
	c.feed.Changed = u.node.Unit.Replanned()
	c.store.uploadedTo = func() {
		c.feed.Wake()
		c.traffic.Notify()
	}
	c.store.resumePurges(c.feed.Purges())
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
	c.feed.OnLost = c.verifier.idler.wake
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
		return c.serveConnections(ctx)
	})
	return unlessEnded(ctx, g.Wait())
}

func (u *Uplink) set(c *session, a *mesh.Shell, s *unitStore) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.session = c
	u.agent = a
	u.store = s
}

// A session is the state of one run of the core's agent. It spans reconnections to the same core.
type session struct {
	u          *Uplink
	client     mailboxClient
	feed       *coresync.Feed
	core       [16]byte         // the core's ID
	ledger     *coresync.Ledger // the items known to be at the core
	agent      *mesh.Shell
	store      *coreStore
	verifier   *verifier
	repairer   *repairer
	generation uint32 // of the network secret that the agent uses
	overBudget bool   // the link's daily budget has run out in this session
	cursor     *cursor
	selector   watchSelector
	traffic    wake.Signal   // an upload or a download may have changed which mailboxes to watch
	arrived    chan struct{} // capacity 1; signals that a parcel waits for the node
	relist     chan struct{} // capacity 1; signals that mailboxes may need listing

	mu  sync.Mutex
	all coresync.Mailboxes // all that this node reads, watched or not
}

// notifyAtCore calls Deps.AtCore for those of the bundles that were submitted on this node.
func (c *session) notifyAtCore(ids []bundle.ID) {
	for i, st := range c.u.node.Agent.Standings(ids) {
		if st.Own {
			c.u.node.AtCore(ids[i])
		}
	}
}

// serveConnections serves one connection to the core after another. It returns when the session
// must end: ctx has ended, a different core answers, or refused uploads can be retried.
func (c *session) serveConnections(ctx context.Context) error {
	for {
		up, core, err := c.u.edge.Up(ctx)
		if err != nil {
			return unlessEnded(ctx, err)
		}
		if core != c.core {
			c.u.node.Log.Warn("the core's identity has changed; uploading everything again")
			return nil
		}
		c.serveConnection(ctx, up)
		if c.canRetryUploads() {
			c.u.node.Log.Info("uploading what the core had no space or budget for")
			return nil
		}
		c.verifier.probe(probeAfterCut)
	}
}

// canRetryUploads reports whether uploads that were refused, because the core was full or the
// link's daily budget was used up, would now be accepted.
func (c *session) canRetryUploads() bool {
	st := c.u.edge.Status()
	c.overBudget = c.overBudget || st.Budget > 0 && st.Used >= st.Budget
	return c.store.refusedFull.Load() && c.u.edge.TakesMail() || c.overBudget && st.Used < st.Budget
}

// serveConnection runs uploads and downloads independently of each other until up, the context
// of the connection, ends, or until refused uploads can be retried.
func (c *session) serveConnection(ctx, up context.Context) {
	ctx, end := context.WithCancel(ctx)
	defer end()
	stop := context.AfterFunc(up, end)
	defer stop()
	var parts sync.WaitGroup
	defer parts.Wait()
	parts.Go(func() {
		defer end()
		c.link(ctx)
	})
	parts.Go(func() {
		defer end()
		c.download(ctx)
	})
	c.awaitRetry(ctx)
	end()
}

// awaitRetry returns when refused uploads can be retried, or ctx ends.
func (c *session) awaitRetry(ctx context.Context) {
	for ctx.Err() == nil {
		condition, refused := c.u.edge.ConditionChanged(), c.store.refusals.Next()
		if c.canRetryUploads() {
			return
		}
		select {
		case <-condition:
		case <-refused:
		case <-ctx.Done():
		}
		sleep.For(ctx, sleep.Aligned(mailboxInterval)) // a core that is nearly full changes often
	}
}

// link connects the node's agent to the core's agent, and reconnects them until ctx ends.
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

// streamPair returns the two ends of a Unix socket pair.
func streamPair() (a, b pipe.Conn, err error) {
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("uplink: %w", err)
	}
	var conns [2]*net.UnixConn
	for i, fd := range fds {
		f := os.NewFile(uintptr(fd), "core")
		c, err := net.FileConn(f) // duplicates the descriptor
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
	c.selector.Came(p)
	c.traffic.Notify()
	if c.store.known(p) { // for example, this node's own upload to a mailbox that it also reads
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
		c.store.drop(p, true) // it expired at the core
		c.u.edge.Ack(p)
		return nil
	case err != nil && !errors.Is(err, mesh.ErrExists):
		c.u.node.Log.Warn("cannot accept a delivery from the core; it is delivered again later", "bundle", p.ID, "err", err)
		c.store.drop(p, false)
		c.postpone(p)
		return nil
	}
	select {
	case c.arrived <- struct{}{}:
	default:
	}
	return nil
}

// settle runs until ctx ends. It acknowledges to the core the parcels that the node has stored,
// and postpones those that the node declines.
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
		atNode, atAgent := c.u.node.Agent.Standings(ids), c.agent.Standings(ids)
		for i, p := range parcels {
			if i < len(atNode) && i < len(atAgent) {
				c.settleOne(p, atNode[i], atAgent[i])
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// settleOne acknowledges, postpones or keeps waiting for one parcel, given its state in the
// node's agent and in the core's agent.
func (c *session) settleOne(p *spooled, atNode, atAgent mesh.Standing) {
	done := atNode.Settled()
	if p.Purge != nil {
		done = atNode.Gone()
	}
	switch {
	case done, p.Purge == nil && atAgent.State == mesh.StateSuperseded: // superseded: the node has examined the bundle and does not want it
		c.store.forget(p, true)
		c.u.edge.Ack(p.Parcel)
	case atNode.Refused(), time.Since(p.at) > parcelTimeout:
		c.store.forget(p, false)
		c.postpone(p.Parcel)
	case time.Since(p.held) > holdInterval:
		p.held = time.Now()
		c.client.Hold(p.Parcel)
	}
}

// postpone schedules a later download of a parcel that the node does not accept now. The core
// allows only a few unacknowledged parcels, and then delivers nothing more, however urgent. So
// this parcel is acknowledged too, and a later listing of its mailbox finds it again.
func (c *session) postpone(p coresync.Parcel) {
	c.store.backoffs.Add(keyOf(p))
	if c.feed != nil {
		c.feed.Retry(p.Tag(), max(c.store.backoffs.Left(keyOf(p)), backoffMin))
	}
	removed, err := c.cursor.Lacks(p.Tag())
	if err != nil {
		c.u.node.Log.Warn("cannot save which mailboxes need listing; the core delivers again", "err", err)
		return
	}
	c.client.Ack(p)
	if removed {
		c.wakeCatchUp()
	}
}

// wakeCatchUp signals catchUp that mailboxes may need listing.
func (c *session) wakeCatchUp() {
	select {
	case c.relist <- struct{}{}:
	default:
	}
}

// unlessEnded returns err, or nil if ctx has ended.
func unlessEnded(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return nil
	}
	return err
}
