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

// A sync costs the same for one leaf as for hundreds. While leaves keep coming it waits
// for more of them, but not for long: a crash has them fetched again.
const (
	syncLeaves = 256
	syncQuiet  = 2 * time.Millisecond
	syncMost   = 40 * time.Millisecond
)

// A LeafAppender is a Store that can read a leaf into a buffer that is used again.
type LeafAppender interface {
	// AppendLeaf appends to dst what ReadLeaf returns.
	AppendLeaf(ctx context.Context, dst []byte, root blob.Root, leaf int) ([]byte, error)
}

// blobLoop writes leaves, which count as had when they are synced. A far store is
// asked what it has while others are written.
func (s *Shell) blobLoop() {
	ctx := context.Background()
	_, far := s.cfg.Store.(FarStore)
	var beside sync.WaitGroup
	defer beside.Wait()
	y := &blobSyncer{s: s}
	y.queue.init()
	defer y.queue.close()
	beside.Go(y.run)
	w := blobWriter{s: s, syncer: y, far: far}
	for {
		list := s.blobs.take()
		if list == nil {
			return
		}
		for _, out := range list {
			switch o := out.(type) {
			case OpenBlob:
				if far {
					beside.Go(func() { s.openBlob(o) })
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
		if w.flush(); far {
			w.settle()
		}
	}
}

// written is a proof or a leaf that is not synced yet.
type written struct {
	BlobResult
	faults uint64 // of the syncer, before it was written
}

// A blobSyncer syncs what was written, while more is, and tells the machine in the
// order of writing.
type blobSyncer struct {
	s        *Shell
	queue    queue[[]written]
	unsynced sync.WaitGroup
	faults   atomic.Uint64 // syncs that failed
}

func (y *blobSyncer) put(list ...written) {
	if len(list) > 0 {
		y.unsynced.Add(1)
		y.queue.put(list)
	}
}

var errSyncFailed = errors.New("mesh: written while a sync failed")

func (y *blobSyncer) run() {
	for {
		lists := y.queue.gather(syncLeaves, syncQuiet, syncMost)
		if lists == nil {
			return
		}
		y.sync(slices.Concat(lists...))
		y.unsynced.Add(-len(lists))
	}
}

func (y *blobSyncer) sync(list []written) {
	var roots []blob.Root
	for _, w := range list {
		if !slices.Contains(roots, w.Root) {
			roots = append(roots, w.Root)
		}
	}
	err := y.s.cfg.Store.SyncBlobs(context.Background(), roots)
	if err != nil {
		y.s.log.Error("cannot sync blobs", "err", err)
		y.faults.Add(1)
	}
	done := make([]BlobResult, len(list))
	for i, w := range list {
		done[i] = w.BlobResult
		switch {
		case err != nil:
			done[i].Err = errors.Join(w.Err, err)
		case w.faults != y.faults.Load(): // the store may have given it up then
			done[i].Err = errors.Join(w.Err, errSyncFailed)
		}
	}
	if i := slices.IndexFunc(done, func(r BlobResult) bool { return errors.Is(r.Err, ErrStoreFull) }); i >= 0 {
		y.s.checkSpace(done[i].Err)
	}
	y.s.post(BlobsWritten{done})
}

func loadsLeaf(o Send) bool {
	switch o.Load.(type) {
	case LoadLeaf, step.LoadEarly:
		return true
	}
	return false
}

// leafFrame completes the frame of a leaf in the link's buffer, where it is good until
// the next call.
func (l *shellLink) leafFrame(ctx context.Context, store LeafAppender, head []byte, of LoadLeaf) ([]byte, error) {
	b, err := store.AppendLeaf(ctx, append(l.scratch[:0], head...), of.Root, of.Leaf)
	if err != nil {
		return nil, err
	}
	l.scratch = b
	leaf := b[len(head):]
	if of.Offset > of.End || of.End > len(leaf) {
		return nil, ErrNotStored
	}
	if of.Offset > 0 {
		copy(leaf, leaf[of.Offset:of.End])
	}
	return b[:len(head)+of.End-of.Offset], nil
}

// LeafWork says what is under way of files.
type LeafWork struct {
	Writing bool // leaves wait for the disk
	Asked   bool // leaves were asked for, here or by a neighbour, and have not gone yet
}

// LeafWork tells a pause from the end, for whoever would close a link then.
func (s *Shell) LeafWork() (w LeafWork) {
	s.look(func(m *Machine, _ Time) {
		w.Writing = m.files.LeavesWriting() > 0
		w.Asked = m.files.Busy()
	})
	return w
}
