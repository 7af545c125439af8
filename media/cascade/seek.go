package cascade

import (
	"context"
	"slices"

	"outrider/mesh/identity"
)

// seeking is the topic that a node is in while any other is.
func seeking(node identity.NodeID) Topic { return TopicOf("seek", node[:]) }

// WayTo finds the way to a node that need not be in any topic. It waits until
// there is one or ctx ends: a node that cannot be reached gives no answer. It
// costs what a Join does.
func (b *Bus) WayTo(ctx context.Context, node identity.NodeID) (Way, bool) {
	if node == b.cfg.Self {
		return Way{Node: node, Rate: maxRate}, true
	}
	found := make(chan Way, 1)
	m, err := b.Join(seeking(node), Handler{Reach: func(ways []Way) {
		if at := slices.IndexFunc(ways, func(w Way) bool { return w.Node == node }); at >= 0 && len(found) == 0 {
			found <- ways[at]
		}
	}})
	if err != nil {
		return Way{}, false
	}
	defer m.Leave()
	select {
	case w := <-found:
		return w, true
	case <-ctx.Done():
		return Way{}, false
	}
}

// ownTopics lists what this node tells others that it is in.
func (b *Bus) ownTopics() []Topic {
	var all []Topic
	for t := range b.members {
		all = append(all, t)
	}
	if b.table.in[b.sought] != nil {
		all = append(all, b.sought)
	}
	slices.SortFunc(all, compareTopics)
	return slices.Compact(all)
}
