package broadcast

import (
	"math/bits"
	"slices"
	"time"

	"outrider/mesh/reconcile"
)

// A span is the keys that begin with the bits after its leading 1.
type span uint32

const (
	allKeys span = 1
	maxSpan span = 1<<25 - 1
)

func (s span) contains(k Key) bool {
	n := bits.Len32(uint32(s)) - 1
	return span(k>>(64-n))|1<<n == s
}

// maxChanges bounds how many keys may explain a difference of digests, as changes and
// again as wants. A wrong explanation then has a chance of 2^-12, and ends with them.
const maxChanges = 10

// A set is the items of one class.
type set struct {
	items   map[Key]Item
	digest  uint32 // XOR of the keys' low bits
	sums    reconcile.Sums
	changes []change
}

type change struct {
	key Key
	at  Time
}

func (s *set) has(key Key) bool {
	_, ok := s.items[key]
	return ok
}

func (s *set) add(it Item) {
	if s.items == nil {
		s.items = map[Key]Item{}
	}
	s.items[it.Key] = it
	s.toggle(it.Key)
}

func (s *set) remove(key Key) {
	delete(s.items, key)
	s.toggle(key)
}

func (s *set) toggle(key Key) {
	s.digest ^= uint32(key)
	s.sums.Toggle(uint64(key))
}

// changed notes a key about which neighbours may disagree for a moment.
func (s *set) changed(now Time, key Key) {
	s.changes = slices.DeleteFunc(s.changes, func(c change) bool { return c.key == key })
	s.changes = append(s.changes[max(0, len(s.changes)+1-maxChanges):], change{key, now})
}

func (s *set) keys(in span) (keys []Key) {
	for k := range s.items {
		if in.contains(k) {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	return keys
}

// sketch returns the power sums and the size of a span.
func (s *set) sketch(in span) (sums reconcile.Sums, count int) {
	if in == allKeys {
		return s.sums, len(s.items)
	}
	for k := range s.items {
		if in.contains(k) {
			sums.Toggle(uint64(k))
			count++
		}
	}
	return sums, count
}

// A basis spans the digests of all subsets of some keys.
type basis []uint32

// inFlux returns the basis of the keys that changed lately or are being fetched.
func (s *set) inFlux(now Time, wanted []Key) (b basis) {
	for _, c := range s.changes {
		if now-c.at < 30*time.Second {
			b = append(b, b.reduce(uint32(c.key)))
		}
	}
	for _, k := range wanted {
		b = append(b, b.reduce(uint32(k)))
	}
	return b
}

// reduce is Gaussian elimination over GF(2): 0 means that some of the keys add up to diff.
func (b basis) reduce(diff uint32) uint32 {
	for _, v := range b {
		diff = min(diff, diff^v)
	}
	return diff
}

// difference compares a neighbour's sums or list with the set. It fails if the sums are
// too few.
func (s *set) difference(r *record) (onlyHere, onlyThere []Key, ok bool) {
	if r.kind == kindList {
		theirs := slices.Sorted(slices.Values(r.keys))
		onlyHere = slices.DeleteFunc(s.keys(r.span), func(k Key) bool {
			_, both := slices.BinarySearch(theirs, k)
			return both
		})
		return onlyHere, slices.DeleteFunc(theirs, s.has), true
	}
	sums, count := s.sketch(r.span)
	if max(count-r.size, r.size-count) >= len(r.keys) {
		return nil, nil, false
	}
	for i, v := range r.keys {
		sums[i] ^= uint64(v)
	}
	found, ok := reconcile.Solve(sums[:len(r.keys)])
	for _, v := range found {
		if s.has(Key(v)) {
			onlyHere = append(onlyHere, Key(v))
		} else {
			onlyThere = append(onlyThere, Key(v))
		}
	}
	return onlyHere, onlyThere, ok
}

// describe states a span in so many power sums, or as a list if that is hardly longer and
// has no more than most keys.
func (s *set) describe(in span, n, most int) record {
	sums, count := s.sketch(in)
	if count <= min(n*3/2, most) {
		return record{kind: kindList, span: in, keys: s.keys(in)}
	}
	r := record{kind: kindSums, span: in, size: count}
	for _, v := range sums[:min(n, most)] {
		r.keys = append(r.keys, Key(v))
	}
	return r
}
