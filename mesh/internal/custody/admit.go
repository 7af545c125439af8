package custody

import (
	"errors"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// An Arrival is a bundle on its way into the store.
type Arrival struct {
	Head  frame.Head
	Token step.Token

	// Of a bundle from a neighbour.
	Link        step.LinkID // 0 if it was submitted here
	Peer        *link.Peer
	Replica     bool // heard on a shared channel, and carried on as one replica
	Reassembled bool // from several frames, so its hash must still be checked
	Mixed       bool // reassembled from more than one source

	// Of a submitted bundle.
	Req     uint64
	Options SubmitOptions
	Dialled bool // the nodes of Options.Near without a link are being dialled

	spare bool      // a copy beyond the budget, which is kept only while there is room
	stale bool      // its dependencies changed while it awaited a verdict
	begun step.Time // when it was first deferred
}

func (a *Arrival) own() bool { return a.Link == 0 }

// Screen rejects a bundle by its header if it is known or expired. It returns the code for the
// sender, and true if rejected.
func (cu *Custodian) Screen(l *link.Link, h frame.Head) (frame.Code, bool) {
	slot := cu.idx.Find(h.ID)
	if slot == 0 {
		switch {
		case cu.idx.Collides(h.ID):
			cu.env.Drop(step.DropCollision)
			return frame.CodeBad, true
		case h.Hop.Age >= cu.env.Lifetime(h.Header):
			cu.env.Drop(step.DropOld)
			cu.links.Avoid(l.Peer, cu.idx.Short(h.ID))
			return frame.CodeExpired, true
		case h.Header.Kind == bundle.KindControl && cu.Verifying(h.ID):
			cu.env.Drop(step.DropDuplicate)
			return frame.CodeLater, true
		}
		return 0, false
	}
	e := cu.idx.Entry(slot)
	e.Has |= l.Bit
	if !cu.router.IsDirect(l, h) {
		cu.router.SeenElsewhere(slot)
	}
	cu.HeldByPeer(l, slot)
	switch e.State {
	case index.Refused:
		if e.Wanted() {
			return 0, false // perhaps there is room now
		}
	case index.Purged, index.Purging:
		if cu.tags.ArchiveLacks(e) {
			return 0, false
		}
		e.Has &^= l.Bit // the neighbour lacks the purge record
		cu.outbox.Push(l, slot)
		cu.env.Drop(step.DropPurged)
		return frame.CodePurged, true
	case index.Superseded:
		cu.env.Drop(step.DropSuperseded)
		return frame.CodeSuperseded, true
	case index.Expired:
		cu.env.Drop(step.DropOld)
		cu.links.Avoid(l.Peer, cu.idx.Short(h.ID))
		return frame.CodeExpired, true
	}
	cu.env.Drop(step.DropDuplicate)
	cu.lowerAge(slot, h.Hop)
	return frame.CodeDuplicate, true
}

// Accept stores a screened bundle, after verification if it is a control object. The sender is
// answered when the outcome is known.
func (cu *Custodian) Accept(a *Arrival) {
	if a.Head.Header.Kind != bundle.KindControl {
		cu.admit(a, Judgement{})
		return
	}
	if cu.judging[a.Token] != nil || len(cu.judging) >= maxJudging || a.Token == 0 {
		cu.refuse(a, frame.CodeLater, step.ErrRefused)
		return
	}
	cu.judging[a.Token] = a
	cu.env.Emit(step.JudgeControl{Token: a.Token})
}

// admit finds room for a bundle and writes it.
func (cu *Custodian) admit(a *Arrival, v Judgement) {
	e, code := cu.entryFor(a, v)
	if code != frame.CodeDurable {
		cu.refuse(a, code, step.ErrExists)
		return
	}
	if a.spare && cu.idx.SpareRoom() < int64(e.Size)+index.RecordCost {
		cu.refuse(a, frame.CodeNoSpace, step.ErrFull) // and not requested again
		return
	}
	g := cu.grantFor(a, &e)
	if g.refusal != "" {
		cu.refuseForSpace(a, e, g.refusal)
		return
	}
	if old := cu.idx.Find(e.ID); old != 0 { // it was refused or corrupt before
		e.Set(index.FlagOwn, e.Is(index.FlagOwn) || cu.idx.Entry(old).Is(index.FlagOwn)) // a replaced copy stays our own
		cu.removeEntry(old)
	}
	e.State, e.Seq = index.Pending, cu.idx.NextSeq()
	ops := cu.deletions(g.victims)
	victims := cu.evicted(g.victims)
	slot := cu.addEntry(e)
	if a.spare {
		cu.spare[slot] = true
	}
	cu.idx.SetFlags(slot, a.Head.Header.Flags)
	if a.Options.NoReceipt && a.Head.Header.Kind == bundle.KindMessage {
		cu.idx.SetNoReceipt(slot)
	}
	ops = append(ops, cu.supersede(slot, v)...)
	rec := step.Record{
		ID: e.ID, Hop: a.Head.Hop, Header: a.Head.Header, PayloadHash: a.Head.PayloadHash,
		Size: a.Head.Size, Blob: a.Head.Blob, Meta: cu.meta(slot),
	}
	cu.idx.BeginWrite(a.Head.Size)
	at := cu.idx.Ref(slot)
	if a.own() {
		cu.router.SendDirect(slot, a.Head.Blob, a.Options.Near, a.Dialled)
	} else if l := cu.links.Get(a.Link); l != nil {
		cu.router.ReceiveDirect(slot, l, a.Head)
	}
	ops = append(ops, step.PutBundle{Record: rec, Token: a.Token, Check: a.Reassembled})
	cu.idx.Commit(func(err error) { cu.stored(a, at, victims, err) }, ops...)
}

// entryFor makes the entry of an arrival. The bundle may have become known
// since it was screened.
func (cu *Custodian) entryFor(a *Arrival, v Judgement) (index.Entry, frame.Code) {
	h := a.Head
	if slot := cu.idx.Find(h.ID); slot != 0 && !cu.idx.Entry(slot).Wanted() && !cu.tags.ArchiveLacks(cu.idx.Entry(slot)) {
		return index.Entry{}, frame.CodeDuplicate
	}
	if cu.idx.Collides(h.ID) {
		cu.env.Drop(step.DropCollision)
		return index.Entry{}, frame.CodeBad
	}
	e := cu.idx.NewEntry(h.ID, h.Header, h.Size, h.Hop.Age)
	if v.Left > 0 {
		e.Deadline = min(e.Deadline, cu.env.Now.Add(v.Left).Secs())
	}
	e.Set(index.FlagUrgent, v.Urgent || a.own() && a.Options.Urgent)
	e.Set(index.FlagOwn, a.own())
	e.Budget = h.Hop.Budget
	if a.own() {
		return e, frame.CodeDurable
	}
	if e.Kind == uint8(bundle.KindBlob) {
		e.Budget = 0
	}
	if a.Replica {
		e.Budget = 1
	}
	e.Ingress = a.Peer.Index
	if l := cu.links.Get(a.Link); l != nil {
		e.Has = l.Bit
		if cu.router.IsDirect(l, h) {
			e.Budget = 1 - min(h.Hop.Budget, 1) // the direct mark is no budget; a recipient's copy is one replica
		}
		if !l.PeerSupports(frame.FeatureRoute) {
			e.Budget = max(e.Budget, cu.router.FileBudget(h.Blob)) // nobody else was invited
		}
	}
	if cu.isSpare(a, &e) {
		e.Budget, a.spare = 0, !cu.tags.Watched(e.Tag)
	}
	if cu.idx.Originates(&e) {
		e.Budget = cu.router.CoreBudget(h)
	}
	return e, frame.CodeDurable
}

func (cu *Custodian) grantFor(a *Arrival, e *index.Entry) grant {
	need := int64(e.Size) + index.RecordCost
	cu.shedSpare(need)
	if a.own() {
		return cu.admitOwn(need, e.Served())
	}
	// A spare copy must not use up the rate that urgent texts need.
	e.Set(index.FlagDemoted, a.spare || cu.links.Demote(a.Peer, e.Precedence, int(e.Size)))
	return cu.admitFrom(a.Peer, need, e.Served(), cu.tags.Watched(e.Tag))
}

// refuseForSpace rejects a bundle, and remembers to request it when there is room.
func (cu *Custodian) refuseForSpace(a *Arrival, e index.Entry, why step.Reason) {
	cu.env.Drop(why)
	if !a.own() && cu.idx.Find(e.ID) == 0 && cu.idx.Len() < cu.env.Limits.Known {
		e.State = index.Refused
		slot := cu.addEntry(e)
		cu.idx.AddToSet(slot)
		cu.joinSeries(slot, a.Head.Unkeyed())
		cu.retryAt = min(cu.retryAt, cu.env.Now.Add(retryPeriod))
	}
	cu.refuse(a, frame.CodeNoSpace, step.ErrFull)
}

// refuse ends an arrival that is not stored.
func (cu *Custodian) refuse(a *Arrival, code frame.Code, err error) {
	cu.env.Free(a.Token)
	if a.own() {
		cu.env.Emit(step.Reply{Req: a.Req, Err: err})
		return
	}
	cu.links.Ack(a.Link, a.Head.Num, code)
}

// stored handles the result of a bundle's commit. Only now is custody accepted and the bundle forwarded.
func (cu *Custodian) stored(a *Arrival, at index.Ref, victims []eviction, err error) {
	cu.idx.EndWrite(a.Head.Size)
	e := cu.idx.At(at)
	if e == nil {
		panic("mesh: a pending entry is gone") // nothing removes one before its answer
	}
	if err != nil {
		cu.notStored(a, at, victims, err)
		return
	}
	cu.router.Stored(at.Slot)
	e.Has |= cu.links.BitsOf(a.Peer) // the link it came over may have been replaced since
	if len(victims) > 0 {
		cu.RetrySoon()
	}
	if a.own() {
		cu.env.Count.Submitted++
		cu.env.Emit(step.Reply{Req: a.Req, Err: nil})
	} else {
		cu.links.Ack(a.Link, a.Head.Num, frame.CodeDurable)
		cu.countAccepted(a, e)
		if e.IsKey() {
			cu.env.Keys.Note(cu.env.Now)
		}
		if l := cu.links.Get(a.Link); l != nil {
			l.ResetBackoff()                                      // reconciliation made progress
			if e.Budget > 1 && cu.idx.Scope(e) == routing.Spray { // the sender keeps as many
				cu.router.ReplicasShared(l, at)
			}
		}
	}
	if e.State != index.Pending {
		cu.idx.SetKept(at.Slot, e.State == index.Purging) // a purge record came in between and is being written
		if e.State == index.Purging && a.Head.Blob != nil {
			cu.files.Retain(at.Slot, *a.Head.Blob) // the bundle may be kept for the archive, or the purge may fail
		}
		return
	}
	cu.confirmSupersede(at.Slot)
	cu.idx.SetState(at.Slot, index.Held)
	cu.idx.AddToSet(at.Slot)
	cu.joinSeries(at.Slot, a.Head.Unkeyed())
	if e.State != index.Held {
		return // a later position is here
	}
	if a.Head.Blob != nil {
		cu.files.Retain(at.Slot, *a.Head.Blob)
	}
	cu.deliver(at.Slot)
	cu.router.Forward(at.Slot)
}

func (cu *Custodian) notStored(a *Arrival, at index.Ref, victims []eviction, err error) {
	cu.unevict(victims)
	cu.restoreSuperseded(at.Slot)
	if cu.idx.Entry(at.Slot).State == index.Pending {
		cu.forgetPending(at.Slot)
	} else {
		cu.idx.Settle(cu.idx.Entry(at.Slot).Seq) // its purge record is being written
	}
	code, reply := frame.CodeFailed, err
	switch {
	case errors.Is(err, step.ErrStoreFull):
		code, reply = frame.CodeNoSpace, step.ErrFull
		cu.env.Drop(step.DropNoSpace)
	case errors.Is(err, step.ErrVerify):
		code = cu.hashFailed(a)
	default:
		cu.env.Drop(step.DropStore)
	}
	if a.own() {
		cu.env.Emit(step.Reply{Req: a.Req, Err: reply})
		return
	}
	cu.links.Ack(a.Link, a.Head.Num, code)
}

// countAccepted counts a bundle that a neighbour gave us and that is on disk now.
func (cu *Custodian) countAccepted(a *Arrival, e *index.Entry) {
	if l := cu.links.Get(a.Link); l != nil {
		l.Traffic().ReceivedBytes += uint64(e.Size)
	}
	if e.Kind != uint8(bundle.KindControl) && cu.tags.Watched(e.Tag) {
		cu.env.Count.Delay.Observe(e.Age(cu.env.Now))
	}
}

// hashFailed penalises the sender of a payload with the wrong hash. If there were several
// senders, the transfer restarts instead.
func (cu *Custodian) hashFailed(a *Arrival) frame.Code {
	cu.env.Drop(step.DropHash)
	if a.Mixed {
		return frame.CodeRestart
	}
	if l := cu.links.Get(a.Link); l != nil {
		l.Penalize(step.DropHash)
		cu.links.Avoid(l.Peer, cu.idx.Short(a.Head.ID))
	}
	return frame.CodeBad
}
