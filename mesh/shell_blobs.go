package mesh

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/internal/step"
)

// Limits for batching the syncs of leaves, the chunks of a blob (an attached file). One fsync
// costs the same for one leaf as for hundreds, so the syncer waits for more while leaves keep
// arriving. The wait is short, because unsynced leaves must be fetched again after a crash.
const (
	syncLeaves  = 256                   // most queued writes in one sync
	syncQuiet   = 2 * time.Millisecond  // a pause this long ends the batch
	syncMaxWait = 40 * time.Millisecond // longest wait for a batch
)

// A LeafAppender is a Store that can read a leaf into a reusable buffer.
type LeafAppender interface {
	// AppendLeaf appends to dst what ReadLeaf returns.
	AppendLeaf(ctx context.Context, dst []byte, root blob.Root, leaf int) ([]byte, error)
}

// blobLoop executes the state machine's blob operations in order. A leaf counts as stored only
// once it is synced. With a FarStore (a store with high latency), blobs are opened concurrently
// with the writes.
func (s *Shell) blobLoop() {
	ctx := context.Background()
	_, far := s.cfg.Store.(FarStore)
	var background sync.WaitGroup
	defer background.Wait()
	syncer := &blobSyncer{s: s}
	syncer.queue.init()
	defer syncer.queue.close()
	background.Go(syncer.run)
	w := blobWriter{s: s, syncer: syncer, far: far}
	for {
		list := s.blobs.take()
		if list == nil {
			return
		}
		for _, out := range list {
			switch o := out.(type) {
			case OpenBlob:
				if far {
					background.Go(func() { s.openBlob(o) })
					continue
				}
				w.settle() // operations keep their order
				s.early.Claim(o.Blob)
				s.openBlob(o)
			case DropBlob:
				w.settle()
				if err := s.cfg.Store.DropBlob(ctx, o.Root); err != nil {
					s.log.Error("cannot delete a blob", "err", err)
				}
			case WriteProof:
				w.proof(o)
			case WriteLeaf:
				w.leaf(o)
			}
		}
		w.flush()
		if far {
			w.settle()
		}
	}
}

// An unsyncedWrite is a proof or a leaf that was written but is not synced yet.
type unsyncedWrite struct {
	BlobResult
	failedSyncs uint64 // blobSyncer.failedSyncs before the write
}

// A blobSyncer syncs written proofs and leaves while further ones are being written. It reports
// the results to the state machine in the order of writing.
type blobSyncer struct {
	s           *Shell
	queue       queue[[]unsyncedWrite]
	unsynced    sync.WaitGroup // counts the lists that are queued or being synced
	failedSyncs atomic.Uint64
}

func (y *blobSyncer) put(list ...unsyncedWrite) {
	if len(list) > 0 {
		y.unsynced.Add(1)
		y.queue.put(list)
	}
}

var errSyncFailed = errors.New("mesh: written while a sync failed")

func (y *blobSyncer) run() {
	for {
		lists := y.queue.gather(syncLeaves, syncQuiet, syncMaxWait)
		if lists == nil {
			return
		}
		y.sync(slices.Concat(lists...))
		y.unsynced.Add(-len(lists))
	}
}

func (y *blobSyncer) sync(list []unsyncedWrite) {
	var roots []blob.Root
	for _, w := range list {
		if !slices.Contains(roots, w.Root) {
			roots = append(roots, w.Root)
		}
	}
	err := y.s.cfg.Store.SyncBlobs(context.Background(), roots)
	if err != nil {
		y.s.log.Error("cannot sync blobs", "err", err)
		y.failedSyncs.Add(1)
	}
	done := make([]BlobResult, len(list))
	for i, w := range list {
		done[i] = w.BlobResult
		switch {
		case err != nil:
			done[i].Err = errors.Join(w.Err, err)
		case w.failedSyncs != y.failedSyncs.Load(): // the failed sync may have discarded this write
			done[i].Err = errors.Join(w.Err, errSyncFailed)
		}
	}
	if i := slices.IndexFunc(done, func(r BlobResult) bool { return errors.Is(r.Err, ErrStoreFull) }); i >= 0 {
		y.s.checkSpace(done[i].Err)
	}
	y.s.post(BlobsWritten{done})
}

// loadsLeaf reports whether the frame to send needs a leaf to be loaded.
func loadsLeaf(o Send) bool {
	switch o.Load.(type) {
	case LoadLeaf, step.LoadEarly:
		return true
	}
	return false
}

// leafFrame builds a leaf's frame in the link's scratch buffer: the given header, then the
// requested range of the leaf. The result is valid until the next call.
func (l *shellLink) leafFrame(ctx context.Context, store LeafAppender, header []byte, load LoadLeaf) ([]byte, error) {
	b, err := store.AppendLeaf(ctx, append(l.scratch[:0], header...), load.Root, load.Leaf)
	if err != nil {
		return nil, err
	}
	l.scratch = b
	leaf := b[len(header):]
	if load.Offset > load.End || load.End > len(leaf) {
		return nil, ErrNotStored
	}
	if load.Offset > 0 {
		copy(leaf, leaf[load.Offset:load.End])
	}
	return b[:len(header)+load.End-load.Offset], nil
}

// LeafWork describes the file transfers in progress.
type LeafWork struct {
	Writing bool // leaves are waiting to be written
	Asked   bool // leaves requested by this node or a neighbour have not been transferred yet
}

// LeafWork reports whether file transfers are in progress. A caller that closes idle links uses
// it to tell a pause from the end of a transfer.
func (s *Shell) LeafWork() (w LeafWork) {
	s.look(func(m *Machine, _ Time) {
		w.Writing = m.files.LeavesWriting() > 0
		w.Asked = m.files.Busy()
	})
	return w
}
