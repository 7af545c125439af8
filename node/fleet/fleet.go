// Package fleet lets admins manage a network's nodes remotely: the node list, names,
// settings and update rollouts. FLEET.md has the formats and the reasons.
//
// A [Manager] connects the components. The issuer signs an admin's orders. The receiver
// passes orders and reports from the mesh to the ledger, which keeps the newest. The
// updater carries out this node's orders, the probe tests the node during a trial, and the
// reporter sends the outcome.
//
// Invariants:
//
//   - Fleet management causes no traffic until an admin issues a command.
//   - Every node reads all notes, so that any machine can become an admin's.
//   - A node's actions depend only on the newest commands and its boot state, so notes
//     may arrive twice, late and in any order.
//   - Notes are never marked as consumed: the agent tells of them again at each start.
package fleet

import (
	"context"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/home"
	"outrider/offline/roster"
	"outrider/store"
)

// A Box is what only the program that runs a node can do for it. The zero value
// reports no findings and carries out no order that needs a new start.
type Box struct {
	Examine func(context.Context) []note.Finding
	File    func() (config.Config, error) // the settings without what was pushed
	Editor  config.Editor                 // saves settings that the node changes while it runs
	Restart func()                        // ends the node, for its supervisor to start it again
}

// Deps are what a Manager needs of its node.
type Deps struct {
	Box
	Home     *home.Home
	Roster   *roster.Roster
	Agent    *mesh.Shell
	Blobs    *store.Blobs
	Clock    identity.Clock
	Settings config.Config
	Version  string
	Core     identity.NodeID // the neighbour that stands for it
	Log      *slog.Logger

	Wake   func()      // somebody may now want a link
	Stick  func() bool // whether one is in contact now
	Health func(context.Context) wire.Health
	Heard  func(context.Context) map[identity.NodeID]time.Time // neighbours and the core, when last
	NameOf func(identity.NodeID) string                        // of a node that no admin has named
	Card   func(context.Context) wire.NodeCard                 // may be nil
	Usage  func() []byte                                       // for reports; may be nil
	Admin  func(ctx context.Context, password []byte) (home.Signer, error)
}

const (
	// idleStep is the longest pause between two steps, busyStep that while
	// something is under way.
	idleStep = time.Minute
	busyStep = 250 * time.Millisecond
	// reportLife is the shortest ceiling of any network.
	reportLife = 3 * 24 * time.Hour
	// maxEarly bounds the reports that wait for their node's certificate.
	maxEarly = 4096
)

// A Manager is a node's part in fleet management. It connects the components, each of
// which guards its own state.
type Manager struct {
	*ledger
	*issuer
	env      *env
	receiver *receiver
	reporter *reporter
	updater  *updater
	probe    *probe
	wake     chan struct{} // 1 deep
}

// Open reads the saved orders and reports.
func Open(d Deps) *Manager {
	e, wake := &env{d, d.Home.ID()}, make(chan struct{}, 1)
	stepSoon := func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	lg := openLedger(e, stepSoon)
	is, rp := &issuer{env: e, ledger: lg}, openReporter(e, lg)
	s, _ := boot.Load(d.Home.Place()) // the supervisor has said what is wrong with it
	pr := &probe{env: e, wanted: s.Trial != nil}
	return &Manager{
		env: e, ledger: lg, issuer: is, reporter: rp, probe: pr, wake: wake,
		receiver: &receiver{env: e, ledger: lg, probe: pr, wake: stepSoon, opened: time.Now(), tags: map[identity.Tag]bool{}},
		updater:  &updater{env: e, ledger: lg, reporter: rp, probe: pr, imported: is.imported.Load},
	}
}

// Run serves until ctx ends. The subscription is older than the agent's start.
func (m *Manager) Run(ctx context.Context, events *mesh.Subscription) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.receiver.run(ctx, events) })
	g.Go(func() error {
		defer m.ledger.saveReports(0)
		for ctx.Err() == nil {
			changed := m.env.Roster.Changed()
			m.receiver.watchTags(ctx)
			pause := m.updater.step(ctx)
			sleep(ctx, busyStep) // a thousand notes come at once
			select {
			case <-ctx.Done():
			case <-changed:
			case <-m.wake:
			case <-time.After(pause - busyStep):
			}
		}
		return nil
	})
	return g.Wait()
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// Cloned reports whether another machine has reported as this node since the start.
func (m *Manager) Cloned() bool { return m.receiver.cloned.Load() }
