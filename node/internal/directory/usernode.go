package directory

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/offline/roster"
)

// LikelyNode returns the node that a user joined with. For a user without one, such as the
// founder, it returns the node of the admin who certified the user. That is an inference: a setup
// code works on any node. It reports false if the name or the node is not unique, or if the user
// is hosted here. It reads only certificates that every member holds.
func (p People) LikelyNode(name string, hostedHere func(identity.UserID) bool) (identity.NodeID, bool) {
	users := p.Roster.ByName(name)
	if len(users) != 1 || hostedHere(users[0].ID) {
		return identity.NodeID{}, false
	}
	nodes := p.NodesOf(users[0].ID)
	if len(nodes) == 0 {
		nodes = p.certifyingNodes(users[0])
	}
	if len(nodes) != 1 {
		return identity.NodeID{}, false
	}
	return nodes[0], true
}

func (p People) certifyingNodes(u roster.User) []identity.NodeID {
	chain := p.UserChain(u.ID, u.Key)
	for _, a := range p.Admins() {
		if slices.ContainsFunc(chain, func(c identity.Certificate) bool { return c.Key == a.Cert.Key }) {
			return slices.Compact(a.Boards)
		}
	}
	return nil
}
