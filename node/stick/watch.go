package stick

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
)

// leavesQuiet is how long a sync continues after the last file chunk (leaf) was written to the
// drive. After a file went from the drive to the node, the longer idleWhenSynced applies,
// because the node may have a receipt to send.
const leavesQuiet = 200 * time.Millisecond

// A countingStore wraps a drive's store to track the files that the node has only partly read.
// During such a transfer, a silent node may just be waiting for its disk.
type countingStore struct {
	mediumStore
	mu          sync.Mutex
	held, given map[blob.Root]int // leaves of each file: on the drive, and sent to the node
	wrote       atomic.Bool       // a leaf was written to the drive
}

func newCountingStore(s mediumStore) *countingStore {
	return &countingStore{mediumStore: s, held: map[blob.Root]int{}, given: map[blob.Root]int{}}
}

func (s *countingStore) OpenBlob(ctx context.Context, d blob.Descriptor) (*blob.Bitmap, error) {
	have, err := s.mediumStore.OpenBlob(ctx, d)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.held[d.Root] = have.Count()
	}
	return have, err
}

func (s *countingStore) AppendLeaf(ctx context.Context, dst []byte, root blob.Root, leaf int) ([]byte, error) {
	s.mu.Lock()
	s.given[root]++
	s.mu.Unlock()
	return s.mediumStore.AppendLeaf(ctx, dst, root, leaf)
}

func (s *countingStore) WriteLeaf(ctx context.Context, root blob.Root, leaf int, data []byte) error {
	s.wrote.Store(true)
	return s.mediumStore.WriteLeaf(ctx, root, leaf, data)
}

// giving reports whether any leaves were sent to the node, and whether some file was only
// partly sent.
func (s *countingStore) giving() (some, unfinished bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for root, n := range s.given {
		unfinished = unfinished || n < s.held[root]
	}
	return len(s.given) > 0, unfinished
}

// An idleDetector decides when a sync has been quiet for long enough to end.
type idleDetector struct {
	moved, bundles time.Time // time of the last activity of any kind, and of the last bundle
	last           Progress  // the progress at the last activity
}

// A syncSample is the state of a sync at one poll.
type syncSample struct {
	Progress
	mesh.LeafWork
	wrote, gave, giving bool // leaves were written to the drive; were sent to the node; a file is only partly sent
}

// observe takes a sample. It reports whether there was progress, and whether the sync is over.
func (l *idleDetector) observe(now time.Time, s syncSample) (moved, over bool) {
	if s.Took != l.last.Took || s.Gave != l.last.Gave {
		l.bundles = now
	}
	moved = s.movedSince(l.last)
	if moved {
		l.last = s.Progress
	}
	if moved || s.Writing { // flushing to a drive can take long
		l.moved = now
	}
	quiet := now.Sub(l.moved)
	switch {
	case !s.InSync || s.Asked || s.giving:
		return moved, quiet >= idleWhenStuck
	case s.wrote && !s.gave:
		return moved, quiet >= leavesQuiet && now.Sub(l.bundles) >= idleWhenSynced
	}
	return moved, quiet >= idleWhenSynced
}
