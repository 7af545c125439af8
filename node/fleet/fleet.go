// Package fleet lets admins manage a network's nodes remotely: the node list, names, settings
// and update rollouts. FLEET.md has the formats and the reasons.
//
// Admins sign orders, which FLEET.md calls commands, and nodes sign reports. Orders and reports
// are both called notes (package note), and are flooded to every node. A node runs each update
// or change of settings for a trial period, and the supervisor of package boot rolls it back if
// the trial fails.
//
// Start with [Manager], which connects the components. The issuer signs an admin's orders. The
// receiver passes orders and reports from the mesh to the ledger, which keeps the newest. The
// updater carries out this node's orders, the probe tests the node during a trial, and the
// reporter sends the outcome.
//
// Invariants:
//
//   - Fleet management causes no traffic until an admin issues an order.
//   - Every node reads all notes, so that any node can become an admin's node.
//   - A node's actions depend only on the newest orders and its boot state, so notes may arrive
//     twice, late and in any order.
//   - Notes are never marked as consumed, so the mesh agent delivers them again at each start.
package fleet

import (
	"context"
	"log/slog"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/config"
	"outrider/node/fleet/boot"
	"outrider/node/fleet/note"
	"outrider/node/home"
	"outrider/node/internal/base/sleep"
	"outrider/offline/policy"
	"outrider/offline/roster"
	"outrider/store"
)

// A Box holds the hooks that only the program running the node can provide. With the zero Box,
// the node's reports have no findings of `outrider doctor`, and the node carries out no order
// that needs a restart.
type Box struct {
	Examine func(context.Context) []note.Finding // runs the doctor's checks
	File    func() (config.Config, error)        // reads the settings file, without remote settings
	Editor  config.Editor                        // saves settings that the node changes while it runs
	Restart func()                               // stops the node, so that its supervisor starts it again
	Reexec  func()                               // stops the node and starts it again in the same process, unseen by a supervisor

	HostHelper string // the socket of the package's privileged helper, or ""
}

// Deps holds what a Manager needs from its node.
type Deps struct {
	Box
	Failing  func() string // why the disk rejects writes, or ""; may be nil
	Home     *home.Home
	Roster   *roster.Roster
	Agent    *mesh.Shell
	Blobs    *store.Blobs
	Clock    identity.Clock
	Settings config.Config
	Version  string
	Core     identity.NodeID // the pseudo node id under which the core, the optional central server, appears as a neighbour
	Log      *slog.Logger

	Wake   func()      // called after a note is queued, so that the node connects to its neighbours
	Stick  func() bool // reports whether a USB drive is being synced
	Health func(context.Context) wire.Health
	Heard  func(context.Context) map[identity.NodeID]time.Time // when each neighbour and the core was last heard
	NameOf func(identity.NodeID) string                        // the display name of a node that no admin has named
	Card   func(context.Context) wire.NodeCard                 // may be nil
	Usage  func() []byte                                       // for reports; may be nil
	Admin  func(ctx context.Context, password []byte) (home.Signer, error)

	Policies func() policy.State // for the pinned release key; may be nil
	// LinkClass returns the class of medium over which the node finds its neighbours. If it is nil,
	// the profile in Settings decides.
	LinkClass func() cla.Class
}

const (
	// idleStep is the longest pause between two steps of the updater. busyStep is the pause
	// while something is in progress.
	idleStep = time.Minute
	busyStep = 250 * time.Millisecond
	// reportLife is how long the mesh carries a report. Every network preset allows this lifetime.
	reportLife = 3 * 24 * time.Hour
	// maxEarly is the most reports that are held because their node's certificate has not arrived.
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
	wake     chan struct{} // capacity 1; triggers a step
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
	s, _ := boot.Load(d.Home.Place()) // the supervisor has already logged any error
	pr := &probe{env: e, wanted: s.Trial != nil}
	return &Manager{
		env: e, ledger: lg, issuer: is, reporter: rp, probe: pr, wake: wake,
		receiver: &receiver{env: e, ledger: lg, probe: pr, wake: stepSoon, opened: time.Now(), tags: map[identity.Tag]bool{}},
		updater:  &updater{env: e, ledger: lg, reporter: rp, probe: pr, imported: is.imported.Load},
	}
}

// Run receives notes and carries out orders until ctx ends. The caller must create the
// subscription before the mesh agent starts.
func (m *Manager) Run(ctx context.Context, events *mesh.Subscription) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return m.receiver.run(ctx, events) })
	g.Go(func() error {
		defer m.ledger.saveReports(0)
		for ctx.Err() == nil {
			changed := m.env.Roster.Changed()
			m.receiver.watchTags(ctx)
			pause := m.updater.step(ctx)
			sleep.For(ctx, busyStep) // let a burst of notes accumulate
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

// Cloned reports whether, since this node started, another machine has sent a report under this
// node's identity.
func (m *Manager) Cloned() bool { return m.receiver.cloned.Load() }
