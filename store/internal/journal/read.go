package journal

import (
	"bytes"
	"iter"
	"slices"
	"sync"

	"outrider/store/internal/kv"
)

// Get is kv.DB.Get, including the staged changes.
func (d *DB) Get(key []byte) ([]byte, error) {
	v := d.View()
	defer v.Close()
	return v.Get(key)
}

// A View reads several keys at less cost than Get. It must be closed soon, because it delays
// Stage and the end of a sync, and its goroutine must not call the DB meanwhile.
type View struct {
	d     *DB
	index *kv.View
}

// View returns a view.
func (d *DB) View() View {
	d.mu.RLock()
	return View{d, d.c.Index.View()}
}

// Close ends the view.
func (v View) Close() {
	v.index.Close()
	v.d.mu.RUnlock()
}

// Get is DB.Get.
func (v View) Get(key []byte) ([]byte, error) {
	switch c := v.d.latest(key); {
	case c == nil:
		return v.index.Get(key)
	case c.deleted:
		return nil, kv.ErrNotFound
	default:
		return append([]byte(nil), c.value...), nil
	}
}

// latest returns a key's newest change that the index may lack, or nil.
func (d *DB) latest(key []byte) *change {
	if c := d.staged.get(key); c != nil {
		return c
	}
	for _, s := range slices.Backward(d.queue) {
		if c := s.get(key); c != nil {
			return c
		}
	}
	return d.logged.get(key)
}

// Scan is DB.Scan.
func (v View) Scan(r kv.Range) iter.Seq2[kv.Pair, error] {
	return func(yield func(kv.Pair, error) bool) { v.d.scan(r, func() {}, yield) }
}

// Scan is kv.DB.Scan, including the staged changes.
func (d *DB) Scan(r kv.Range) iter.Seq2[kv.Pair, error] {
	return func(yield func(kv.Pair, error) bool) {
		d.mu.RLock()
		d.scan(r, sync.OnceFunc(d.mu.RUnlock), yield)
	}
}

// scan merges the layers with the index. The caller holds mu, so that both are of the same
// moment. unlock is called, repeatedly, once the index has taken its snapshot.
func (d *DB) scan(r kv.Range, unlock func(), yield func(kv.Pair, error) bool) {
	newer, direction := d.changesIn(r), 1
	if r.Reverse {
		slices.Reverse(newer)
		direction = -1
	}
	visit := func(c *change) bool { return c.deleted || yield(kv.Pair{Key: c.key, Value: c.value}, nil) }
	for p, err := range d.c.Index.Scan(r) {
		unlock()
		if err != nil {
			yield(p, err)
			return
		}
		replaced := false
		for ; len(newer) > 0 && direction*bytes.Compare(newer[0].key, p.Key) <= 0; newer = newer[1:] {
			replaced = bytes.Equal(newer[0].key, p.Key)
			if !visit(newer[0]) {
				return
			}
		}
		if !replaced && !yield(p, nil) {
			return
		}
	}
	unlock()
	for _, c := range newer {
		if !visit(c) {
			return
		}
	}
}

// changesIn returns a copy of the latest changes within r, in ascending order.
func (d *DB) changesIn(r kv.Range) []*change {
	all := layer{changes: slices.Clone(d.logged.within(r))}
	for _, s := range d.queue {
		for _, c := range s.within(r) {
			all.put(c)
		}
	}
	for _, c := range d.staged.within(r) {
		all.put(c)
	}
	return all.changes
}
