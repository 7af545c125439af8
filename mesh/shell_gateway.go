package mesh

import (
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/index"
)

// This file holds the queries that a gateway needs. A gateway synchronises the agent (this
// node's mesh state machine) with a remote store that is reachable only at times, such as the
// core. It uploads bundles that are addressed to other nodes, and downloads the bundles that
// those nodes sent.

// A Standing is the state and origin of a bundle on this node.
type Standing struct {
	State State
	Own   bool            // submitted on this node
	From  identity.NodeID // the neighbour that sent the bundle, or else this node
}

// Settled reports whether the bundle need not be offered to this node again: it is stored, or
// it will never be.
func (s Standing) Settled() bool {
	switch s.State {
	case StateHeld, StatePurging, StatePurged, StateSuperseded, StateExpired:
		return true
	}
	return false
}

// Gone reports whether the bundle is durably purged, superseded or expired, so that its purge
// record need not be offered to this node.
func (s Standing) Gone() bool {
	return s.Settled() && s.State != StateHeld && s.State != StatePurging
}

// Refused reports whether the bundle was refused for lack of space.
func (s Standing) Refused() bool { return s.State == StateRefused }

// Standings returns the Standing of each bundle, in the order of ids. It returns nil if the
// agent has stopped.
func (s *Shell) Standings(ids []bundle.ID) []Standing {
	list := make([]Standing, len(ids))
	ok := s.look(func(m *Machine, _ Time) {
		for i, id := range ids {
			if slot := m.idx.Find(id); slot != 0 {
				e := m.idx.Entry(slot)
				list[i] = Standing{State: State(e.State), Own: e.Is(index.FlagOwn), From: m.links.Peer(e.Ingress).ID}
			}
		}
	})
	if !ok {
		return nil
	}
	return list
}

// Served lists the tags (opaque recipient addresses) that this node delivers locally, including
// those that it does not advertise to neighbours.
func (s *Shell) Served() (tags []identity.Tag) {
	s.look(func(m *Machine, _ Time) { tags = m.tags.Tags() })
	return tags
}

// ServedChanged returns a channel that is signalled when Watch is called, which may change the
// result of Served. The channel supports one receiver.
func (s *Shell) ServedChanged() <-chan struct{} { return s.retagged }

// HeldChanged returns a channel that is closed when a bundle is next stored, consumed or removed.
func (s *Shell) HeldChanged() <-chan struct{} { return s.held.Next() }

// Each calls f for every bundle in the given state, except those that are sent only directly to
// their recipients. The agent is blocked meanwhile, so f must be quick and must not call the
// Shell.
func (s *Shell) Each(state State, f func(bundle.ID, identity.Tag)) {
	s.look(func(m *Machine, _ Time) {
		for _, e := range m.idx.All() {
			if State(e.State) == state && !e.Is(index.FlagDirect) {
				f(e.ID, e.Tag)
			}
		}
	})
}

// LeavesHere tells the agent about leaves (file chunks) that reached its store without passing
// through the agent.
func (s *Shell) LeavesHere(root blob.Root, leaves []int) {
	var in BlobsWritten
	for _, leaf := range leaves {
		in.Results = append(in.Results, BlobResult{Root: root, Group: leaf / blob.GroupLeaves, Leaf: leaf})
	}
	s.post(in)
}

// Lacks returns, in order, the numbers of a blob's groups (runs of blob.GroupLeaves leaves) in
// which leaves are missing. The second result is false if no stored bundle refers to the blob,
// or while the store is still being asked which leaves it holds.
func (s *Shell) Lacks(root blob.Root) (groups []int, known bool) {
	s.look(func(m *Machine, _ Time) { groups, known = m.files.MissingGroups(root) })
	return groups, known
}
