package router

import (
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

type noFiles struct{ Files }

func (noFiles) Scheduled(*blob.Descriptor) bool { return false }
func (noFiles) Downloaded(uint32) (int, bool)   { return 0, false }

func setup(t *testing.T) (b *componenttest.Base, rt *Router, first, second *link.Link) {
	b = componenttest.New(t, step.Limits{})
	rt = New(b.Env, b.Links, b.Index, b.Tags, b.Outbox, noFiles{})
	first, second = b.Connect(1), b.Connect(2)
	rt.LinkUp(first)
	rt.LinkUp(second)
	return b, rt, first, second
}

func TestDirectDeliveryFallsBackToRelays(t *testing.T) {
	for _, cause := range []string{"timeout", "link down", "refusal"} {
		b, rt, recipient, relay := setup(t)
		slot := b.Hold(componenttest.Head(1, 100))
		rt.SendDirect(slot, nil, []identity.NodeID{recipient.Peer.ID}, false)
		rt.Forward(slot)
		if b.Outbox.Len(recipient) != 1 || !b.Outbox.Empty(relay) {
			t.Fatal("the bundle is not queued for its recipient alone")
		}
		switch cause {
		case "timeout":
			b.Env.Advance(rt.NextAlarm())
			rt.ExpireDirect()
		case "link down":
			b.Links.Remove(recipient)
			rt.LinkDown(recipient)
		case "refusal":
			rt.Acknowledged(recipient, b.Index.Ref(slot), false, frame.CodeNoSpace)
		}
		if b.Outbox.Empty(relay) {
			t.Errorf("%s: the relay does not get the bundle", cause)
		}
	}
}

func TestQueryIsForwardedOnceAndItsAnswerSetsThePath(t *testing.T) {
	b, rt, origin, next := setup(t)
	e := b.Index.Entry(b.Hold(componenttest.Head(1, 100)))
	number := uint64(targetOf(e).idPrefix) << 32
	for range 2 {
		rt.Handle(origin, frame.Query{Query: number, Tag: e.Tag, Hops: 5})
	}
	b.WantSent(next, frame.Query{Query: number, Tag: e.Tag, Hops: 4})
	rt.Handle(next, frame.Path{Query: number, Tag: e.Tag})
	b.WantSent(origin, frame.Path{Query: number, Tag: e.Tag, Hops: 1})
	if !rt.Standing(next, e).OnPath || rt.Standing(origin, e).OnPath {
		t.Error("the path does not lead to the neighbour that answered")
	}
}
