package mesh

import (
	"context"

	"outrider/mesh/blob"
)

// A RunWriter is a Store that verifies and writes several runs of leaves at once.
type RunWriter interface {
	// WriteLeaves is WriteLeaf for consecutive leaves. After an error each is tried by itself.
	WriteLeaves(ctx context.Context, root blob.Root, first int, leaves [][]byte) error
}

// maxWrites bounds the runs and proofs whose results are outstanding.
const maxWrites = 8

// A blobWriter gives proofs and leaves to the store, and their results to the syncer in the
// same order. Hashing is most of the work, so a RunWriter gets runs on several processors.
type blobWriter struct {
	s      *Shell
	syncer *blobSyncer
	far    bool

	run   []WriteLeaf            // being gathered
	busy  []chan []unsyncedWrite // the oldest first
	round []unsyncedWrite        // of a far store, which is written and synced by turns
}

func (w *blobWriter) proof(o WriteProof) {
	w.begin()
	faults := w.syncer.failedSyncs.Load()
	err := w.s.cfg.Store.WriteProof(context.Background(), o.Root, o.Group, w.s.payloads.get(o.Token))
	w.s.payloads.free(o.Token)
	w.next() <- []unsyncedWrite{{BlobResult{Root: o.Root, Group: o.Group, Leaf: -1, Err: err}, faults}}
}

func (w *blobWriter) leaf(o WriteLeaf) {
	if len(w.run) > 0 && (o.Root != w.run[0].Root || o.Leaf != w.run[0].Leaf+len(w.run) || o.Leaf%blob.GroupLeaves == 0) {
		w.begin()
	}
	w.run = append(w.run, o)
	if _, ok := w.s.cfg.Store.(RunWriter); !ok {
		w.flush()
	}
}

// begin starts to write the run that was gathered.
func (w *blobWriter) begin() {
	switch run := w.run; {
	case len(run) == 1:
		w.next() <- w.write(run)
	case len(run) > 1:
		done := w.next()
		go func() { done <- w.write(run) }()
	}
	w.run = nil
}

func (w *blobWriter) write(run []WriteLeaf) []unsyncedWrite {
	ctx := context.Background()
	store := w.s.cfg.Store
	faults := w.syncer.failedSyncs.Load()
	leaves, results := make([][]byte, len(run)), make([]unsyncedWrite, len(run))
	for i, o := range run {
		leaves[i] = w.s.payloads.get(o.Token)
	}
	together := len(run) > 1 && store.(RunWriter).WriteLeaves(ctx, run[0].Root, run[0].Leaf, leaves) == nil
	for i, o := range run {
		results[i] = unsyncedWrite{BlobResult{Root: o.Root, Group: o.Leaf / blob.GroupLeaves, Leaf: o.Leaf}, faults}
		if !together { // so only the sender of a false leaf is blamed
			results[i].Err = store.WriteLeaf(ctx, o.Root, o.Leaf, leaves[i])
		}
		w.s.payloads.free(o.Token)
	}
	return results
}

// next returns the place for the next results.
func (w *blobWriter) next() chan<- []unsyncedWrite {
	w.collect(maxWrites - 1)
	done := make(chan []unsyncedWrite, 1)
	w.busy = append(w.busy, done)
	return done
}

// collect passes on the oldest results until at most keep are outstanding.
func (w *blobWriter) collect(keep int) {
	for ; len(w.busy) > keep; w.busy = w.busy[1:] {
		for _, result := range <-w.busy[0] {
			if w.far {
				w.round = append(w.round, result)
			} else {
				w.syncer.put(result)
			}
		}
	}
}

// flush returns when everything is written.
func (w *blobWriter) flush() {
	w.begin()
	w.collect(0)
}

// settle returns when everything is synced.
func (w *blobWriter) settle() {
	w.flush()
	w.syncer.put(w.round...)
	w.round = nil
	w.syncer.unsynced.Wait()
}
