package stick

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
)

// leavesQuiet is how long a stick stays after a file's last leaf is on it. When a file has
// gone the other way it stays as after a bundle: the node may have a receipt to give.
const leavesQuiet = 200 * time.Millisecond

// A countingStore knows which files the node has begun to take and not taken whole. The
// node may then be silent because its disk is slow.
type countingStore struct {
	mediumStore
	mu          sync.Mutex
	held, given map[blob.Root]int // leaves
	wrote       atomic.Bool       // leaves have come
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

// giving reports whether leaves have gone to the node, and whether it may want more.
func (s *countingStore) giving() (some, unfinished bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for root, n := range s.given {
		unfinished = unfinished || n < s.held[root]
	}
	return len(s.given) > 0, unfinished
}

// A lull tells when a contact has been quiet for long enough.
type lull struct {
	moved, bundles time.Time // when anything last moved, and a bundle
	last           Progress  // as of moved
}

// A sight is how a contact stands at one look.
type sight struct {
	Progress
	mesh.LeafWork
	wrote, gave, giving bool // see countingStore
}

// over takes a look, and reports whether anything has moved and whether all is done
// that can be.
func (l *lull) over(now time.Time, s sight) (moved, over bool) {
	if s.Took != l.last.Took || s.Gave != l.last.Gave {
		l.bundles = now
	}
	if moved = s.movedSince(l.last); moved {
		l.last = s.Progress
	}
	if moved || s.Writing { // a stick may take long over a sync
		l.moved = now
	}
	quiet := now.Sub(l.moved)
	switch {
	case !s.InSync || s.Asked || s.giving:
		return moved, quiet >= carryStuck
	case s.wrote && !s.gave:
		return moved, quiet >= leavesQuiet && now.Sub(l.bundles) >= carryQuiet
	}
	return moved, quiet >= carryQuiet
}
