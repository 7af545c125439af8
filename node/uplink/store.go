package uplink

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/wake"
	"outrider/offline/coresync"
)

// maxConcurrentPuts limits concurrent uploads to the core. More would be slower and would wait
// in memory. A full core keeps fewer than this waiting.
const maxConcurrentPuts = 256

// coreEdge is the part of the core client that coreStore uses.
type coreEdge interface {
	coresync.Core
	PutManifest(ctx context.Context, d blob.Descriptor) error
	Verify(ctx context.Context, d blob.Descriptor) ([]coresync.Holding, error)
}

// coreStore is a mesh store backed by the core. It belongs to the core's agent, the in-process
// mesh agent that represents the core as a neighbour of the node. A commit uploads bundles and
// purge records, and completes when the core has them. Downloaded ones, called parcels, stay in
// an in-memory spool until the node has them on disk.
//
// The store is empty after a restart, so the node offers all its bundles again. The ledger, a
// persistent set of the items known to be at the core, prevents repeated uploads.
type coreStore struct {
	ctx         context.Context // the agent's lifetime: a commit waits through disconnections until it ends
	edge        coreEdge
	ledger      *coresync.Ledger
	epoch       [8]byte
	onAtCore    func([]bundle.ID)         // called with bundles that are now at the core
	urgent      func(control []byte) bool // reports whether a control object goes before all messages; may be nil
	files       coreFiles
	work        *pool
	backoffs    parcelBackoffs // parcels that the node declined
	refusedFull atomic.Bool    // an upload was refused because the core is full
	refusals    wake.Signal    // notified when refusedFull is set

	uploadedTo func() // called when purgeTags may have grown; may be nil

	unique    *atomic.Int64            // total size of the distinct items transferred
	withholds func(coresync.Item) bool // reports whether it has taken over an item to upload later; may be nil
	uploaded  func(bundle.Bundle)      // called with each uploaded bundle; may be nil

	mu       sync.Mutex
	spool    map[parcelKey]*spooled
	mine     map[bundle.ID]identity.Tag // tags of the bundles uploaded from here, until they are purged or expire
	sentTo   map[identity.Tag]time.Time // when a bundle was last committed for each tag
	values   map[string][]byte
	inFlight map[bundle.ID]chan struct{} // closed when the latest upload for a bundle ID has ended
}

func keyOf(p coresync.Parcel) parcelKey { return parcelKey{ID: p.ID, Purge: p.Purge != nil} }

// spooled is a downloaded parcel that waits for the node to store it.
type spooled struct {
	coresync.Parcel
	at   time.Time // when it first arrived
	held time.Time // when its redelivery was last postponed; only session.settle uses it
}

var _ mesh.FarStore = (*coreStore)(nil)

func newCoreStore(ctx context.Context, edge coreEdge, ledger *coresync.Ledger, put func([]bundle.ID), down *downloads) *coreStore {
	s := &coreStore{
		ctx: ctx, edge: edge, ledger: ledger, onAtCore: put, spool: map[parcelKey]*spooled{}, mine: map[bundle.ID]identity.Tag{}, sentTo: map[identity.Tag]time.Time{}, values: map[string][]byte{}, inFlight: map[bundle.ID]chan struct{}{},
		work: newPool(maxConcurrentPuts), unique: new(atomic.Int64),
	}
	_, _ = rand.Read(s.epoch[:])
	s.files = newCoreFiles(ctx, edge, down)
	return s
}

func (s *coreStore) Epoch() [8]byte { return s.epoch }

// known reports whether the ledger lists the parcel, which means that the node has had it.
func (s *coreStore) known(p coresync.Parcel) bool {
	if p.Purge != nil {
		return s.ledger.Has(purgeKey(p.ID))
	}
	return s.ledger.Has(p.ID)
}

