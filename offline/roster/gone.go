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
	for id, certs := range r.state.users {
		g := Gone{ID: id, Name: r.nameOf(id)}
		for _, o := range certs {
			g.Generation = max(g.Generation, o.cert.Generation)
		}
		if typed.SameName(g.Name, nameOrID) || id.String() == nameOrID {
			out = append(out, g)
		}
	}
	r.mu.RUnlock()
	return slices.DeleteFunc(out, func(g Gone) bool { return !r.Revoked(g.ID) })
}
