package roster

// Keeps reports whether every node should keep holding an encrypted control object, such as a
// certificate or revocation. That is so if the object is part of the roster's current state,
// and does not become useless with time.
func (r *Roster) Keeps(payload []byte) bool {
	o, err := r.read(payload)
	if r.annexed(err) {
		return r.annex.Keeps(o.body)
	}
	if err != nil {
		return false
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	if o.Kind == KindRevocation {
		by := r.state.revokers[o.chain.Leaf().Key]
		return by != nil && by.has(o.sum)
	}
	known := r.state.objects[o.key()]
	return o.outlasts() && known != nil && known.sum == o.sum
}

// Has reports whether the roster has the content of an encrypted object, under the same network
// secret or a newer one. Publishing such an object again would add nothing.
func (r *Roster) Has(payload []byte) bool {
	o, err := r.read(payload)
	if err != nil {
		return false
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	known := r.state.objects[o.key()]
	return known != nil && known.plain == o.plain && known.generation >= o.generation
}
