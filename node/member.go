package node

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/media/cascade"
	"outrider/mesh"
	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/api/wire"
	"outrider/node/archive"
	"outrider/node/border"
	"outrider/node/calls"
	"outrider/node/cameras"
	"outrider/node/chat/users"
	"outrider/node/control"
	"outrider/node/disk"
	"outrider/node/fleet"
	"outrider/node/home"
	"outrider/node/internal/access"
	"outrider/node/internal/apitoken"
	"outrider/node/internal/audit"
	"outrider/node/internal/credentials"
	"outrider/node/internal/gateway"
	"outrider/node/internal/linking"
	"outrider/node/live"
	"outrider/node/mail"
	"outrider/node/nets"
	"outrider/node/reach"
	"outrider/node/rules"
	"outrider/node/tak"
	"outrider/node/typing"
	"outrider/node/uplink"
	"outrider/offline/roster"
	"outrider/store"
)

// A member is a node that knows its network's root record, and so can tell
// friend from stranger. It is made whole: what may be nil is what the settings
// leave off.
type member struct {
	*Node

	keepingClock sync.Mutex // held from reading the clock's floor to writing it

	root    *identity.RootRecord
	store   *store.Store
	roster  *roster.Roster
	agent   *mesh.Shell
	reach   *reach.Reach
	chat    *users.Service
	post    *mail.Post
	control *control.Replicator
	people  people
	where   *live.Shares
	unlocks *tak.Unlocks
	tokens  *apitoken.Store
	rules   *rules.Rules
	border  *border.Border
	seals   *archive.Notaries // sign archives
	bridge  *tak.Service      // turns the TAK bridge on and off
	core    *uplink.Uplink    // nil: the settings name none
	unit    *gateway.Service
	bus     *cascade.Bus // live frames between nodes
	typing  *typing.Signs
	nets    *nets.Nets
	calls   *calls.Calls     // nil: the settings leave them off
	cameras *cameras.Cameras // nil: the same

	accounts *admin.Accounts
	linking  *linking.Service
	signOuts *credentials.Orders
	guard    *access.Guard
	admin    *admin.Office
	audit    *audit.Service
	disk     *disk.Watch
	activity observer
	fleet    *fleet.Manager

	retagging  sync.Mutex    // so that chat gets tag keys in their order
	taking     sync.Mutex    // of network secrets
	newSecrets chan struct{} // 1 deep: the network secrets have changed
	sealed     []byte        // key that gossip is sealed under, or soon will be; followSecrets' alone
	heads      string        // digest of revocations told last; applied's alone
	barred     uint64        // of the roster, when neighbours were judged last; applied's alone

	agentStatus recent[mesh.Status]
	turnedAway  recent[[]crowd.Report]
	ofNetwork   recent[[]string] // warnings
	lastCarry   atomic.Pointer[wire.HealthCarry]
	sticks      atomic.Int32 // in contact now
}

// newMember opens the store and makes all parts. Nothing runs yet.
func (n *Node) newMember(m *home.Membership) (*member, error) {
	root, err := identity.ParseRoot(m.Root)
	if err != nil {
		return nil, fmt.Errorf("node: up: %w", err)
	}
	whole := &member{Node: n, root: root, newSecrets: make(chan struct{}, 1)}
	if whole.store, err = store.Open(n.home.Place("db"), n.storeOptions()); err != nil {
		return nil, fmt.Errorf("node: up: %w", err)
	}
	if err := whole.assemble(m); err != nil {
		return nil, errors.Join(err, whole.store.Close())
	}
	return whole, nil
}

// run serves until ctx ends or a part fails.
func (n *member) run(ctx context.Context, m *home.Membership, doors *doors, ready func(Ready)) error {
	events, notes := n.agent.Events(), n.agent.Events() // before anything can happen
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return n.keepFloor(ctx) })
	g.Go(func() error { return n.disk.Run(ctx) })
	g.Go(func() error { return n.activity.counters.Run(ctx) })
	g.Go(func() error { return settleDown(ctx) })
	g.Go(func() error { return n.agent.Run(ctx) })
	g.Go(func() error { return n.post.Run(ctx, events) })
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
	g.Go(func() error { return serveRTSP(ctx, n) })
	g.Go(func() error { return n.where.Run(ctx) })
	g.Go(func() error { return n.followSecrets(ctx) })
	g.Go(func() error { return n.signOuts.Run(ctx) })
	g.Go(func() error { return n.guard.Run(ctx) })
	g.Go(func() error { return n.admin.Run(ctx) })
	g.Go(func() error { return n.watchClock(ctx) })
	g.Go(func() error { return n.audit.Run(ctx) })
	g.Go(func() error { return n.rules.Run(ctx) })
	g.Go(func() error { return n.border.Run(ctx) })
	g.Go(func() error { return n.typing.Run(ctx) })
	g.Go(func() error { return n.linking.Run(ctx) })
	g.Go(func() error { return n.fleet.Run(ctx, notes) })
	g.Go(func() error { return n.reach.Run(ctx) })
	g.Go(func() error {
		server := n.server(doors)
		if n.onServe != nil {
			n.onServe(server)
		}
		return doors.serve(ctx, server, func() { ready(n.ready(m, doors)) }, n.reach.Ready()...)
	})
	return g.Wait()
}

// settleDown gives back the memory that only starting took. It would stay with a
// node that has nothing to do.
func settleDown(ctx context.Context) error {
	sleep(ctx, settleAfter)
	if ctx.Err() == nil {
		debug.FreeOSMemory()
	}
	return nil
}

const settleAfter = 5 * time.Second

// sleep waits, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
	case <-t.C:
	}
}

func newWhereabouts(n *member) *live.Shares {
	return live.New(live.Deps{Settings: n.cfg, Chat: n.chat, Now: n.clock.Now, Log: n.log, Time: n.clock.Receive})
}
