package mesh

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"outrider/mesh/blob"
)

// runStore refuses one leaf, and ends the first run only when the second has begun.
type runStore struct {
	Store
	bad    int
	second chan struct{}
}

func (r runStore) WriteLeaves(_ context.Context, _ blob.Root, first int, _ [][]byte) error {
	if first > 0 {
		close(r.second)
		return nil
	}
	<-r.second
	return ErrVerify
}

func (r runStore) WriteLeaf(_ context.Context, _ blob.Root, leaf int, _ []byte) error {
	if leaf == r.bad {
		return ErrVerify
	}
	return nil
}

func TestRunsOverlapAndAFalseLeafFailsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const bad, leaves = 5, 2 * blob.GroupLeaves
		w := blobWriter{s: NewShell(ShellConfig{Store: runStore{bad: bad, second: make(chan struct{})}}), syncer: new(blobSyncer)}
		w.syncer.queue.init()
		for i := range leaves {
			w.leaf(WriteLeaf{Leaf: i})
		}
		w.flush()
		results := slices.Concat(w.syncer.queue.take()...)
		if len(results) != leaves {
			t.Fatalf("%d results", len(results))
		}
		for i, r := range results {
			if r.Leaf != i || (r.Err != nil) != (i == bad) {
				t.Errorf("result %d: leaf %d, %v", i, r.Leaf, r.Err)
			}
		}
	})
}
