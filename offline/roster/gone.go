package roster

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/offline/typed"
)

// A Gone is a revoked user. The name stays reserved, so that old chats and the archive never
// show two people under it.
type Gone struct {
	ID         identity.UserID
	Name       string
	Generation uint32 // generation number of the user's last keys
}

// Gone returns the revoked users with the given name or id.
func (r *register) Gone(nameOrID string) (out []Gone) {
	r.mu.RLock()
	ids := r.state.mayBeNamed(nameOrID)
	if id, err := identity.ParseUserID(nameOrID); err == nil && !slices.Contains(ids, id) {
		ids = append(ids, id)
	}
	for _, id := range ids {
		g := Gone{ID: id, Name: r.nameOf(id)}
		for _, o := range r.state.users[id] {
			g.Generation = max(g.Generation, o.cert.Generation)
		}
		if typed.SameName(g.Name, nameOrID) || id.String() == nameOrID {
			out = append(out, g)
		}
	}
	r.mu.RUnlock()
	return slices.DeleteFunc(out, func(g Gone) bool { return !r.Revoked(g.ID) })
}
