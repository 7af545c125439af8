package node

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/media/cascade"
	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/mesh/wake"
	"outrider/node/admin"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/calls"
	"outrider/node/cameras"
	"outrider/node/chat/users"
	"outrider/node/control"
	"outrider/node/disk"
	"outrider/node/fleet"
	"outrider/node/home"
	"outrider/node/internal/admin/activity"
	"outrider/node/internal/admin/archivefeed"
	"outrider/node/internal/admin/audit"
	"outrider/node/internal/admin/capture"
	"outrider/node/internal/base/paths"
	"outrider/node/internal/base/sleep"
	"outrider/node/internal/directory"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/apitoken"
	"outrider/node/internal/identity/credentials"
	"outrider/node/internal/identity/linking"
	"outrider/node/internal/identity/trust"
	"outrider/node/internal/messaging/pocket"
	"outrider/node/internal/messaging/textbridge"
	"outrider/node/internal/monitor"
	"outrider/node/internal/timekeeper"
	"outrider/node/internal/transport/gateway"
	"outrider/node/internal/transport/nettime"
	"outrider/node/internal/transport/packetradio"
	"outrider/node/live"
	"outrider/node/mail"
	"outrider/node/nets"
	"outrider/node/reach"
	"outrider/node/rules"
	"outrider/node/stick"
	"outrider/node/tak"
	"outrider/node/typing"
	"outrider/node/uplink"
	"outrider/offline/roster"
	"outrider/store"
)

// A member is a node that knows its network's root record, which holds the public root key, and
// so can authenticate peers. It holds the running components and has no state of its own.
type member struct {
	*Node

	root    *identity.RootRecord
	store   *store.Store
	roster  *roster.Roster // the known certificates and revocations
	agent   *mesh.Shell    // the mesh agent, which stores and forwards encrypted messages
	reach   *reach.Reach   // known peers and dialling
	paths   *paths.Service // the path to any set of readers
	radios  *packetradio.Service
	texts   *textbridge.Service
	chat    *users.Service
	post    *mail.Post          // adapts chat to the mesh agent
	control *control.Replicator // replicates certificates, revocations and policies
	people  directory.People
	where   *live.Shares // live position sharing
	unlocks *tak.Unlocks
	tokens  *apitoken.Store
	pocket  *pocket.Service
	rules   *rules.Rules   // the policies in force
	border  *border.Border // the federation gateway
	feed    *archivefeed.Service
	seals   *archive.Notaries // sign archives
	bridge  *tak.Service      // turns the TAK bridge on and off
	core    *uplink.Uplink    // the connection to the core (optional relay servers); nil if none is configured
	unit    *gateway.Service  // shares one node's connection to the core with the other nodes of its mesh
	bus     *cascade.Bus      // carries live media frames between nodes
	typing  *typing.Signs     // typing indicators
	nets    *nets.Nets        // push-to-talk
	calls   *calls.Calls      // nil if calls are disabled
	cameras *cameras.Cameras  // nil if calls are disabled

	accounts *admin.Accounts
	linking  *linking.Service
	signOuts *credentials.Orders
	expiry   *credentials.Expiry
	guard    *access.Guard
	admin    *admin.Office
	audit    *audit.Service
	disk     *disk.Watch // detects disk failure
	activity activity.Observer
	fleet    *fleet.Manager
	eraser   *capture.Eraser

	conditions  wake.Signal // see followConditions
	hosted      directory.Guarded
	secrets     *trust.Secrets
	rotation    *trust.Rotation
	revocations *trust.Revocations
	time        *timekeeper.Keeper
	netTime     *nettime.Service
	drives      *stick.Host // syncs with USB drives
	monitor     *monitor.Member
}

// newMember opens the store and creates all components, but starts none.
func (n *Node) newMember(m *home.Membership) (*member, error) {
	root, err := identity.ParseRoot(m.Root)
	if err != nil {
		return nil, fmt.Errorf("node: up: %w", err)
	}
	mem := &member{Node: n, root: root}
	if mem.store, err = store.Open(n.home.Place("db"), n.storeOptions()); err != nil {
		return nil, fmt.Errorf("node: up: %w", err)
	}
	if err := mem.assemble(m); err != nil {
		return nil, errors.Join(err, mem.store.Close())
	}
	return mem, nil
}

