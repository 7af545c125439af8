// Package fleet lets admins manage a network's nodes remotely: the node list, names,
// settings and update rollouts. FLEET.md has the formats and the reasons.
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
	Restart func()                        // ends the node, for its guard to start it again
}

// Deps are what a Desk needs of its node.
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
	// idleLook is the longest pause between two looks, busyLook that while
	// something is under way.
	idleLook = time.Minute
	busyLook = 250 * time.Millisecond
	// reportLife is the shortest ceiling of any network.
	reportLife = 3 * 24 * time.Hour
	// maxEarly bounds the reports that wait for their node's certificate.
	maxEarly = 4096
)

// A Desk is where a node gives and takes orders and reports.
type Desk struct {
	d     Deps
	self  identity.NodeID
	wake  chan struct{} // 1 deep
	found findings

	opened time.Time
	cloned atomic.Bool

	giving sync.Mutex // orders are given one at a time
	drafts []draft    // handed in, not signed yet

	imported atomic.Uint64 // number of the last settings for this node that came by a link opened here

	mu    sync.Mutex
	book  book
	tags  map[identity.Tag]bool // of notes
	early []bundle.ID
	probe probe
	shown note.Outcome // of the update, as of the last look

	// These are the looking goroutine's alone.
	voice voice
	stock stock
	queue queue
	held  time.Time // since when a trial waits for a stick

	repeated time.Time // when the requirement of two signatures was last sent again
}

// Open reads what the node has noted.
func Open(d Deps) *Desk {
	k := &Desk{d: d, self: d.Home.ID(), wake: make(chan struct{}, 1), tags: map[identity.Tag]bool{}}
	k.openBook()
	s, _ := boot.Load(d.Home.Place()) // the supervisor has said what is wrong with it
	k.opened, k.probe.wanted = time.Now(), s.Trial != nil
	return k
}

// Run serves until ctx ends. The subscription is older than the agent's start.
func (k *Desk) Run(ctx context.Context, events *mesh.Subscription) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return k.hear(ctx, events) })
	g.Go(func() error {
		defer k.saveReports(0)
		for ctx.Err() == nil {
			changed := k.d.Roster.Changed()
			k.listen(ctx)
			pause := k.look(ctx)
			sleep(ctx, busyLook) // a thousand notes come at once
			select {
			case <-ctx.Done():
			case <-changed:
			case <-k.wake:
			case <-time.After(pause - busyLook):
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

func (k *Desk) lookSoon() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// listen watches the tags of all generations, and reads again what came too early.
func (k *Desk) listen(ctx context.Context) {
	var news []identity.Tag
	k.mu.Lock()
	for _, s := range k.d.Roster.Secrets() {
		if t := note.Tag(s); !k.tags[t] {
			k.tags[t], news = true, append(news, t)
		}
	}
	k.mu.Unlock()
	if len(news) > 0 {
		k.d.Agent.WatchQuiet(news, nil)
	}
	changed := k.d.Roster.Changed()
	if changed == k.voice.roster {
		return
	}
	k.voice.roster = changed
	k.mu.Lock()
	early := k.early
	k.early = nil
	k.mu.Unlock()
	for _, id := range early {
		k.read(ctx, id)
	}
}

func (k *Desk) hear(ctx context.Context, events *mesh.Subscription) error {
	defer events.Close()
	for {
		e, err := events.Next(ctx)
		if err != nil || ctx.Err() != nil {
			return nil // ctx or the agent has ended, which says itself why
		}
		switch e := e.(type) {
		case mesh.Arrived:
			k.mu.Lock()
			ours := k.tags[e.Tag]
			k.mu.Unlock()
			if ours {
				k.read(ctx, e.ID)
			}
		case mesh.Carried:
			k.carried(e)
		case mesh.BlobComplete:
			k.lookSoon()
		}
	}
}

// read takes in the note of a bundle. Any member can send anything under the tag, so
// what is wrong is no cause for alarm.
func (k *Desk) read(ctx context.Context, id bundle.ID) {
	b, err := k.d.Agent.Load(ctx, id)
	if err != nil {
		return // it has ended meanwhile
	}
	raw, err := note.Open(k.d.Roster.Secrets(), b.Payload)
	switch {
	case err != nil, len(raw) == 0: // an empty note is a probe
	case note.IsReport(raw):
		x := k.d.Agent.Explain(id)
		if x.State == mesh.StateHeld && !x.Own {
			k.noticeClone(raw, x.Age)
		}
		err = k.takeReport(raw, k.d.Clock.Now().Add(-x.Age))
	default:
		err = k.takeOrder(raw)
	}
	if errors.Is(err, errEarly) {
		k.mu.Lock()
		if len(k.early) < maxEarly {
			k.early = append(k.early, id)
		}
		k.mu.Unlock()
	} else if err != nil {
		k.d.Log.Debug("rejected a node report or admin command", "bundle", id, "err", err)
	}
}

// send gives a note to the mesh. Nobody purges it: all are to read it.
func (k *Desk) send(ctx context.Context, raw []byte, life time.Duration) error {
	b, err := k.bundleOf(raw, life)
	if err != nil {
		return err
	}
	return k.submit(ctx, b)
}

func (k *Desk) submit(ctx context.Context, b bundle.Bundle) error {
	defer k.d.Wake()
	return k.d.Agent.Submit(ctx, b, mesh.SubmitOptions{})
}

func (k *Desk) bundleOf(raw []byte, life time.Duration) (bundle.Bundle, error) {
	var key bundle.PurgeKey
	rand.Read(key[:])
	secret := k.d.Roster.Secrets()[0]
	tag := note.Tag(secret)
	h := bundle.Header{Version: bundle.Version, Tag: tag, Lifetime: life, Commitment: key.Commit(tag), Kind: bundle.KindMessage}
	return bundle.New(h, note.Seal(secret, raw), 0)
}

// orderLife is how long an order travels, and may be begun.
func (k *Desk) orderLife() time.Duration { return k.d.Roster.Root().Preset().MaxDelay() }
