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

func (m *Machine) setCore(id identity.NodeID) {
	if p := m.peerOf(id); p != nil {
		m.idx.core = p.index
	}
	for _, st := range m.blobs.order {
		m.askAll(st)
	}
}

// originates reports whether a bundle entered this mesh here.
func (x *index) originates(e *entry) bool {
	return e.is(flagOwn) || x.core != 0 && e.ingress == x.core
}

// freeCopy reports whether a neighbour gets a copy whatever the budget.
func (m *Machine) freeCopy(l *link, e *entry) bool {
	return m.stuck(e) || slices.Contains(m.upstream, l.peer.id)
}

// onlyWay reports whether a neighbour is invited again soon after it has declined a file:
// it leads to a gateway, or to a reader behind one.
func (m *Machine) onlyWay(l *link, e *entry) bool {
	return slices.Contains(m.upstream, l.peer.id) || (m.idx.core != 0 || len(m.upstream) > 0) && m.queries.way(m.now, e) == l.id
}

// firstBudget is the replica budget of a bundle that comes from the core.
func (m *Machine) firstBudget(h transferHead) uint8 {
	switch {
	case h.Blob != nil:
		return m.copies(h.Blob.Length)
	case routing.ScopeOf(h.Header, h.Size, m.cfg.Opsec) == routing.Spray:
		return m.copies(uint64(h.Size))
	}
	return 0
}
