package mail

import (
	"outrider/mesh"
	"outrider/mesh/blob"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/mesh/steer"
	"outrider/node/chat"
)

var _ chat.Inspector = (*Post)(nil)

// Obstacle implements chat.Inspector.
func (p *Post) Obstacle(root blob.Root) chat.Obstacle {
	o := p.d.Agent.Obstacle(root)
	out := chat.Obstacle{Offered: o.Offered, Neighbours: map[identity.NodeID]content.Wait{}}
	switch {
	case o.State != steer.Going:
		out.Here.Cause = content.WaitStopped
	case o.Shortage.Bytes > 0:
		out.Here = spaceWait(o.Shortage)
	case o.Damaged:
		out.Here.Cause = content.WaitDamaged
	}
	for _, full := range o.Full {
		out.Neighbours[full.Peer] = spaceWait(full.Shortage)
	}
	return out
}

func spaceWait(s mesh.Shortage) content.Wait {
	if s.Quota {
		return content.Wait{Cause: content.WaitQuota, Bytes: s.Bytes}
	}
	return content.Wait{Cause: content.WaitDisk, Bytes: s.Bytes}
}

// LeavesLost passes on damage that the store has found, whoever was reading. Chat is told
// separately, because the agent has forgotten a file that is delivered.
func (p *Post) LeavesLost(root blob.Root, first, end int) {
	p.d.Agent.LeavesLost(root, first, end)
	p.d.Chat(chat.BlobProgress{Root: root})
	p.d.Wake()
}
