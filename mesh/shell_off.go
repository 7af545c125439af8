package mesh

import (
	"context"
	"errors"
	"fmt"
	"time"

	"outrider/mesh/bundle"
)

// CountOff counts the time that the node was switched off, once that has
// become known after the start: what was held before gets older by it. Node
// time goes on as it was. It counts once, and only if it was not counted yet;
// counted tells whether this call did it. After an error it may be tried again.
func (s *Shell) CountOff(ctx context.Context, off time.Duration) (counted bool, err error) {
	select {
	case <-s.ready: // before, it is not known whether it was counted
	case <-s.done:
		return false, ErrClosed
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if off < 0 || !s.uncertain.CompareAndSwap(true, false) {
		return false, nil
	}
	err = s.call(ctx, func(req uint64) Input { return SwitchedOff{Req: req, Off: off, Saved: s.timeOp()} })
	switch {
	case err == nil:
		return true, nil
	case errors.Is(err, ErrClosed) || ctx.Err() != nil:
		return false, err // it may have been counted
	}
	s.uncertain.Store(true)
	return false, fmt.Errorf("mesh: count time switched off: %w", err)
}

// Unaged reports whether the age of a bundle lacks time switched off that
// CountOff may tell: it was here before this run. Ask after Load.
func (s *Shell) Unaged(id bundle.ID) (lacks bool) {
	if s.uncertain.Load() {
		s.look(func(m *Machine, _ Time) {
			slot := m.idx.Find(id)
			lacks = slot != 0 && m.custody.Unaged(m.idx.Entry(slot))
		})
	}
	return lacks
}

// age completes the new times of a purge record by what the store has of it.
func (s *Shell) age(op SetTombstone) (Op, error) {
	t, err := s.cfg.Store.Tombstone(context.Background(), op.ID)
	if err != nil {
		return nil, fmt.Errorf("mesh: read purge record: %w", err)
	}
	return op.On(t), nil
}
