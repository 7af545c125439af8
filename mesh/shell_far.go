package mesh

import (
	"context"
	"errors"
	"sync"
)

// A FarStore answers long after it was asked, as one behind a thin line does. It
// is given more meanwhile, so that what is urgent does not wait for the rest.
type FarStore interface {
	Store
	// CommitLater applies one transaction. It returns at once, and done is
	// called once with the outcome; those of one bundle keep their order.
	CommitLater(ops []Op, done func(error))
}

// commitFar is commitLoop for a store that is far away.
func (s *Shell) commitFar(far FarStore) {
	var under sync.WaitGroup
	defer under.Wait()
	for list := s.commits.take(); list != nil; list = s.commits.take() {
		for _, c := range list {
			answer := func(err error) {
				defer under.Done()
				if err != nil && !errors.Is(err, ErrStoreFull) && !s.ended() {
					s.log.Error("store refused a transaction", "err", err)
				}
				s.written(c.Ops, err)
				s.post(Committed{[]CommitResult{{Commit: c.Commit, Err: err}}})
			}
			under.Add(1)
			if err := s.fill(c.Ops); err != nil {
				answer(err)
				continue
			}
			far.CommitLater(c.Ops, answer)
		}
	}
}

func (s *Shell) ended() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// openBlob asks the store which leaves it has.
func (s *Shell) openBlob(o OpenBlob) {
	have, err := s.cfg.Store.OpenBlob(context.Background(), o.Blob)
	s.checkSpace(err)
	s.post(BlobOpened{o.Blob, have, err})
}
