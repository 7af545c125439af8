package mesh

import (
	"context"
	"encoding/binary"
	"fmt"
)

const (
	arrivalsKey  = "mesh/arrivals" // the highest reserved arrival number
	arrivalBlock = 4096            // numbers reserved at once
)

// An arrivalReserve keeps the arrival numbers of lazy transactions from being used again after a
// crash. Neighbours use these numbers as cursors, and would skip the bundles that got them next.
type arrivalReserve struct {
	store stagingStore
	limit uint64 // as stored in this run
}

// extend reserves the numbers in a lazy transaction, and reports whether that needs a sync.
func (r *arrivalReserve) extend(ops []Op) bool {
	var highest uint64
	for _, op := range ops {
		switch op := op.(type) {
		case PutBundle:
			highest = max(highest, op.Record.Meta.Seq)
		case PutTombstone:
			highest = max(highest, op.Tombstone.Seq)
		}
	}
	if highest <= r.limit {
		return false
	}
	err := r.put(binary.BigEndian.AppendUint64(nil, highest+arrivalBlock))
	if err == nil { // otherwise the sync covers this transaction's own numbers
		r.limit = highest + arrivalBlock
	}
	return true
}

// release ends the reservation, after the last transaction.
func (r *arrivalReserve) release() {
	if r.limit > 0 {
		_ = r.put(nil) // otherwise the next run skips some numbers
	}
}

func (r *arrivalReserve) put(value []byte) error {
	return r.store.StageEach(context.Background(), [][]Op{{PutValue{Key: arrivalsKey, Value: value}}})[0]
}

// skipReservedArrivals makes the machine count on after the numbers that were reserved at a crash.
func (s *Shell) skipReservedArrivals(m *Machine) error {
	if _, ok := s.cfg.Store.(stagingStore); !ok {
		return nil
	}
	value, err := s.cfg.Store.Value(arrivalsKey)
	if err != nil {
		return fmt.Errorf("mesh: restore arrival numbers: %w", err)
	}
	if len(value) == 8 {
		m.idx.RestoreSeq(binary.BigEndian.Uint64(value))
	}
	return nil
}
