package link_test

import (
	"testing"

	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

func TestCreditIsWithheldWhileTheStoreIsBacklogged(t *testing.T) {
	b := componenttest.New(t, step.Limits{})
	l := b.Connect(1)
	l.CountReceived(frame.TypeData, true)
	l.FlushAcks(true)
	b.WantSent(l)
	l.FlushAcks(false)
	b.WantSent(l, frame.Ack{Got: 1, At: 1})
}

func TestFullTableRejectsLinksUntilASlotIsFree(t *testing.T) {
	b := componenttest.New(t, step.Limits{})
	for i := range link.Max {
		b.Connect(byte(i))
	}
	if b.Links.Add(1000, identity.NodeID{200}, cla.Info{}) != nil || len(componenttest.Take[step.Hangup](b)) != 1 {
		t.Fatal("a link beyond the limit was not closed")
	}
	old := b.Links.To(identity.NodeID{40})
	b.Links.Remove(old)
	if l := b.Connect(200); l.Bit != old.Bit || b.Links.NumReady() != link.Max {
		t.Errorf("got slot %d, want %d; %d links", l.Slot, old.Slot, b.Links.NumReady())
	}
}
