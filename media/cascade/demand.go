package cascade

import (
	"encoding/binary"
	"slices"

	"outrider/mesh/cla"
)

// A Demand is a topic for which this node may need a link. It is used by transports that open links
// only on demand.
type Demand struct {
	Topic Topic
	// Local reports that the topic has a subscriber on this side of the on-demand links: this node,
	// or a node reached over another kind of link.
	Local bool
	// Nodes lists the other reachable subscribers by the first 8 bytes of their IDs.
	Nodes []uint64
	// Shared reports that broadcast channels carry the topic without links. Links are then needed
	// only to reach nodes of earlier releases.
	Shared bool
}

// Tag returns the first 4 bytes of the topic, as an abbreviation.
func (d Demand) Tag() uint32 { return binary.BigEndian.Uint32(d.Topic[:]) }

// Demands lists the topics that this node has joined or has routes for. It adds the seek topics
// (see seekTopicOf) of this node and of each neighbour whose link is not on demand. The function
// onDemand reports whether a link is opened on demand.
func (b *Bus) Demands(onDemand func(cla.Info) bool) (out []Demand) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[Topic]Demand{b.seekTopic: {}}
	for _, l := range b.links {
		if !onDemand(l.side.Info()) {
			all[seekTopicOf(l.side.Peer())] = Demand{}
		}
	}
	for t := range b.members {
		all[t] = Demand{Local: true}
	}
	for t, nodes := range b.table.in {
		d := all[t]
		for node, r := range nodes {
			d.Local = d.Local || r.next.medium == nil && !onDemand(r.next.side.Info())
			d.Nodes = append(d.Nodes, uint64(node))
		}
		all[t] = d
	}
	shared := b.sharedTopics()
	if slices.ContainsFunc(b.media, func(m *medium) bool { return m.status.NeedsLinks }) {
		clear(shared)
	}
	for t, d := range all {
		d.Topic, d.Shared = t, shared[t]
		out = append(out, d)
	}
	return out
}
