package mesh

import (
	"slices"

	"outrider/mesh/identity"
)

// upstreamSet names the next hops to gateways.
type upstreamSet struct{ peers []identity.NodeID }

// coreSet makes this node a gateway, and names the neighbour that stands for the core.
type coreSet struct{ peer identity.NodeID }

// pingAsked has a neighbour send something.
type pingAsked struct{ peer identity.NodeID }

func (pingAsked) input()   {}
func (upstreamSet) input() {}
func (coreSet) input()     {}

// SetUpstream names the neighbours that are gateways or lead to one. They get a copy of
// each large bundle and file that is not delivered directly, at no cost to its budget.
func (s *Shell) SetUpstream(peers []identity.NodeID) { s.post(upstreamSet{slices.Clone(peers)}) }

// SetCore makes this node a gateway: it fetches every file, and looks for the recipients of
// what comes from peer.
func (s *Shell) SetCore(peer identity.NodeID) { s.post(coreSet{peer}) }

// Ping asks a linked neighbour for a sign of life, which shows in Neighbour.Rx. Without one the
// link ends, as it does for any other frame that is not answered.
func (s *Shell) Ping(peer identity.NodeID) { s.post(pingAsked{peer}) }
