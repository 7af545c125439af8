package mesh

import (
	"context"
	"errors"
	"sync"
)

// A FarStore is a Store with high latency, such as one behind a slow network link. The Shell
// keeps several transactions outstanding, so that urgent ones do not wait for the others.
type FarStore interface {
	Store
	// CommitLater applies one transaction asynchronously and calls done once with the result.
	// Transactions for the same bundle are applied in order.
	CommitLater(ops []Op, done func(error))
}

// commitFar replaces commitLoop for a FarStore.
func (s *Shell) commitFar(far FarStore) {
	var outstanding sync.WaitGroup
	defer outstanding.Wait()
	for list := s.commits.take(); list != nil; list = s.commits.take() {
		for _, c := range list {
			finish := func(err error) {
				defer outstanding.Done()
				if err != nil && !errors.Is(err, ErrStoreFull) && !s.ended() {
					s.log.Error("store refused a transaction", "err", err)
				}
				s.written(c.Ops, err)
				s.post(Committed{[]CommitResult{{Commit: c.Commit.Commit, Err: err}}})
			}
			outstanding.Add(1)
			if err := s.fill(c.Ops); err != nil {
				finish(err)
				continue
			}
			far.CommitLater(c.Ops, finish)
		}
	}
}

// ended reports whether the Shell has stopped.
func (s *Shell) ended() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// openBlob asks the store which leaves (chunks) of a blob it holds, and posts the result to the
// state machine.
func (s *Shell) openBlob(o OpenBlob) {
	have, err := s.cfg.Store.OpenBlob(context.Background(), o.Blob)
	s.checkSpace(err)
	s.post(BlobOpened{o.Blob, have, err})
}
