package mesh_test

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/meshtest"
)

// A heldSyncs store ends each sync of leaves with what it is told, and reads leaves
// into buffers.
type heldSyncs struct {
	*meshtest.Store
	outcome chan error
	leaves  *atomic.Int64 // written
}

func (s heldSyncs) WriteLeaf(ctx context.Context, root blob.Root, leaf int, data []byte) error {
	s.leaves.Add(1)
	return s.Store.WriteLeaf(ctx, root, leaf, data)
}

func (s heldSyncs) SyncBlobs(ctx context.Context, roots []blob.Root) error {
	if err := <-s.outcome; err != nil {
		return err
	}
	return s.Store.SyncBlobs(ctx, roots)
}

func (s heldSyncs) AppendLeaf(ctx context.Context, dst []byte, root blob.Root, leaf int) ([]byte, error) {
	b, err := s.ReadLeaf(ctx, root, leaf)
	return append(dst, b...), err
}

func TestLeavesAreWrittenDuringASyncAndFallWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const leaves = 600 // more than one sync gathers
		from, to := heldSyncs{Store: meshtest.NewStore(1)}, heldSyncs{meshtest.NewStore(2), make(chan error), new(atomic.Int64)}
		a := startNode(t, 1, from.Store, func(c *mesh.ShellConfig) { c.Store = from })
		b := startNode(t, 2, to.Store, func(c *mesh.ShellConfig) { c.Store = to })
		b.Watch([]identity.Tag{tagOf(9)}, nil)
		data := make([]byte, leaves*blob.LeafSize-16000)
		rand.NewChaCha8([32]byte{1}).Read(data)
		d := a.store.PutBlob(data)
		payload, _ := d.MarshalBinary()
		msg, err := bundle.New(bundle.Header{Version: 1, Tag: tagOf(9), Lifetime: time.Hour, Commitment: bundle.PurgeKey{}.Commit(tagOf(9)), Kind: bundle.KindBlob}, payload, 0)
		if err != nil {
			t.Fatal(err)
		}
		submit(t, a, msg)
		join(t, a, b, 1, lan)

		time.Sleep(10 * time.Second) // of the bubble
		if n, w := to.leaves.Load(), b.LeafWork(); n != leaves || !w.Writing || b.Status().BlobBytes != 0 {
			t.Errorf("during the first sync: %d leaves written, %+v, %d bytes count", n, w, b.Status().BlobBytes)
		}
		to.outcome <- errors.New("the disk fails once")
		close(to.outcome)
		time.Sleep(time.Second)
		if n := b.Status().BlobBytes; n != 0 {
			t.Errorf("%d bytes count that were written before a sync failed", n)
		}
		time.Sleep(2 * time.Minute)
		if back, ok := b.store.Blob(d); !ok || !bytes.Equal(back, data) || b.LeafWork() != (mesh.LeafWork{}) {
			t.Errorf("the blob has not arrived: %+v", b.LeafWork())
		}
	})
}
