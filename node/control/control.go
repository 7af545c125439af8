// Package control manages a network's control objects: certificates, revocations and
// policies. It publishes those created on this node, applies stored and incoming ones to
// the roster, republishes each before its bundle expires, and keeps a backup copy outside
// the store.
//
// Invariants:
//
//   - The roster is rebuilt at each start, from the control objects in the store. These are
//     never marked as consumed.
//   - An object whose issuer is not known yet is deferred. The next change of the roster
//     tries it again.
//   - The roster says when somebody may have lost admission. Only then are neighbours
//     checked again, not for each certificate that arrives.
//   - An object of this node's own leaves the data directory once the roster has learnt it.
//     A request waits for that (Await), so that it sees what the request before it did.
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

// Deps are what a Replicator needs of its node.
type Deps struct {
	Self   identity.NodeID
	Roster *roster.Roster
	Store  *store.Store
	Agent  *mesh.Shell // not running yet
	Copy   string      // file
	Shelf  *keep.Shelf // where copies of damaged files go
	Log    *slog.Logger
	// Trusted reports whether the clock is right.
	Trusted func() bool
	// Waiting lists what the node's folder has for the mesh, and Published forgets
	// the first n of it.
	Waiting   func() []Object
	Published func(n int) error
	// Applied is told that the roster has learnt something.
	Applied func()
}

// An Object is a control object, sealed as it will travel.
type Object struct {
	Payload []byte
	Urgent  bool
}

// A Replicator exchanges control objects between the roster and the mesh.
type Replicator struct {
	d     Deps
	agent *mesh.Shell
	soon  chan struct{} // 1 deep: there is something to publish
	aged  chan struct{} // 1 deep: bundles may have expired

	again [][]byte           // that were in their copy only
	first []rewrap.Held      // objects as the agent will find them at its start
	told  map[bundle.ID]bool // of these, those that the roster knows before the agent tells; Apply's alone
	begun bool               // the agent has begun to tell

	inherited []byte // the record of Roster.Inherit; constant after Open

	applying sync.Mutex // Applied is called by one at a time

	mu      sync.Mutex
	listens map[identity.Tag]bool // tags of the generations that are known
	stuck   bool                  // what is in the folder waits for room, or for another object
	moved   chan struct{}         // closed when the folder was worked off, or got stuck
}

// Open has the roster learn what is on the disk. It comes before the agent runs, which
// drops at its start what has died meanwhile.
func Open(d Deps) (*Replicator, error) {
	k := &Replicator{d: d, agent: d.Agent, soon: make(chan struct{}, 1), aged: make(chan struct{}, 1), told: map[bundle.ID]bool{}, listens: map[identity.Tag]bool{}, moved: make(chan struct{})}
	copied, record, err := splitKnown(keep.Read(d.Copy, CheckCopy, d.Shelf))
	if err != nil {
		return nil, err
	}
	done := d.Roster.Inherit(record)
	if k.first, err = recall(d.Roster, d.Store, d.Log, k.told); err != nil {
		return nil, err
	}
	k.remember(slices.Clone(copied))
	k.inherited = done()
	if record == nil {
		// A node starts on a full disk too; keepCopy tries again.
		if err := keep.Write(d.Copy, joinKnown(copied, k.inherited)); err != nil {
			d.Log.Warn("cannot write the roster's backup copy", "err", err)
		}
	}
	return k, nil
}

// Run publishes and keeps until ctx ends or a part fails.
func (k *Replicator) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return k.publish(ctx) })
	g.Go(func() error { k.keepCopy(ctx); return nil })
	g.Go(func() error { k.keepAlive(ctx, k.first); return nil })
	return g.Wait()
}

// Listen takes the objects of all generations of the network secret. The agent tells
// of all that it holds of a tag each time it is named, so each is named once.
func (k *Replicator) Listen() {
	k.mu.Lock()
	defer k.mu.Unlock()
	news := slices.DeleteFunc(tags(k.d.Roster), func(t identity.Tag) bool { return k.listens[t] })
	for _, t := range news {
		k.listens[t] = true
	}
	if len(news) > 0 {
		k.agent.WatchQuiet(news, nil)
	}
}

// Submit gives a sealed control object to the agent. That the mesh
// already has it, or something newer, is no error.
func (k *Replicator) Submit(ctx context.Context, payload []byte, urgent bool) error {
	_, err := k.submit(ctx, payload, urgent)
	return err
}

// submit also tells whether the agent has stored the object.
func (k *Replicator) submit(ctx context.Context, payload []byte, urgent bool) (stored bool, err error) {
	// A control object is replaced, never purged: the key is thrown away.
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

// tagOf is the tag of a sealed control object: that of the generation
// it was sealed under, which stands in front.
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

// tags are where control objects of the known generations arrive.
func tags(r *roster.Roster) []identity.Tag {
	var tags []identity.Tag
	for _, s := range r.Secrets() {
		tags = append(tags, identity.ControlTag(s.TagKey()))
	}
	return tags
}

// Recall tells the roster of all control objects that are stored: nobody may
// log in or knock before it knows whom it knew. One that the disk has damaged
// is dropped, or no neighbour would give it again.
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

// recall also returns the objects, which are as many as the network has members and
// more: they are read once. Those that the roster took are noted in told.
func recall(known *roster.Roster, s *store.Store, log *slog.Logger, told map[bundle.ID]bool) (list []rewrap.Held, err error) {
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
				if h, bad := bundle.ParseHeader(r.Header); bad == nil { // else the agent will not start with it either
					list = append(list, rewrap.Held{ID: r.ID, Lifetime: h.Lifetime, Payload: payload})
				}
				err = known.Apply(payload)
			}
			if err != nil {
				log.Warn("stored control object not applied", "bundle", r.ID, "err", err)
				continue
			}
			told[r.ID] = true
		}
	}
	for ops := range slices.Chunk(damaged, store.MaxOps) {
		if err := s.Commit(context.Background(), ops...); err != nil {
			return nil, fmt.Errorf("node: up: drop damaged control objects: %w", err)
		}
	}
	return list, nil
}

// Apply tells the roster of a control object that is stored now. It is
// never marked as consumed: after a restart the agent tells of all again, of which
// the roster has learnt most in Open.
func (k *Replicator) Apply(ctx context.Context, id bundle.ID) {
	if k.told[id] {
		delete(k.told, id)
		if !k.begun { // the roster has learnt all of them at once
			k.begun = true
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

// learn tells the roster of an object that is stored. To hear of one twice does no harm.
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

// PassOn tells the mesh of a neighbour whose certificate has ended: whoever renews
// may be elsewhere.
func (k *Replicator) PassOn(certificate []byte) {
	ctx, done := context.WithTimeout(context.Background(), time.Second)
	defer done()
	if err := k.Submit(ctx, certificate, false); err != nil {
		k.d.Log.Debug("a neighbour whose certificate has ended is not passed on", "err", err)
	}
}
