package reconciler

import (
	"slices"
	"testing"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/reconcile"
)

type noTransfers struct{ Transfers }

func (noTransfers) SendOffsets(*link.Link) {}

func (noTransfers) Sending(*link.Link, index.Ref) (sent, left int, ok bool) { return 0, 0, false }

func setup(t *testing.T) (b *componenttest.Base, rc *Reconciler, first, second *link.Link) {
	b = componenttest.New(t, step.Limits{})
	rc = New(b.Env, b.Links, b.Index, b.Tags, b.Outbox, nil, nil, noTransfers{})
	first, second = b.Connect(1), b.Connect(2)
	rc.LinkUp(first, nil, nil)
	rc.LinkUp(second, nil, nil)
	b.Env.Outputs()
	return b, rc, first, second
}

func TestSumsYieldBothSidesOfADifference(t *testing.T) {
	b, rc, l, _ := setup(t)
	common, ours, theirs := componenttest.Head(1, 10), componenttest.Head(2, 10), componenttest.Head(3, 10)
	b.Hold(common)
	slot := b.Hold(ours)
	var sums reconcile.Sums
	sums.Toggle(b.Index.Short(common.ID))
	sums.Toggle(b.Index.Short(theirs.ID))

	rc.Handle(l, frame.Sums{Sums: sums[:]})
	b.WantSent(l, frame.Want{Shorts: []uint64{b.Index.Short(theirs.ID)}})
	if b.Outbox.Len(l) != 1 || !b.Outbox.Contains(l, b.Index.Ref(slot)) {
		t.Error("the outbox does not hold exactly the bundle that the neighbour lacks")
	}
}

func TestRequestMovesToTheNextNeighbour(t *testing.T) {
	for _, cause := range []string{"timeout", "link down", "gone"} {
		t.Run(cause, func(t *testing.T) {
			b, rc, first, second := setup(t)
			shorts := []uint64{7}
			rc.Handle(first, frame.Offer{Shorts: shorts})
			b.WantSent(first, frame.Pick{Bits: []byte{1}})
			rc.Handle(second, frame.Offer{Shorts: shorts})
			b.WantSent(second, frame.Pick{Bits: []byte{0}})
			switch cause {
			case "timeout":
				b.Env.Advance(b.Env.Now.Add(link.MinRequest))
				rc.ExpireRequests()
			case "link down":
				b.Links.Remove(first)
				rc.LinkDown(first)
			case "gone":
				rc.Handle(first, frame.Gone{Shorts: shorts})
			}
			b.WantSent(second, frame.Want{Shorts: shorts})
		})
	}
}

func TestOpenRequestsAreBounded(t *testing.T) {
	_, rc, l, _ := setup(t)
	shorts := make([]uint64, maxRequests+1)
	for i := range shorts {
		shorts[i] = uint64(i)
	}
	for part := range slices.Chunk(shorts, frame.MaxBatch) {
		rc.Handle(l, frame.Offer{Shorts: part})
	}
	if len(rc.requests) != maxRequests {
		t.Errorf("%d open requests, want %d", len(rc.requests), maxRequests)
	}
}

// A neighbour declines a bundle that it has requested from another node, which may have left.
func TestDeclinedUrgentOfferDoesNotHoldTheBundleBack(t *testing.T) {
	for _, precedence := range []bundle.Precedence{bundle.Immediate, bundle.Flash} {
		b, rc, l, _ := setup(t)
		head := componenttest.Head(1, 10)
		head.Header.Precedence = precedence
		slot := b.Hold(head)
		b.Hold(componenttest.Head(2, 10))
		rc.offerUrgent(l)
		rc.sendOffer(l)
		b.WantSent(l, frame.Offer{Num: 1, Last: true, Shorts: []uint64{b.Index.Short(head.ID)}})

		lacking := []uint64{b.Index.Short(head.ID)}
		rc.resolve(l, nil, lacking)
		if got := b.Outbox.Len(l); got != 0 {
			t.Errorf("%v: %d bundles are queued while the offer is open, want 0", precedence, got)
		}
		rc.Handle(l, frame.Pick{Num: 1, Bits: []byte{0}})
		rc.resolve(l, nil, lacking)
		if !b.Outbox.Contains(l, b.Index.Ref(slot)) {
			t.Errorf("%v: the declined bundle is not queued, although the neighbour lacks it", precedence)
		}
	}
}
