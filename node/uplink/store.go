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
	"outrider/offline/coresync"
)

// corePuts are the things on their way to the core at once; more would be slower
// and wait in memory. A full core keeps fewer waiting.
const corePuts = 256

// coreEdge is what the core's agent needs of the way there.
type coreEdge interface {
	coresync.Core
	PutManifest(ctx context.Context, d blob.Descriptor) error
	Verify(ctx context.Context, d blob.Descriptor) ([]coresync.Holding, error)
}

// coreStore gives an agent the core for a store: what the agent commits is
// put there, and counts as written when the core has it. What came from there
// is kept in memory until the node has it on disk, and no longer.
//
// After a restart of the node it is empty, and the node hands everything over
// once more; the ledger knows what need not be sent.
type coreStore struct {
	ctx    context.Context // the agent's life: a commit waits through cuts, but not past it
	edge   coreEdge
	ledger *coresync.Ledger
	epoch  [8]byte
	put    func([]bundle.ID)         // bundles that are at the core now
	urgent func(control []byte) bool // may be nil
	files  coreFiles
	work   *pool
	putOff rests       // what the node did not take
	left   atomic.Bool // the core had no room for something, which was given back

	unique    *atomic.Int64            // bytes of the distinct items that have crossed
	withholds func(coresync.Item) bool // takes over what is not to be put now; may be nil
	uploaded  func(bundle.Bundle)      // hears of each bundle that was put; may be nil

	mu     sync.Mutex
	spool  map[parcelKey]*spooled
	mine   map[bundle.ID]identity.Tag // bundles put from here, until they are purged or die
	sentTo map[identity.Tag]time.Time // when something went there last
	values map[string][]byte
	way    map[bundle.ID]chan struct{} // closed when what goes there for a bundle is there
}

func keyOf(p coresync.Parcel) parcelKey { return parcelKey{ID: p.ID, Purge: p.Purge != nil} }

// A spooled parcel waits for the node.
type spooled struct {
	coresync.Parcel
	at   time.Time
	held time.Time // when the core was told last that it is being taken; settle's own
}

var _ mesh.FarStore = (*coreStore)(nil)

func newCoreStore(ctx context.Context, edge coreEdge, ledger *coresync.Ledger, put func([]bundle.ID), down *downloads) *coreStore {
	s := &coreStore{
		ctx: ctx, edge: edge, ledger: ledger, put: put, spool: map[parcelKey]*spooled{}, mine: map[bundle.ID]identity.Tag{}, sentTo: map[identity.Tag]time.Time{}, values: map[string][]byte{}, way: map[bundle.ID]chan struct{}{},
		work: newPool(corePuts), unique: new(atomic.Int64),
	}
	_, _ = rand.Read(s.epoch[:])
	s.files = newCoreFiles(ctx, edge, down)
	return s
}

func (s *coreStore) Epoch() [8]byte { return s.epoch }

// known says that the node has had a parcel already.
func (s *coreStore) known(p coresync.Parcel) bool {
	if p.Purge != nil {
		return s.ledger.Has(purgeKey(p.ID))
	}
	return s.ledger.Has(p.ID)
}

// has says that what a list names is here or on its way to the node's disk.
func (s *coreStore) has(n coresync.Name) bool {
	s.mu.Lock()
	_, here := s.spool[parcelKey{ID: n.ID, Purge: n.Purge}]
	s.mu.Unlock()
	if n.Purge {
		return here || s.ledger.Has(purgeKey(n.ID))
	}
	return here || s.ledger.Has(n.ID)
}

// spooling is how many parcels wait for the node.
func (s *coreStore) spooling() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.spool)
}

// take keeps a parcel until forget. One that is delivered again has waited since
// it came first.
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

// waiting lists what the node does not have yet, for all anybody knows.
func (s *coreStore) waiting() (ids []bundle.ID, parcels []*spooled) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, p := range s.spool {
		ids, parcels = append(ids, key.ID), append(parcels, p)
	}
	return ids, parcels
}

// forget drops a parcel that the node has, or that is to come again.
func (s *coreStore) forget(p *spooled, known bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if key := keyOf(p.Parcel); s.spool[key] == p {
		delete(s.spool, key)
	}
	if !known {
		return
	}
	s.unique.Add(itemSize(p.Bundle, p.Purge))
	s.putOff.Done(keyOf(p.Parcel))
	if p.Purge != nil {
		s.ledger.AddDownloaded(purgeKey(p.ID))
	} else {
		s.ledger.AddDownloaded(p.ID)
	}
}

// itemSize is that of a bundle or purge record, without its hop part.
func itemSize(b *bundle.Bundle, r *bundle.PurgeRecord) int64 {
	if r != nil {
		return int64(len(r.Header.Raw()) + len(r.PayloadHash) + len(r.Key))
	}
	return int64(len(b.Header.Raw()) + len(b.Payload))
}

