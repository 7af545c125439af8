package router

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/routing"
)

// No query finds a recipient behind the core. So large bundles and files go hop by hop to
// the gateways, and a gateway routes what comes from the core as if it were the origin.

// SetUpstream names the neighbours that are gateways or lead to one.
func (rt *Router) SetUpstream(peers []identity.NodeID) {
	rt.upstream = peers
	rt.spraySoon()
}

// freeCopy reports whether a neighbour gets a copy whatever the budget.
func (rt *Router) freeCopy(l *link.Link, e *index.Entry) bool {
	return rt.stuck(e) || slices.Contains(rt.upstream, l.Peer.ID)
}

// onlyWay reports whether a neighbour is invited again soon after it has declined a file:
// it leads to a gateway, or to a reader behind one.
func (rt *Router) onlyWay(l *link.Link, e *index.Entry) bool {
	return slices.Contains(rt.upstream, l.Peer.ID) ||
		(rt.links.IsGateway() || len(rt.upstream) > 0) && rt.queries.nextHop(rt.env.Now, e) == l.ID
}

// CoreBudget is the replica budget of a bundle that comes from the core.
func (rt *Router) CoreBudget(h frame.Head) uint8 {
	switch {
	case h.Blob != nil:
		return rt.Budget(h.Blob.Length)
	case routing.ScopeOf(h.Header, h.Size, rt.env.Config.Opsec) == routing.Spray:
		return rt.Budget(uint64(h.Size))
	}
	return 0
}
