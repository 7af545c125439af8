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
	"crypto/rand"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh"
	"outrider/mesh/bundle"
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

// env is the node as the components see it. It has no state of its own.
type env struct {
	Deps
	self identity.NodeID
}

// A receiver passes notes from the mesh to the ledger.
type receiver struct {
	env    *env
	ledger *ledger
	probe  *probe
	wake   func() // called when a program may have arrived

	opened time.Time
	cloned atomic.Bool
	roster <-chan struct{} // the roster's change signal, as watchTags last saw it

	mu    sync.Mutex
	tags  map[identity.Tag]bool // of notes
	early []bundle.ID           // reports that wait for their node's certificate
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

// watchTags watches the tags of all generations, and reads again what came too early.
func (rc *receiver) watchTags(ctx context.Context) {
	var news []identity.Tag
	rc.mu.Lock()
	for _, s := range rc.env.Roster.Secrets() {
		if t := note.Tag(s); !rc.tags[t] {
			rc.tags[t], news = true, append(news, t)
		}
	}
	rc.mu.Unlock()
	if len(news) > 0 {
		rc.env.Agent.WatchQuiet(news, nil)
	}
	changed := rc.env.Roster.Changed()
	if changed == rc.roster {
		return
	}
	rc.roster = changed
	rc.mu.Lock()
	early := rc.early
	rc.early = nil
	rc.mu.Unlock()
	for _, id := range early {
		rc.read(ctx, id)
	}
}

func (rc *receiver) run(ctx context.Context, events *mesh.Subscription) error {
	defer events.Close()
	for {
		e, err := events.Next(ctx)
		if err != nil || ctx.Err() != nil {
			return nil // ctx or the agent has ended, which says itself why
		}
		switch e := e.(type) {
		case mesh.Arrived:
			rc.mu.Lock()
			ours := rc.tags[e.Tag]
			rc.mu.Unlock()
			if ours {
				rc.read(ctx, e.ID)
			}
		case mesh.Carried:
			rc.probe.carried(e)
		case mesh.BlobComplete:
			rc.wake()
		}
	}
}

// read takes in the note of a bundle. Any member can send anything under the tag, so
// what is wrong is no cause for alarm.
func (rc *receiver) read(ctx context.Context, id bundle.ID) {
	b, err := rc.env.Agent.Load(ctx, id)
	if err != nil {
		return // it has ended meanwhile
	}
	raw, err := note.Open(rc.env.Roster.Secrets(), b.Payload)
	switch {
	case err != nil, len(raw) == 0: // an empty note is a probe
	case note.IsReport(raw):
		x := rc.env.Agent.Explain(id)
		if x.State == mesh.StateHeld && !x.Own {
			rc.noticeClone(raw, x.Age)
		}
		err = rc.ledger.takeReport(raw, rc.env.Clock.Now().Add(-x.Age))
	default:
		err = rc.ledger.takeOrder(raw)
	}
	if errors.Is(err, errEarly) {
		rc.mu.Lock()
		if len(rc.early) < maxEarly {
			rc.early = append(rc.early, id)
		}
		rc.mu.Unlock()
	} else if err != nil {
		rc.env.Log.Debug("rejected a node report or admin command", "bundle", id, "err", err)
	}
}

// send gives a note to the mesh. Nobody purges it: all are to read it.
func (e *env) send(ctx context.Context, raw []byte, life time.Duration) error {
	b, err := e.bundleOf(raw, life)
	if err != nil {
		return err
	}
	return e.submit(ctx, b)
}

func (e *env) submit(ctx context.Context, b bundle.Bundle) error {
	defer e.Wake()
	return e.Agent.Submit(ctx, b, mesh.SubmitOptions{})
}

func (e *env) bundleOf(raw []byte, life time.Duration) (bundle.Bundle, error) {
	var key bundle.PurgeKey
	rand.Read(key[:])
	secret := e.Roster.Secrets()[0]
	tag := note.Tag(secret)
	h := bundle.Header{Version: bundle.Version, Tag: tag, Lifetime: life, Commitment: key.Commit(tag), Kind: bundle.KindMessage}
	return bundle.New(h, note.Seal(secret, raw), 0)
}

// orderLife is how long an order travels, and may be begun.
func (e *env) orderLife() time.Duration { return e.Roster.Root().Preset().MaxDelay() }
