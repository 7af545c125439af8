package custody

import (
	"testing"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/internal/componenttest"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// fakeRouter records what is forwarded.
type fakeRouter struct {
	Router
	forwarded []uint32
}

func (r *fakeRouter) Forward(slot uint32)                        { r.forwarded = append(r.forwarded, slot) }
func (*fakeRouter) IsDirect(*link.Link, frame.Head) bool         { return false }
func (*fakeRouter) ReceiveDirect(uint32, *link.Link, frame.Head) {}
func (*fakeRouter) CancelDirect(uint32)                          {}
func (*fakeRouter) Stored(uint32)                                {}
func (*fakeRouter) Forget(uint32)                                {}

type noFiles struct{ Files }

func (noFiles) Retained(uint32) *blob.Descriptor { return nil }
func (noFiles) Release(uint32)                   {}

func setup(t *testing.T, limits step.Limits) (*componenttest.Base, *Custodian, *fakeRouter) {
	b, rt := componenttest.New(t, limits), &fakeRouter{}
	return b, New(b.Env, b.Links, b.Index, b.Tags, b.Outbox, noFiles{}, rt), rt
}

func TestAcknowledgesAndForwardsOnlyAfterTheCommit(t *testing.T) {
	for _, c := range []struct {
		err  error
		code frame.Code
		kept int
	}{
		{nil, frame.CodeDurable, 1},
		{step.ErrStoreFull, frame.CodeNoSpace, 0},
		{step.ErrVerify, frame.CodeBad, 0},
	} {
		b, cu, rt := setup(t, step.Limits{})
		l := b.Connect(1)
		cu.Accept(&Arrival{Head: componenttest.Head(1, 100), Link: l.ID, Peer: l.Peer})
		commit := componenttest.Take[step.Commit](b)[0]
		b.Links.ExpediteAcks()
		l.FlushAcks(false)
		b.WantSent(l)
		if len(rt.forwarded) != 0 {
			t.Fatal("forwarded before the commit")
		}

		b.Index.Committed(commit.Commit, c.err)
		b.Links.ExpediteAcks()
		l.FlushAcks(false)
		b.WantSent(l, frame.Ack{Runs: []frame.AckRun{{First: 1, Count: 1, Code: c.code}}})
		if len(rt.forwarded) != c.kept || b.Index.Len() != c.kept {
			t.Errorf("after %v: %d forwarded and %d indexed, want %d", c.err, len(rt.forwarded), b.Index.Len(), c.kept)
		}
	}
}

func TestEvictedBundleIsRequestedAgain(t *testing.T) {
	b, cu, _ := setup(t, step.Limits{Bytes: 1500, Reserve: -1})
	l := b.Connect(1)
	routine, flash := componenttest.Head(1, 1000), componenttest.Head(2, 1000)
	flash.Header.Precedence = bundle.Flash
	cu.Accept(&Arrival{Head: routine, Link: l.ID, Peer: l.Peer})
	b.Commit(nil)
	cu.Accept(&Arrival{Head: flash, Link: l.ID, Peer: l.Peer})
	if ops := b.Commit(nil); len(ops) != 2 || ops[0] != (step.DeleteBundle{ID: routine.ID}) {
		t.Fatalf("FLASH did not replace ROUTINE in one transaction: %+v", ops)
	}
	b.Env.Advance(cu.NextAlarm())
	if due := cu.DueRetries(); len(due) != 1 || due[0].ID != routine.ID {
		t.Errorf("to request again: %+v", due)
	}
}