// has reports whether the named parcel is in the spool or in the ledger.
func (s *coreStore) has(n coresync.Name) bool {
	s.mu.Lock()
	_, here := s.spool[parcelKey{ID: n.ID, Purge: n.Purge}]
	s.mu.Unlock()
	if n.Purge {
		return here || s.ledger.Has(purgeKey(n.ID))
	}
	return here || s.ledger.Has(n.ID)
}

// spoolLen returns the number of parcels that wait for the node.
func (s *coreStore) spoolLen() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.spool)
}

// take spools a parcel until forget is called, and starts the download of the file that it
// describes, if any. A redelivered parcel keeps its first arrival time.
func (s *coreStore) take(p coresync.Parcel) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := time.Now()
	if before := s.spool[keyOf(p)]; before != nil {
		at = before.at
	}
	s.spool[keyOf(p)] = &spooled{p, at, time.Now()}
	if p.Bundle != nil && p.Bundle.Header.Kind == bundle.KindBlob {
		if d, err := blob.ParseDescriptor(p.Bundle.Payload); err == nil {
			s.files.down.Want(d)
		}
	}
}

// waiting returns the spooled parcels and their IDs, in matching order.
func (s *coreStore) waiting() (ids []bundle.ID, parcels []*spooled) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, p := range s.spool {
		ids, parcels = append(ids, key.ID), append(parcels, p)
	}
	return ids, parcels
}

// forget removes a parcel from the spool. If accepted is true, the parcel is recorded in the
// ledger and is not downloaded again.
func (s *coreStore) forget(p *spooled, accepted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key := keyOf(p.Parcel); s.spool[key] == p {
		delete(s.spool, key)
	}
	if !accepted {
		return
	}
	s.unique.Add(itemSize(p.Bundle, p.Purge))
	s.backoffs.Done(keyOf(p.Parcel))
	if p.Purge != nil {
		s.ledger.AddDownloaded(purgeKey(p.ID))
	} else {
		s.ledger.AddDownloaded(p.ID)
	}
}

// itemSize returns the size in bytes of r, or of b if r is nil, without the per-hop fields.
func itemSize(b *bundle.Bundle, r *bundle.PurgeRecord) int64 {
	if r != nil {
		return int64(len(r.Header.Raw()) + len(r.PayloadHash) + len(r.Key))
	}
	return int64(len(b.Header.Raw()) + len(b.Payload))
}

// drop calls forget for the spool entry of p, if there is one.
func (s *coreStore) drop(p coresync.Parcel, accepted bool) {
	s.mu.Lock()
	w := s.spool[keyOf(p)]
	s.mu.Unlock()
	if w != nil {
		s.forget(w, accepted)
	}
}

// purgesLinger is how long the purge records of a tag are still read after the last upload to
// that tag. Conversations tend to continue, and resuming costs a listing of the whole mailbox.
const purgesLinger = 24 * time.Hour

// resumePurges restores the tags whose purge records were being read before a restart.
func (s *coreStore) resumePurges(tags []identity.Tag) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range tags {
		s.sentTo[t] = time.Now()
	}
}

// purgeTags returns at most limit tags whose purge records the node should read: first the tags
// of live bundles uploaded from here, then the other tags used within purgesLinger, newest
// first.
func (s *coreStore) purgeTags(limit int) (tags []identity.Tag) {
	s.mu.Lock()
	defer s.mu.Unlock()
	live := map[identity.Tag]bool{}
	for _, t := range s.mine {
		live[t] = true
	}
	recent := slices.Collect(maps.Keys(s.sentTo))
	slices.SortFunc(recent, func(a, b identity.Tag) int { return s.sentTo[b].Compare(s.sentTo[a]) })
	for _, t := range recent {
		if !live[t] && time.Since(s.sentTo[t]) > purgesLinger {
			delete(s.sentTo, t)
		}
	}
	tags = slices.Collect(maps.Keys(live))
	for _, t := range recent {
		if _, ok := s.sentTo[t]; ok && !live[t] {
			tags = append(tags, t)
		}
	}
	return tags[:min(len(tags), limit)]
}

