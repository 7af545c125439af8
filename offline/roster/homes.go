package roster

import (
	"slices"

	"outrider/mesh/identity"
)

// NodesOf returns the sorted ids of the nodes whose certificates were issued for a user. If the
// user has one device on each of those nodes, the user can be reached there.
func (r *register) NodesOf(user identity.UserID) (out []identity.NodeID) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	issued := func(o *object) bool { return slices.Equal(o.cert.Subject, user[:]) }
	for id, list := range r.state.nodes {
		if !slices.ContainsFunc(list, issued) {
			continue // skip the costlier check of the certificates
		}
		best := r.state.pick(list, func(o *object) bool { return r.counts(o) && !r.state.ticketClosed(o.chain) })
		if best != nil && issued(best) {
			out = append(out, id)
		}
	}
	slices.SortFunc(out, identity.NodeID.Compare)
	return out
}
