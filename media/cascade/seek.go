package cascade

import (
	"context"
	"slices"

	"outrider/mesh/identity"
)

// seekTopicOf returns the topic through which a route to node is found. The node advertises this
// topic while any other node is subscribed to it.
func seekTopicOf(node identity.NodeID) Topic { return TopicOf("seek", node[:]) }

// WayTo finds a route to a node, which need not have joined any topic. It waits until there is a
// route or ctx ends, because nothing reports that a node is unreachable. It causes as much traffic
// as a Join.
func (b *Bus) WayTo(ctx context.Context, node identity.NodeID) (Way, bool) {
	if node == b.cfg.Self {
		return Way{Node: node, Rate: maxRate}, true
	}
	found := make(chan Way, 1)
	m, err := b.Join(seekTopicOf(node), Handler{Reach: func(ways []Way) {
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

// ownTopics returns the sorted topics that this node advertises.
func (b *Bus) ownTopics() []Topic {
	var all []Topic
	for t := range b.members {
		all = append(all, t)
	}
	if b.table.in[b.seekTopic] != nil {
		all = append(all, b.seekTopic)
	}
	slices.SortFunc(all, compareTopics)
	return slices.Compact(all)
}

// OnForeignTopic has f called, in a goroutine of its own, when another node joins a topic that begins
// with prefix and that this node has not joined. So a node can be called without a standing subscription.
func (b *Bus) OnForeignTopic(prefix [4]byte, f func(Topic)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.calledPrefix, b.called = prefix, f
}

func (b *Bus) reportIfCalled(t Topic) {
	if b.called != nil && [4]byte(t[:]) == b.calledPrefix && b.table.in[t] != nil && b.members[t] == nil {
		go b.called(t)
	}
}