// purgeKey is the ledger's entry of a bundle's purge record.
func purgeKey(id bundle.ID) [16]byte {
	sum := sha256.Sum256(append([]byte("outrider/v1/ledger-purge\x00"), id[:]...))
	return [16]byte(sum[:16])
}

// CommitLater uploads the new bundles and purge records in ops, and calls done when the core
// has them or an upload has failed. A purge record's commit does not complete before its
// bundle's.
func (s *coreStore) CommitLater(ops []mesh.Op, done func(error)) {
	began := time.Now()
	var puts []func() error
	precedence := bundle.Precedence(0)
	for _, op := range ops {
		it, key, id := s.item(op, began)
		if id != nil {
			s.onAtCore([]bundle.ID{*id})
		}
		if it != nil && (s.withholds == nil || !s.withholds(*it)) {
			puts = append(puts, s.prepareUpload(*it, key))
			precedence = max(precedence, it.Precedence())
		}
	}
	if len(puts) == 0 {
		done(nil)
		return
	}
	s.work.Go(precedence, func() {
		var err error
		for _, put := range puts {
			err = errors.Join(err, put())
		}
		done(err)
	})
}

// prepareUpload returns a function that uploads an item and records key in the ledger. The
// functions for one bundle ID complete in the order of the calls to prepareUpload.
func (s *coreStore) prepareUpload(it coresync.Item, key [16]byte) (put func() error) {
	id := it.ID()
	s.mu.Lock()
	defer s.mu.Unlock()
	previous, finished := s.inFlight[id], make(chan struct{})
	s.inFlight[id] = finished
	return func() error {
		fate, err := s.edge.Put(s.ctx, it)
		if err == nil && fate == coresync.Stored {
			s.unique.Add(itemSize(it.Bundle, it.Purge))
		}
		if previous != nil {
			<-previous
		}
		s.mu.Lock()
		close(finished)
		if s.inFlight[id] == finished {
			delete(s.inFlight, id)
		}
		s.mu.Unlock()
		switch {
		case errors.Is(err, coresync.ErrFull):
			s.refusedFull.Store(true)
			s.refusals.Notify()
			return mesh.ErrStoreFull
		case errors.Is(err, coresync.ErrMetered):
			return mesh.ErrStoreFull
		case err != nil:
			return fmt.Errorf("uplink: %w", err)
		}
		s.ledger.Add(key)
		if it.Bundle != nil {
			s.onAtCore([]bundle.ID{id})
			if s.uploaded != nil {
				s.uploaded(*it.Bundle)
			}
		}
		return nil
	}
}

// CommitEach commits each transaction with CommitLater and waits for all results.
func (s *coreStore) CommitEach(_ context.Context, txns [][]mesh.Op) []error {
	errs := make([]error, len(txns))
	var all sync.WaitGroup
	for i, ops := range txns {
		all.Add(1)
		s.CommitLater(ops, func(err error) {
			defer all.Done()
			errs[i] = err
		})
	}
	all.Wait()
	return errs
}

