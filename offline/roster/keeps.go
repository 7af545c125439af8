package roster

import (
	"slices"

	"outrider/mesh/identity"
)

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
func (r *Roster) Has(payload []byte) bool { return r.HasWithin(payload, 0) }

// HasWithin is like Has, but also counts content under a secret that is up to so many generations older.
// A removed admin's secret does not count, because other nodes may refuse it.
func (r *Roster) HasWithin(payload []byte, generations uint32) bool {
	o, err := r.read(payload)
	if err != nil {
		return false
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	known := r.state.objects[o.key()]
	if known == nil || known.plain != o.plain {
		return false
	}
	return known.generation >= o.generation || o.generation-known.generation <= generations && !r.madeByRemovedAdmin(known.generation)
}

// madeByRemovedAdmin reports whether a removed admin has signed a secret with this number. The caller holds r.mu.
func (r *Roster) madeByRemovedAdmin(number uint32) bool {
	return slices.ContainsFunc(r.all(), func(g Generation) bool {
		if g.Secret.Generation != number {
			return false
		}
		admin, err := identity.ParseCertificate(g.Admin)
		_, removed := r.state.dismissed[admin.Key]
		return err == nil && removed
	})
}