// drop is forget for what was taken just now.
func (s *coreStore) drop(p coresync.Parcel, known bool) {
	s.mu.Lock()
	w := s.spool[keyOf(p)]
	s.mu.Unlock()
	if w != nil {
		s.forget(w, known)
	}
}

// purgesLinger is how long the purge records of a tag are still read after the
// last bundle that went there: conversations go on, and each new reading costs a
// list of all that lies there.
const purgesLinger = 24 * time.Hour

// purgesRead notes tags whose purge records were read before a restart.
func (s *coreStore) purgesRead(tags []identity.Tag) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, t := range tags {
		s.sentTo[t] = time.Now()
	}
}

// purgeTags are the tags whose purge records are waited for, at most so many:
// of bundles that were put from here and live, and of those to whom something
// went lately.
func (s *coreStore) purgeTags(most int) (tags []identity.Tag) {
	s.mu.Lock()
	defer s.mu.Unlock()
	live := map[identity.Tag]bool{}
	for _, t := range s.mine {
		live[t] = true
	}
	lately := slices.Collect(maps.Keys(s.sentTo))
	slices.SortFunc(lately, func(a, b identity.Tag) int { return s.sentTo[b].Compare(s.sentTo[a]) })
	for _, t := range lately {
		if !live[t] && time.Since(s.sentTo[t]) > purgesLinger {
			delete(s.sentTo, t)
		}
	}
	tags = slices.Collect(maps.Keys(live))
	for _, t := range lately {
		if _, ok := s.sentTo[t]; ok && !live[t] {
			tags = append(tags, t)
		}
	}
	return tags[:min(len(tags), most)]
}

// purgeKey is the ledger's entry of a bundle's purge record.
func purgeKey(id bundle.ID) [16]byte {
	sum := sha256.Sum256(append([]byte("outrider/v1/ledger-purge\x00"), id[:]...))
	return [16]byte(sum[:16])
}

// CommitLater puts what is new, and says that it is written when the core has it.
// A purge record is not written before its bundle.
func (s *coreStore) CommitLater(ops []mesh.Op, done func(error)) {
	began := time.Now()
	var puts []func() error
	urgent := bundle.Precedence(0)
	for _, op := range ops {
		it, key, id := s.item(op, began)
		if id != nil {
			s.put([]bundle.ID{*id})
		}
		if it != nil && (s.withholds == nil || !s.withholds(*it)) {
			puts, urgent = append(puts, s.putting(*it, key)), max(urgent, it.Precedence())
		}
	}
	if len(puts) == 0 {
		done(nil)
		return
	}
	s.work.Go(urgent, func() {
		var err error
		for _, put := range puts {
			err = errors.Join(err, put())
		}
		done(err)
	})
}

// putting notes that a thing is on its way, in the order of the calls.
func (s *coreStore) putting(it coresync.Item, key [16]byte) (put func() error) {
	id := it.ID()
	s.mu.Lock()
	defer s.mu.Unlock()
	before, mine := s.way[id], make(chan struct{})
	s.way[id] = mine
	return func() error {
		fate, err := s.edge.Put(s.ctx, it)
		if err == nil && fate == coresync.Stored {
			s.unique.Add(itemSize(it.Bundle, it.Purge))
		}
		if before != nil {
			<-before
		}
		s.mu.Lock()
		if close(mine); s.way[id] == mine {
			delete(s.way, id)
		}
		s.mu.Unlock()
		switch {
		case errors.Is(err, coresync.ErrFull):
			s.left.Store(true)
			return mesh.ErrStoreFull
		case errors.Is(err, coresync.ErrMetered):
			return mesh.ErrStoreFull
		case err != nil:
			return fmt.Errorf("uplink: %w", err)
		}
		s.ledger.Add(key)
		if it.Bundle != nil {
			s.put([]bundle.ID{id})
			if s.uploaded != nil {
				s.uploaded(*it.Bundle)
			}
		}
		return nil
	}
}

// CommitEach is CommitLater for who waits.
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

// item is what an operation puts to the core, nil if nothing; id is a bundle
// that is there already.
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

// ageing counts the time that a bundle waits for the core into its age.
func ageing(age uint32, began time.Time) func() uint32 {
	return func() uint32 { return bundle.Hop{Age: age}.Older(time.Since(began)).Age }
}

// Records and Tombstones are none: see coreStore.
func (s *coreStore) Records() iter.Seq2[mesh.Record, error] {
	return func(func(mesh.Record, error) bool) {}
}

func (s *coreStore) Tombstones() iter.Seq2[mesh.Tombstone, error] {
	return func(func(mesh.Tombstone, error) bool) {}
}

// Load returns what came from the core. What went there is not asked back:
// the node has it.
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
