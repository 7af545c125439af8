// Package control manages a network's control objects: certificates, revocations and policies.
// It publishes those created on this node, and applies stored and incoming ones to the roster,
// the node's view of the network's members. It republishes each object before its bundle (the
// unit in which the mesh carries it) expires, and keeps a backup copy outside the store.
//
// Start with [Open], which loads the roster, and [Replicator.Run].
//
// Invariants:
//
//   - The roster is rebuilt at each start, from the control objects in the store. These are
//     never marked as consumed.
//   - An object whose issuer is not known yet is deferred, and retried at the next change of
//     the roster.
//   - The roster reports when a node may have lost admission. Only then are neighbours checked
//     again, not for each certificate that arrives.
//   - An object created on this node stays queued in the data directory until the roster has
//     applied it. An API request waits for that ([Replicator.Await]), so that it sees the
//     effects of the previous request.
package control

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/rewrap"
	"outrider/offline/roster"
	"outrider/store"
	"outrider/store/keep"
)

// Deps holds what a Replicator needs from its node.
type Deps struct {
	Self   identity.NodeID
	Roster *roster.Roster
	Store  *store.Store
	Agent  *mesh.Shell // the mesh agent, which stores and forwards bundles; not running yet
	Copy   string      // path of the backup copy
	Shelf  *keep.Shelf // the quarantine for damaged files
	Log    *slog.Logger
	// Trusted reports whether the clock is right.
	Trusted func() bool
	// Waiting lists the objects queued in the data directory for the mesh. Published removes
	// the first n of them from the queue.
	Waiting   func() []Object
	Published func(n int) error
	// Applied is called after the roster has applied an object.
	Applied func()
}

// An Object is a control object, encrypted as it travels in a bundle.
type Object struct {
	Payload []byte
	Urgent  bool
}

// A Replicator exchanges control objects between the roster and the mesh.
type Replicator struct {
	d           Deps
	agent       *mesh.Shell
	publishWake chan struct{} // capacity 1; signals that there is something to publish
	rewrapWake  chan struct{} // capacity 1; signals that bundles may have expired

	restored     [][]byte           // objects that only the backup copy had; to be republished
	atStart      []rewrap.Held      // the stored objects, as the agent finds them at its start
	preloaded    map[bundle.ID]bool // the objects that Open applied and the agent has not yet reported; after Open, only Apply uses this map
	reportsBegun bool               // the agent has reported the first preloaded object

	inherited []byte // the record that Roster.Inherit returned, which is saved in the backup copy; constant after Open

	applying sync.Mutex // serialises calls of Deps.Applied

	mu       sync.Mutex
	watched  map[identity.Tag]bool // the control tags that the agent already watches
	stuck    bool                  // the queue is waiting for disk space, or for an object's issuer
	progress chan struct{}         // closed when the queue has been processed or gets stuck
}

// Open loads the stored control objects into the roster. Call it before the agent runs, because
// the agent drops expired bundles at its start.
func Open(d Deps) (*Replicator, error) {
	k := &Replicator{d: d, agent: d.Agent, publishWake: make(chan struct{}, 1), rewrapWake: make(chan struct{}, 1), preloaded: map[bundle.ID]bool{}, watched: map[identity.Tag]bool{}, progress: make(chan struct{})}
	copied, record, err := splitKnown(keep.Read(d.Copy, CheckCopy, d.Shelf))
	if err != nil {
		return nil, err
	}
	done := d.Roster.Inherit(record)
	if k.atStart, err = recall(d.Roster, d.Store, d.Log, k.preloaded); err != nil {
		return nil, err
	}
	k.restoreFromCopy(slices.Clone(copied))
	k.inherited = done()
	if record == nil {
		// A full disk must not keep the node from starting; keepCopy tries again.
		if err := keep.Write(d.Copy, joinKnown(copied, k.inherited)); err != nil {
			d.Log.Warn("cannot write the roster's backup copy", "err", err)
		}
	}
	return k, nil
}

// Run publishes this node's objects, maintains the backup copy and renews bundles, until ctx
// ends or publishing fails.
func (k *Replicator) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return k.publish(ctx) })
	g.Go(func() error { k.keepCopy(ctx); return nil })
	g.Go(func() error { k.keepAlive(ctx, k.atStart); return nil })
	return g.Wait()
}

// Listen has the agent watch the control tags, the addresses on bundles that carry control
// objects. There is one tag for each generation of the network secret. Listen passes each tag
// only once, because the agent responds by reporting every bundle that it holds for the tag.
func (k *Replicator) Listen() {
	k.mu.Lock()
	defer k.mu.Unlock()
	unwatched := slices.DeleteFunc(tags(k.d.Roster), func(t identity.Tag) bool { return k.watched[t] })
	for _, t := range unwatched {
		k.watched[t] = true
	}
	if len(unwatched) > 0 {
		k.agent.WatchQuiet(unwatched, nil)
	}
}

// Submit gives an encrypted control object to the agent. It is no error if the mesh already has
// the object, or a newer one.
func (k *Replicator) Submit(ctx context.Context, payload []byte, urgent bool) error {
	_, err := k.submit(ctx, payload, urgent)
	return err
}

