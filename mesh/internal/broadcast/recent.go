package broadcast

// A recent is a map of bounded size that forgets what was not used for longest, half of
// it at a time.
type recent[V any] struct{ young, old map[Key]*V }

const recentHalf = 512

// get returns nil for a key that is not remembered.
func (r *recent[V]) get(key Key) *V {
	if v := r.young[key]; v != nil {
		return v
	}
	return r.old[key]
}

// use returns the value of a key, a new one if need be.
func (r *recent[V]) use(key Key) *V {
	v := r.get(key)
	if v == nil {
		v = new(V)
	}
	if r.young == nil || len(r.young) == recentHalf {
		r.young, r.old = map[Key]*V{}, r.young
	}
	r.young[key] = v
	return v
}