// run runs all components until ctx ends or one fails. It calls ready once the node serves requests.
func (n *member) run(ctx context.Context, m *home.Membership, ready func(Ready)) error {
	if err := n.store.StartStaging(); err != nil {
		return err
	}
	events, notes := n.agent.Events(), n.agent.Events() // subscribe before the agent runs, so that no event is missed
	n.silence.Attach(n.silenceHooks())
	outer := ctx
	var agentErr error
	g, ctx := errgroup.WithContext(ctx)
	if !n.startJournal() {
		g.Go(func() error { return n.retryJournal(ctx) })
	}
	g.Go(func() error { return n.time.KeepFloor(ctx) })
	g.Go(func() error { n.clock.WatchSteps(ctx, n.systemClock); return nil })
	g.Go(func() error { return n.followConditions(ctx) })
	g.Go(func() error { return n.disk.Run(ctx) })
	g.Go(func() error { return n.activity.Run(ctx) })
	g.Go(func() error { return releaseStartupMemory(ctx) })
	g.Go(func() error {
		agentErr = n.agent.Run(ctx)
		return agentErr
	})
	g.Go(func() error { return n.post.Run(ctx, events) })
	g.Go(func() error { return n.paths.Run(ctx, n.observeContacts) })
	g.Go(func() error { return n.keepNearest(ctx) })
	g.Go(func() error { return n.chat.Run(ctx) })
	g.Go(func() error { return n.control.Run(ctx) })
	g.Go(func() error { return n.bridge.Run(ctx) })
	g.Go(func() error { return n.core.Run(ctx) })
	g.Go(func() error { return n.unit.Run(ctx, n.core.Backhaul()) })
	g.Go(func() error { return n.bus.Run(ctx) })
	if n.around.Bus != nil {
		n.around.Bus(n.bus)
	}
	g.Go(func() error { return n.calls.Run(ctx) })
	g.Go(func() error { return n.cameras.Run(ctx) })
	g.Go(func() error { return n.serveRTSP(ctx) })
	g.Go(func() error { return n.where.Run(ctx) })
	g.Go(func() error { return n.rotation.Run(ctx) })
	g.Go(func() error { return n.signOuts.Run(ctx) })
	g.Go(func() error { return n.expiry.Run(ctx, n.allCredentials) })
	g.Go(func() error { return n.guard.Run(ctx) })
	g.Go(func() error { return n.admin.Run(ctx) })
	g.Go(func() error { return n.time.Watch(ctx) })
	g.Go(func() error { return n.netTime.Run(ctx) })
	g.Go(func() error { return n.audit.Run(ctx) })
	g.Go(func() error { return n.feed.Run(ctx) })
	g.Go(func() error { return n.rules.Run(ctx) })
	g.Go(func() error { return n.border.Run(ctx) })
	g.Go(func() error { return n.typing.Run(ctx) })
	g.Go(func() error { return n.linking.Run(ctx) })
	g.Go(func() error { return n.fleet.Run(ctx, notes) })
	g.Go(func() error { return n.reach.Run(ctx) })
	g.Go(func() error { return n.radios.Run(ctx) })
	g.Go(func() error { return n.standby().Run(ctx) })
	g.Go(func() error { return n.texts.Run(ctx) })
	g.Go(func() error {
		server := n.server()
		if n.onServe != nil {
			n.onServe(server)
		}
		return n.listeners.Serve(ctx, server, func() { ready(n.ready(m)) }, n.reach.Ready()...)
	})
	first := g.Wait()
	return stopCause(outer, first, agentErr)
}

// stopCause returns the error that stopped the components, given the first error of any
// component and the mesh agent's error. Cancellation reaches nested contexts one at a time, so
// the agent may stop first, and another component may then fail with mesh.ErrClosed before the
// agent has returned. That error is only a symptom, and the agent's error replaces it.
func stopCause(ctx context.Context, first, agent error) error {
	if errors.Is(first, mesh.ErrClosed) && (agent != nil || ctx.Err() != nil) {
		return agent
	}
	return first
}

// releaseStartupMemory waits for start-up to finish and then returns freed memory to the
// operating system. An idle node would otherwise keep it.
func releaseStartupMemory(ctx context.Context) error {
	sleep.For(ctx, startupDuration)
	if ctx.Err() == nil {
		debug.FreeOSMemory()
	}
	return nil
}

const startupDuration = 5 * time.Second