// item applies op to the in-memory state. It returns the item to upload, or nil if there is
// none, and its ledger key. id is set if op stores a bundle that the core already has.
func (s *coreStore) item(op mesh.Op, began time.Time) (it *coresync.Item, key [16]byte, id *bundle.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch op := op.(type) {
	case mesh.PutBundle:
		r := op.Record
		if s.spool[parcelKey{ID: r.ID}] != nil {
			return nil, key, nil
		}
		if r.Header.Kind != bundle.KindControl {
			s.mine[r.ID] = r.Header.Tag
			s.sentTo[r.Header.Tag] = began
			if s.uploadedTo != nil {
				s.uploadedTo()
			}
		}
		if s.ledger.Has(r.ID) {
			return nil, key, &r.ID
		}
		b := bundle.Bundle{Hop: r.Hop, Header: r.Header, Payload: op.Payload}
		urgent := r.Header.Kind == bundle.KindControl && s.urgent != nil && s.urgent(op.Payload)
		return &coresync.Item{Bundle: &b, Urgent: urgent, Aged: ageing(r.Hop.Age, began)}, r.ID, nil
	case mesh.PutTombstone:
		t := op.Tombstone
		delete(s.mine, t.ID)
		key = purgeKey(t.ID)
		if s.spool[parcelKey{ID: t.ID, Purge: true}] != nil || s.ledger.Has(key) {
			return nil, key, nil
		}
		return &coresync.Item{Purge: &t.Record, Aged: ageing(t.Record.Hop.Age, began)}, key, nil
	case mesh.DeleteBundle:
		delete(s.mine, op.ID)
	case mesh.PutValue:
		s.values[op.Key] = op.Value
	}
	return nil, key, nil
}

// ageing returns a function that computes a bundle's current age: age plus the time since
// began, during which it has waited for upload.
func ageing(age uint32, began time.Time) func() uint32 {
	return func() uint32 { return bundle.Hop{Age: age}.Older(time.Since(began)).Age }
}

// Records yields nothing, like Tombstones, because the store starts empty.
func (s *coreStore) Records() iter.Seq2[mesh.Record, error] {
	return func(func(mesh.Record, error) bool) {}
}

func (s *coreStore) Tombstones() iter.Seq2[mesh.Tombstone, error] {
	return func(func(mesh.Tombstone, error) bool) {}
}

// Load returns a bundle from the spool. Uploaded bundles cannot be loaded; the node has them already.
func (s *coreStore) Load(_ context.Context, id bundle.ID) (mesh.Record, []byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.spool[parcelKey{ID: id}]
	if p == nil {
		return mesh.Record{}, nil, mesh.ErrNotStored
	}
	b := p.Bundle
	return mesh.Record{
		ID: id, Hop: b.Hop, Header: b.Header, PayloadHash: sha256.Sum256(b.Payload), Size: len(b.Payload),
		Meta: mesh.Meta{Own: true, Served: b.Header.Precedence},
	}, b.Payload, nil
}

func (s *coreStore) Tombstone(_ context.Context, id bundle.ID) (mesh.Tombstone, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.spool[parcelKey{ID: id, Purge: true}]
	if p == nil {
		return mesh.Tombstone{}, mesh.ErrNotStored
	}
	return mesh.Tombstone{ID: id, Record: *p.Purge}, nil
}

func (s *coreStore) Value(key string) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.values[key], nil
}

func (s *coreStore) OpenBlob(_ context.Context, d blob.Descriptor) (*blob.Bitmap, error) {
	return s.files.open(d)
}

func (s *coreStore) WriteProof(_ context.Context, root blob.Root, group int, proof []byte) error {
	return s.files.writeProof(root, group, proof)
}

func (s *coreStore) WriteLeaf(_ context.Context, root blob.Root, leaf int, data []byte) error {
	return s.files.writeLeaf(root, leaf, data)
}

func (s *coreStore) SyncBlobs(_ context.Context, roots []blob.Root) error { return s.files.sync(roots) }

func (s *coreStore) ReadLeaf(_ context.Context, root blob.Root, leaf int) ([]byte, error) {
	c, ok := s.files.down.Chunk(root, leaf/blob.GroupLeaves)
	if !ok {
		return nil, mesh.ErrNotStored
	}
	return c.Leaves[leaf%blob.GroupLeaves], nil
}

func (s *coreStore) ReadProof(_ context.Context, root blob.Root, group int) ([]byte, error) {
	c, ok := s.files.down.Chunk(root, group)
	if !ok {
		return nil, mesh.ErrNotStored
	}
	return c.Proof, nil
}

func (s *coreStore) DropBlob(_ context.Context, root blob.Root) error {
	s.files.drop(root)
	return nil
}
