package transfer

import (
	"slices"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/custody"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// fakeCustody accepts everything.
type fakeCustody struct {
	Custody
	accepted []*custody.Arrival
}

func (*fakeCustody) Screen(*link.Link, frame.Head) (frame.Code, bool) { return 0, false }
func (c *fakeCustody) Accept(a *custody.Arrival)                      { c.accepted = append(c.accepted, a) }

// anyRelay treats every neighbour as an ordinary relay.
type anyRelay struct{ Router }

func (anyRelay) Standing(*link.Link, *index.Entry) routing.Standing { return routing.Standing{} }

func setup(t *testing.T) (*componenttest.Base, *Manager, *fakeCustody, *link.Link) {
	b, cu := componenttest.New(t, step.Limits{}), &fakeCustody{}
	tr := New(b.Env, b.Links, b.Index, b.Tags, b.Outbox, anyRelay{}, cu)
	l := b.Connect(1)
	tr.LinkUp(l)
	return b, tr, cu, l
}

// replace ends a link, and connects another neighbour in its slot.
func replace(b *componenttest.Base, tr *Manager, old *link.Link) *link.Link {
	b.Links.Remove(old)
	tr.LinkDown(old)
	l := b.Connect(2)
	tr.LinkUp(l)
	return l
}

func TestAnotherNeighbourResumesATransfer(t *testing.T) {
	b, tr, cu, l := setup(t)
	h := componenttest.Head(1, 1000)
	tr.Handle(l, frame.Begin{Head: h, Body: make([]byte, 400)}, 1)
	l = replace(b, tr, l)
	b.WantSent(l, frame.Partial{Items: []frame.PartialItem{{ID: h.ID, Have: 400}}})

	tr.Handle(l, frame.Begin{Head: h, Offset: 400, Body: make([]byte, 600)}, 2)
	if joins := componenttest.Take[step.Join](b); !slices.Equal(joins, []step.Join{{Into: 1, From: 2}}) {
		t.Errorf("joined %+v", joins)
	}
	if len(cu.accepted) != 1 || !cu.accepted[0].Reassembled || !cu.accepted[0].Mixed || tr.NumPartials() != 0 {
		t.Errorf("accepted %+v, with %d partial bundles left", cu.accepted, tr.NumPartials())
	}
}

func TestReplicaWaitsForItsCommit(t *testing.T) {
	for _, linkEnds := range []bool{false, true} {
		b, tr, _, l := setup(t)
		h, level := componenttest.Head(1, routing.FloodMax+1), routing.LevelOf(bundle.Routine, false)
		h.Hop.Budget = 8
		slot := b.Hold(h)
		b.Outbox.Push(l, slot)
		if tr.Send(l, level) || b.Index.Entry(slot).Budget == 8 {
			t.Fatal("the budget was not lowered before sending")
		}
		commit := componenttest.Take[step.Commit](b)[0]
		if linkEnds {
			l = replace(b, tr, l)
		}
		b.Index.Committed(commit.Commit, nil)
		sent, refunded := tr.Send(l, level), b.Index.Entry(slot).Budget == 8
		if sent == linkEnds || refunded != linkEnds || tr.Idle(l) != linkEnds {
			t.Errorf("link ends: %v; sent: %v, refunded: %v, idle: %v", linkEnds, sent, refunded, tr.Idle(l))
		}
	}
}
