package roster

import (
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// Everybody returns whom a certificate known here was made for, the revoked too, by id.
func (r *register) Everybody() []identity.UserID {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.SortedFunc(maps.Keys(r.state.users), identity.UserID.Compare)
}
