package mesh

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

// No query finds a recipient behind the core. So large bundles and files go hop by hop to
// the gateways, and a gateway routes what comes from the core as if it were the origin.

// upstreamSet names the next hops to gateways.
type upstreamSet struct{ peers []identity.NodeID }

// coreSet makes this node a gateway, and names the neighbour that stands for the core.
type coreSet struct{ peer identity.NodeID }

func (upstreamSet) input() {}
func (coreSet) input()     {}

// SetUpstream names the neighbours that are gateways or lead to one. They get a copy of
// each large bundle and file that is not delivered directly, at no cost to its budget.
func (s *Shell) SetUpstream(peers []identity.NodeID) { s.post(upstreamSet{slices.Clone(peers)}) }

// SetCore makes this node a gateway: it fetches every file, and looks for the recipients of
// what comes from peer.
func (s *Shell) SetCore(peer identity.NodeID) { s.post(coreSet{peer}) }

// originates reports whether a bundle entered the mesh at this node: it was submitted here or
// came from the core.
func (x *index) originates(e *entry) bool {
	return e.is(flagOwn) || x.links.isCore(e.ingress)
}

// freeCopy reports whether a neighbour gets a copy whatever the budget.
func (rt *router) freeCopy(l *link, e *entry) bool {
	return rt.stuck(e) || slices.Contains(rt.upstream, l.peer.id)
}

// onlyWay reports whether a neighbour is invited again soon after it has declined a file:
// it leads to a gateway, or to a reader behind one.
func (rt *router) onlyWay(l *link, e *entry) bool {
	return slices.Contains(rt.upstream, l.peer.id) || (rt.links.isGateway() || len(rt.upstream) > 0) && rt.queries.nextHop(rt.env.now, e) == l.id
}

// coreBudget is the replica budget of a bundle that comes from the core.
func (rt *router) coreBudget(h transferHead) uint8 {
	switch {
	case h.Blob != nil:
		return rt.budget(h.Blob.Length)
	case routing.ScopeOf(h.Header, h.Size, rt.env.config.Opsec) == routing.Spray:
		return rt.budget(uint64(h.Size))
	}
	return 0
}
