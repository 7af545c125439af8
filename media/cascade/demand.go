package cascade

import (
	"encoding/binary"

	"outrider/mesh/cla"
)

// A Demand is a topic for which this node may need a link, where links are made on demand only.
type Demand struct {
	Topic Topic
	// Local says that this node is in the topic, or one behind a link that is not made on demand.
	Local bool
	// Nodes are the other nodes in it to which there is a way, by the first 8 bytes of their IDs.
	Nodes []uint64
}

// Tag is a short name of the topic.
func (d Demand) Tag() uint32 { return binary.BigEndian.Uint32(d.Topic[:]) }

// Demands lists the topics that this node is in or knows of, and those by which
// WayTo seeks it or a neighbour on a link that is not made on demand.
func (b *Bus) Demands(onDemand func(cla.Info) bool) (out []Demand) {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[Topic]Demand{b.sought: {}}
	for _, l := range b.links {
		if !onDemand(l.side.Info()) {
			all[seeking(l.side.Peer())] = Demand{}
		}
	}
	for t := range b.members {
		all[t] = Demand{Local: true}
	}
	for t, nodes := range b.table.in {
		d := all[t]
		for node, r := range nodes {
			d.Local, d.Nodes = d.Local || !onDemand(r.next.side.Info()), append(d.Nodes, uint64(node))
		}
		all[t] = d
	}
	for t, d := range all {
		d.Topic = t
		out = append(out, d)
	}
	return out
}
