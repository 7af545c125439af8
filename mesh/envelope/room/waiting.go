package room

import (
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// The type waiting holds a room's operations (signed changes) that arrived before their
// parents, the earlier operations that they name. Their authors' rights cannot be checked yet,
// so any user in the network can fill this buffer.
type waiting struct {
	ops      map[Hash]*op
	byParent map[Hash][]*op          // by each parent that they lack
	weights  map[identity.UserID]int // quota used by each author
	weight   int                     // quota used in total
}

func newWaiting() waiting {
	return waiting{ops: map[Hash]*op{}, byParent: map[Hash][]*op{}, weights: map[identity.UserID]int{}}
}

// add stores an operation. If that exceeds the quota, it drops all waiting operations of the
// author who uses the largest part of the quota.
func (w *waiting) add(o *op, missing []Hash) {
	w.ops[o.hash] = o
	w.count(o, 1)
	for _, h := range missing {
		w.byParent[h] = append(w.byParent[h], o)
	}
	if w.weight <= roomWeight {
		return
	}
	heaviestAuthor := slices.MaxFunc(slices.Collect(maps.Keys(w.weights)), func(a, b identity.UserID) int { return w.weights[a] - w.weights[b] })
	for h, list := range w.byParent {
		for _, o := range list {
			if o.author == heaviestAuthor {
				w.forget(o)
			}
		}
		w.byParent[h] = slices.DeleteFunc(list, func(o *op) bool { return o.author == heaviestAuthor })
		if len(w.byParent[h]) == 0 {
			delete(w.byParent, h)
		}
	}
}

// count adds an operation's weight to the quotas if sign is 1, and subtracts it if sign is -1.
func (w *waiting) count(o *op, sign int) {
	w.weight += sign * o.weight()
	w.weights[o.author] += sign * o.weight()
	if w.weights[o.author] == 0 {
		delete(w.weights, o.author)
	}
}

func (w *waiting) forget(o *op) {
	if w.ops[o.hash] != nil {
		delete(w.ops, o.hash)
		w.count(o, -1)
	}
}

// release removes and returns the operations that waited for parent and are now ready.
func (w *waiting) release(parent Hash, ready func(*op) bool) (out []*op) {
	for _, o := range w.byParent[parent] {
		if w.ops[o.hash] != nil && ready(o) {
			w.forget(o)
			out = append(out, o)
		}
	}
	delete(w.byParent, parent)
	return out
}

// awaits reports whether a waiting operation for which match returns true depends on h,
// directly or through other waiting operations.
func (w *waiting) awaits(h Hash, match func(*op) bool) bool {
	seen := map[*op]bool{}
	for next := []Hash{h}; len(next) > 0; next = next[1:] {
		for _, o := range w.byParent[next[0]] {
			if match(o) {
				return true
			}
			if !seen[o] {
				seen[o] = true
				next = append(next, o.hash)
			}
		}
	}
	return false
}

func (w *waiting) missing() (hs []Hash) {
	for h := range w.byParent {
		if w.ops[h] == nil {
			hs = append(hs, h)
		}
	}
	return hs
}