// submit is Submit that also reports whether the agent stored the object.
func (k *Replicator) submit(ctx context.Context, payload []byte, urgent bool) (stored bool, err error) {
	// A control object is replaced, never purged, so the purge key is discarded.
	var key bundle.PurgeKey
	rand.Read(key[:])
	b, err := bundle.New(rewrap.Header(k.tagOf(payload), rewrap.Lifetime, key), payload, bundle.MaxBudget)
	if err != nil {
		return false, err
	}
	err = k.agent.Submit(ctx, b, mesh.SubmitOptions{Urgent: urgent})
	if errors.Is(err, mesh.ErrRefused) || errors.Is(err, mesh.ErrExists) {
		return false, nil
	}
	return err == nil, err
}

// tagOf returns the tag for an encrypted control object. It depends on the generation of the
// network secret, which is in the payload's first four bytes.
func (k *Replicator) tagOf(payload []byte) identity.Tag {
	if len(payload) >= 4 {
		g := binary.BigEndian.Uint32(payload)
		for _, s := range k.d.Roster.Secrets() {
			if s.Generation == g {
				return identity.ControlTag(s.TagKey())
			}
		}
	}
	return tags(k.d.Roster)[0]
}

// tags returns the control tags of the known generations, newest first.
func tags(r *roster.Roster) []identity.Tag {
	var tags []identity.Tag
	for _, s := range r.Secrets() {
		tags = append(tags, identity.ControlTag(s.TagKey()))
	}
	return tags
}

// Recall applies all stored control objects to the roster. It must finish before any user logs
// in or any peer connects. It deletes corrupt objects from the store, because otherwise no
// neighbour would send them again.
func Recall(known *roster.Roster, s *store.Store, log *slog.Logger) error {
	_, err := recall(known, s, log, map[bundle.ID]bool{})
	return err
}

// RecallWithCopy is Recall with the inherited keys that the file Deps.Copy records.
func RecallWithCopy(known *roster.Roster, s *store.Store, file string, log *slog.Logger) error {
	_, record, err := splitKnown(keep.Look(file, CheckCopy))
	if err != nil {
		return err
	}
	done := known.Inherit(record)
	defer done()
	return Recall(known, s, log)
}

// recall is like Recall, but also returns the objects, so that they need not be read again:
// there are more of them than the network has members. It adds the IDs of those that the roster
// accepted to the map preloaded.
func recall(known *roster.Roster, s *store.Store, log *slog.Logger, preloaded map[bundle.ID]bool) (list []rewrap.Held, err error) {
	var damaged []store.Op
	for _, tag := range tags(known) {
		for r, err := range s.Bundles(store.Query{Index: store.ByTag, Tag: tag}) {
			if err != nil {
				return nil, fmt.Errorf("node: up: %w", err)
			}
			payload, err := s.Payload(r.ID)
			if errors.Is(err, store.ErrCorrupt) {
				log.Error("a stored control object is damaged; a neighbour will give it again", "bundle", r.ID)
				damaged = append(damaged, store.DeleteBundle{ID: r.ID})
				continue
			}
			if err == nil {
				if h, bad := bundle.ParseHeader(r.Header); bad == nil { // otherwise the agent does not load it either
					list = append(list, rewrap.Held{ID: r.ID, Lifetime: h.Lifetime, Payload: payload})
				}
				err = known.Apply(payload)
			}
			if err != nil {
				log.Warn("stored control object not applied", "bundle", r.ID, "err", err)
				continue
			}
			preloaded[r.ID] = true
		}
	}
	for ops := range slices.Chunk(damaged, store.MaxOps) {
		if err := s.Commit(context.Background(), ops...); err != nil {
			return nil, fmt.Errorf("node: up: drop damaged control objects: %w", err)
		}
	}
	return list, nil
}

// Apply takes a control object that the agent has stored, and applies it to the roster. The
// bundle is never marked as consumed, so after a restart the agent reports all objects again.
// Apply skips those that Open has already applied.
func (k *Replicator) Apply(ctx context.Context, id bundle.ID) {
	if k.preloaded[id] {
		delete(k.preloaded, id)
		if !k.reportsBegun { // notify once for all the objects that Open applied
			k.reportsBegun = true
			k.applied()
		}
		return
	}
	b, err := k.agent.Load(ctx, id)
	if errors.Is(err, mesh.ErrUnknown) || ctx.Err() != nil {
		return // replaced by a newer one meanwhile
	}
	if err != nil {
		k.d.Log.Error("a control object cannot be read", "bundle", id, "err", err)
		return
	}
	if err := k.learn(b.Payload); err != nil {
		k.d.Log.Warn("control object not applied", "bundle", id, "err", err)
	}
}

// learn applies a stored object to the roster. Applying one twice is harmless.
func (k *Replicator) learn(payload []byte) error {
	if err := k.d.Roster.Apply(payload); err != nil {
		return err
	}
	k.agent.Rejudge()
	k.applied()
	return nil
}

func (k *Replicator) applied() {
	k.applying.Lock()
	defer k.applying.Unlock()
	k.d.Applied()
}

// PassOn publishes a neighbour's expired certificate, because the node that can renew it may be
// elsewhere.
func (k *Replicator) PassOn(certificate []byte) {
	ctx, done := context.WithTimeout(context.Background(), time.Second)
	defer done()
	if err := k.Submit(ctx, certificate, false); err != nil {
		k.d.Log.Debug("a neighbour whose certificate has ended is not passed on", "err", err)
	}
}
