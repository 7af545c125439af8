package node

import (
	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/chat"
)

// thinnest is the channel that leaves the least to each node. One on which nobody is heard
// does not count: its rate is a guess.
func thinnest(channels []mesh.ChannelStatus) (out chat.Channel) {
	for _, c := range channels {
		nodes := len(c.Neighbours) + 1
		if nodes > 1 && (out.Nodes == 0 || c.RateBps/uint64(nodes) < out.RateBps/uint64(out.Nodes)) {
			out = chat.Channel{RateBps: c.RateBps, Nodes: nodes, Mail: c.Airtime["urgent"] + c.Airtime["messages"], BacklogAge: c.BacklogAge}
			out.Backlog, out.Overloaded, out.Load, out.Loss = c.Backlog, overloaded(c), c.LoadPercent, c.LossPercent
			out.MessageLoad, out.FileLoad, out.PositionLoad = c.LoadByKind["urgent"]+c.LoadByKind["messages"], c.LoadByKind["files"], c.LoadByKind["positions"]
		}
	}
	return out
}

// namedRoster has chat name nodes as the list of peers does, also by an admin's choice.
type namedRoster struct {
	everyone
	nameOf func(identity.NodeID) string
}

func (r namedRoster) NodeName(id identity.NodeID) string { return r.nameOf(id) }
