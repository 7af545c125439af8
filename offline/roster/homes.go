package roster

import (
	"slices"
	"sync/atomic"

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

// A hostClaim is a device's statement of its node. The node is remembered once it has been found,
// which happens under the roster's read lock.
type hostClaim struct {
	claim identity.NodeClaim
	node  atomic.Pointer[identity.NodeID]
}

// hostOf returns the node that a device stated with its newest prekey. It returns zero if the
// device stated none, or one whose certificate has not arrived.
func (s *state) hostOf(id identity.DeviceID) identity.NodeID {
	o := s.prekeys[id]
	if o == nil {
		o = s.lastResort[id]
	}
	if o == nil || o.host == nil {
		return identity.NodeID{}
	}
	if node := o.host.node.Load(); node != nil {
		return *node
	}
	for node := range s.nodes {
		if o.host.claim.Names(node) {
			o.host.node.Store(new(node))
			return node
		}
	}
	return identity.NodeID{}
}
