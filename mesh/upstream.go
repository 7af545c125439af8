package mesh

import (
	"slices"

	"outrider/mesh/identity"
)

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
