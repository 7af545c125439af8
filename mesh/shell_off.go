package mesh

import (
	"context"
	"errors"
	"fmt"
	"time"

	"outrider/mesh/bundle"
)

// CountOff adds the time for which the node was switched off to the age of the bundles that it
// held before this start. Call it when that time becomes known only after the start. Node time
// is not changed.
//
// The downtime is counted at most once, and counted reports whether this call counted it. After
// an error the call may be retried.
func (s *Shell) CountOff(ctx context.Context, off time.Duration) (counted bool, err error) {
	select {
	case <-s.ready: // until then it is unknown whether the downtime was counted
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

// Unaged reports whether a bundle was stored before this start, and its age still lacks the
// downtime that CountOff would add. Call it after Load.
func (s *Shell) Unaged(id bundle.ID) (lacks bool) {
	if s.uncertain.Load() {
		s.look(func(m *Machine, _ Time) {
			slot := m.idx.Find(id)
			lacks = slot != 0 && m.custody.Unaged(m.idx.Entry(slot))
		})
	}
	return lacks
}

// age reads a stored purge record, and returns the operation that rewrites the
// record with the new times in op.
func (s *Shell) age(op SetTombstone) (Op, error) {
	t, err := s.cfg.Store.Tombstone(context.Background(), op.ID)
	if err != nil {
		return nil, fmt.Errorf("mesh: read purge record: %w", err)
	}
	return op.On(t), nil
}
