package history

import (
	"iter"
	"maps"
	"math"
	"runtime"
	"slices"
	"sync"

	"outrider/node/chat/internal/chat"
)

// allAtOnce is how many rows (stored messages) All decrypts in one batch.
const allAtOnce = 1000

// All yields the readable rows of all conversations, without remarks (edits, reactions and the
// like). It is optimised for speed: rows are read in store order and
// decrypted on all processors. An error ends the sequence.
func (h *History) All() iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		for _, conv := range slices.Collect(maps.Keys(h.Convs)) {
			for before, more := uint64(math.MaxUint64), true; more; {
				rows, err := h.Cfg.Store.Rows(h.User, conv, before, allAtOnce)
				if err != nil {
					yield(nil, err)
					return
				}
				for _, r := range h.ReadAll(rows) {
					if r != nil && !yield(r, nil) {
						return
					}
				}
				more = len(rows) >= allAtOnce
				if more {
					before = rows[len(rows)-1].Order
				}
			}
		}
	}
}

// ReadAll decrypts rows in parallel, with nil for an unreadable row. That is safe because Read
// changes nothing and the caller holds the session's lock.
func (h *History) ReadAll(rows []chat.Row) []*Record {
	const few = 50 // minimum rows per additional goroutine
	out := make([]*Record, len(rows))
	readers := min(runtime.GOMAXPROCS(0), 1+len(rows)/few)
	var all sync.WaitGroup
	for first := range readers {
		all.Go(func() {
			for i := first; i < len(rows); i += readers {
				out[i], _ = h.Read(rows[i])
			}
		})
	}
	all.Wait()
	return out
}
