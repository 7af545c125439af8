package roster

import (
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// Everybody returns the sorted ids of all users with a known certificate, including revoked users.
func (r *register) Everybody() []identity.UserID {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.SortedFunc(maps.Keys(r.state.users), identity.UserID.Compare)
}
