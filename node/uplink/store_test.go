package uplink

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/offline/coresync"
)

// stuckEdge stores FLASH only, and has no room for more than 64 others.
type stuckEdge struct {
	coresync.Core
	waiting atomic.Int32
	stored  atomic.Int32
}

func (*stuckEdge) PutManifest(context.Context, blob.Descriptor) error { return nil }

func (e *stuckEdge) Put(ctx context.Context, it coresync.Item) (coresync.Fate, error) {
	if it.Precedence() == bundle.Flash {
		e.stored.Add(1)
		return coresync.Stored, nil
	}
	if e.waiting.Add(1) > 64 {
		e.waiting.Add(-1)
		return 0, coresync.ErrFull
	}
	<-ctx.Done()
	return 0, ctx.Err()
}

// 1,000 messages wait for a core without room: few stay in the way there, the
// others are given back, to be handed over anew. FLASH passes them all, and so does
// its purge record.
func TestCoreFlashPassesAFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ledger, err := coresync.OpenLedger(t.TempDir(), [16]byte{1})
		if err != nil {
			t.Fatal(err)
		}
		defer ledger.Close()
		ctx, cancel := context.WithCancel(t.Context())
		edge, told := &stuckEdge{}, 0
		s := newCoreStore(ctx, edge, ledger, func(ids []bundle.ID) { told += len(ids) }, noDownloads())
		var back, cut, done atomic.Int32
		commit := func(n int, prec bundle.Precedence) {
			b, err := bundle.New(bundle.Header{Version: 1, Tag: identity.Tag{1}, Precedence: prec, Lifetime: time.Hour}, []byte{byte(n), byte(n >> 8)}, 0)
			if err != nil {
				t.Fatal(err)
			}
			answer := func(err error) {
				switch {
				case errors.Is(err, mesh.ErrStoreFull):
					back.Add(1)
				case errors.Is(err, context.Canceled):
					cut.Add(1)
				case err == nil:
					done.Add(1)
				}
			}
			s.CommitLater([]mesh.Op{mesh.PutBundle{Record: mesh.Record{ID: b.ID(), Header: b.Header}, Payload: b.Payload}}, answer)
			if prec == bundle.Flash {
				r := bundle.NewPurgeRecord(b, bundle.PurgeKey{1})
				s.CommitLater([]mesh.Op{mesh.PutTombstone{Tombstone: mesh.Tombstone{ID: b.ID(), Record: r}}}, answer)
			}
		}
		for n := range 1000 {
			commit(n, bundle.Routine)
		}
		commit(1000, bundle.Flash)
		synctest.Wait()
		if done.Load() != 2 || edge.stored.Load() != 2 || told != 1 || back.Load() != 1000-64 || !s.refusedFull.Load() {
			t.Errorf("FLASH: %d of 2 done, told of %d; %d given back", done.Load(), told, back.Load())
		}
		cancel()
		synctest.Wait()
		if cut.Load() != 64 {
			t.Errorf("%d ended with the agent", cut.Load())
		}
	})
}

func (*stuckEdge) Verify(context.Context, blob.Descriptor) ([]coresync.Holding, error) {
	return nil, nil
}
