package mesh

import (
	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/index"
)

// What the keeper of a gateway asks of an agent: a place that is reached now
// and then, where bundles are left for others and others' bundles are found.

// A Standing is how a bundle stands here.
type Standing struct {
	State State
	Own   bool            // submitted here
	From  identity.NodeID // the neighbour that gave it, else this node
}

// Settled reports that the bundle need not be offered here again: it is on
// disk, or it never will be.
func (s Standing) Settled() bool {
	switch s.State {
	case StateHeld, StatePurging, StatePurged, StateSuperseded, StateExpired:
		return true
	}
	return false
}

// Gone reports that the bundle is not wanted here any more, and that this is on
// disk: a purge record need not be offered.
func (s Standing) Gone() bool {
	return s.Settled() && s.State != StateHeld && s.State != StatePurging
}

// Refused reports that there was no room for it.
func (s Standing) Refused() bool { return s.State == StateRefused }

// Standings tells how bundles stand, in the order asked. It is nil when the
// agent has ended.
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

// Served lists the tags that are delivered here, those too that neighbours are
// not told of.
func (s *Shell) Served() (tags []identity.Tag) {
	s.look(func(m *Machine, _ Time) { tags = m.tags.Tags() })
	return tags
}

// ServedChanged signals to one receiver that Watch was called.
func (s *Shell) ServedChanged() <-chan struct{} { return s.retagged }

// Each calls f for the bundles in a state, except those that go directly to their recipients.
// The agent waits meanwhile, so f must be quick and must not call it.
func (s *Shell) Each(state State, f func(bundle.ID, identity.Tag)) {
	s.look(func(m *Machine, _ Time) {
		for _, e := range m.idx.All() {
			if State(e.State) == state && !e.Is(index.FlagDirect) {
				f(e.ID, e.Tag)
			}
		}
	})
}

// LeavesHere tells the agent of leaves that its store has without having been
// given them.
func (s *Shell) LeavesHere(root blob.Root, leaves []int) {
	var in BlobsWritten
	for _, leaf := range leaves {
		in.Results = append(in.Results, BlobResult{Root: root, Group: leaf / blob.GroupLeaves, Leaf: leaf})
	}
	s.post(in)
}

// Lacks returns the groups of a blob of which leaves are not here, in order. It is
// not known for a blob that no bundle here names, or whose leaves are being looked
// for.
func (s *Shell) Lacks(root blob.Root) (groups []int, known bool) {
	s.look(func(m *Machine, _ Time) { groups, known = m.files.MissingGroups(root) })
	return groups, known
}
