package custody

import (
	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// Purge applies a purge record released on this node, and replies to req.
func (cu *Custodian) Purge(req uint64, r bundle.PurgeRecord) {
	if !r.Valid() {
		cu.env.Emit(step.Reply{Req: req, Err: step.ErrPurgeKey})
		return
	}
	id, done := r.ID(), func(err error) { cu.env.Emit(step.Reply{Req: req, Err: err}) }
	if cu.series.replacedAt(cu.idx, cu.idx.Find(id)) != nil {
		done(nil) // its successor does that
		return
	}
	if code := cu.applyPurge(r, id, nil, done); code != frame.CodeDurable {
		err := error(nil) // purged already, or its lifetime is over: nothing is left to do
		switch code {
		case frame.CodeNoSpace:
			err = step.ErrFull
		case frame.CodeBad:
			err = step.ErrRefused
		}
		done(err)
	}
}

// ReceivedPurge applies a neighbour's purge record and acknowledges it.
func (cu *Custodian) ReceivedPurge(l *link.Link, f frame.Purge) {
	if !f.Valid {
		l.Penalize(step.DropForged)
		cu.links.Ack(l.ID, f.Num, frame.CodeBad)
		return
	}
	id, num := l.ID, f.Num
	code := cu.applyPurge(f.Record, f.ID, l, func(err error) {
		if err != nil {
			cu.links.Ack(id, num, frame.CodeFailed)
			return
		}
		cu.links.Ack(id, num, frame.CodeDurable)
	})
	if code != frame.CodeDurable {
		cu.links.Ack(l.ID, f.Num, code)
	}
}

// applyPurge writes a tombstone and deletes the bundle in one transaction. Done is
// called when the store has answered; any other code than CodeDurable means
// that nothing is written and done is not called.
func (cu *Custodian) applyPurge(r bundle.PurgeRecord, id bundle.ID, from *link.Link, done func(error)) frame.Code {
	if r.Header.Kind == bundle.KindControl {
		return frame.CodeBad // state, not mail: only a newer one replaces it
	}
	slot := cu.idx.Find(id)
	if slot == 0 {
		if r.Hop.Age >= cu.env.Lifetime(r.Header) {
			return frame.CodeExpired
		}
		return cu.purgeUnknown(r, id, from, done)
	}
	e := cu.idx.Entry(slot)
	if from != nil {
		e.Has |= from.Bit
		cu.router.PurgeReceived(slot, from.Peer)
	}
	switch e.State {
	case index.Purged, index.Purging:
		cu.tags.RequestKept(e)
		return frame.CodeDuplicate
	case index.Expired:
		return frame.CodeExpired
	}
	var g grant
	if e.Cost() == 0 {
		g = cu.admitTomb()
		if g.refusal != "" {
			cu.env.Drop(g.refusal)
			return frame.CodeNoSpace
		}
	}
	if from != nil { // otherwise an overstated age would expire its tombstone early
		e.LowerAge(cu.env.Now, r.Hop.Age)
	}
	cu.writeTomb(slot, r, from, g, done)
	return frame.CodeDurable
}

// purgeUnknown stores the tombstone of an unknown bundle, so that the bundle is never accepted.
func (cu *Custodian) purgeUnknown(r bundle.PurgeRecord, id bundle.ID, from *link.Link, done func(error)) frame.Code {
	e := cu.idx.NewEntry(id, r.Header, 0, r.Hop.Age)
	if cu.idx.Collides(id) {
		cu.env.Drop(step.DropCollision)
		return frame.CodeBad
	}
	p := cu.links.Peer(0)
	if from != nil {
		p = from.Peer
		e.Has = from.Bit
	}
	g := cu.admitTomb()
	if g.refusal == "" && (cu.idx.Len() >= cu.env.Limits.Known && !cu.trimIndex() ||
		from != nil && p.Bytes+index.RecordCost > cu.share(cu.idx.RelayLimit())) {
		g.refusal = step.DropShare
	}
	if g.refusal != "" {
		cu.env.Drop(g.refusal)
		return frame.CodeNoSpace
	}
	e.Ingress, e.State = p.Index, index.Pending
	slot := cu.addEntry(e)
	cu.idx.SetFlags(slot, r.Header.Flags)
	cu.writeTomb(slot, r, from, g, done)
	return frame.CodeDurable
}

// writeTomb commits a tombstone. Until the answer the entry is purging:
// neither offered nor removed.
func (cu *Custodian) writeTomb(slot uint32, r bundle.PurgeRecord, from *link.Link, g grant, done func(error)) {
	e := cu.idx.Entry(slot)
	direct := e.Is(index.FlagDirect) && !e.Is(index.FlagOwn) // its origin is sending it to the archive itself
	if e.Is(index.FlagArchive) {
		cu.router.CancelDirect(slot) // what its origin keeps for the archive is offered by way of the sets
	}
	before, seq := e.State, cu.idx.NextSeq()
	t := step.Tombstone{ID: e.ID, Record: r, Seq: seq, Stored: e.Stored, Deadline: e.Deadline}
	t.Record.Hop.Age = e.Age(cu.env.Now)
	t.Kept, t.Back = cu.keeps(e, before) || cu.keepsSpare(e, r.Header, from == nil), e.Is(index.FlagDirect)
	if e.Ingress != 0 {
		t.Ingress = cu.links.Peer(e.Ingress).ID
	}
	ops := append(cu.deletions(g.victims), step.PutTombstone{Tombstone: t})
	victims := cu.evicted(g.victims)
	if (before == index.Held || before == index.Pending) && !t.Kept {
		ops = append(ops, step.DeleteBundle{ID: e.ID})
	}
	var teller *link.Peer
	if from != nil {
		teller = from.Peer
	}
	cu.idx.SetState(slot, index.Purging)
	cu.idx.SetKept(slot, before == index.Held)
	at := cu.idx.Ref(slot)
	cu.idx.Commit(func(err error) {
		cu.idx.Settle(seq)
		if err != nil {
			cu.unevict(victims)
			cu.purgeFailed(at.Slot, before)
		} else {
			cu.tombWritten(at.Slot, seq, teller, t)
			if t.Kept && before == index.Pending {
				cu.deliver(at.Slot) // its own commit finished after the purge began
			}
			if !direct {
				cu.outbox.OfferToArchives(at.Slot)
			}
			cu.tags.RequestKept(cu.idx.Entry(at.Slot))
		}
		done(err)
	}, ops...)
}

// tombWritten marks a bundle as purged, and forwards the record to all but its sender.
func (cu *Custodian) tombWritten(slot uint32, seq uint64, teller *link.Peer, t step.Tombstone) {
	e := cu.idx.Entry(slot)
	if !t.Kept {
		cu.files.Release(slot) // an archive user needs the leaves too
	}
	cu.idx.RemoveFromSet(slot)
	cu.idx.SetKept(slot, t.Kept)
	cu.idx.SetState(slot, index.Purged)
	e.Seq, e.Has = seq, cu.links.BitsOf(teller)
	cu.router.Purged(slot, teller)
	cu.idx.Alias(slot)
	cu.idx.AddToSet(slot)
	if t.Back && !e.Is(index.FlagDirect) { // direct delivery ended meanwhile
		cu.idx.Commit(func(error) {}, step.SetTombstone{ID: e.ID, Stored: e.Stored, Deadline: e.Deadline, Spread: true})
	}
	cu.env.Drop(step.DropPurged)
	cu.env.Event(step.Purged{ID: e.ID, Key: t.Record.Key})
	cu.RetrySoon()
	cu.router.Forward(slot)
	cu.series.remove(slot) // it joins again as a tombstone
	cu.joinSeries(slot, t.Record)
}

// purgeFailed puts an entry back as it was.
func (cu *Custodian) purgeFailed(slot uint32, before index.State) {
	cu.env.Drop(step.DropStore)
	e := cu.idx.Entry(slot)
	onDisk := e.Is(index.FlagKept)
	cu.idx.SetKept(slot, false)
	switch {
	case onDisk: // held, or written while the tombstone was on its way
		cu.idx.SetState(slot, index.Held)
		cu.idx.AddToSet(slot)
	case before == index.Pending:
		cu.removeEntry(slot)
	default:
		cu.idx.SetState(slot, before)
	}
}

// keeps reports whether a payload stays on disk for the archive after its purge.
func (cu *Custodian) keeps(e *index.Entry, before index.State) bool {
	here := before == index.Held || before == index.Pending && e.Size > 0
	return e.Is(index.FlagArchive) && (e.Is(index.FlagOwn) || here && cu.tags.Archives(e))
}

// keepsSpare tells whether a recipient's node keeps a purged message for the archive too, in case
// its origin is lost first. Kept bundles are never evicted, so spares take only space that is plentiful.
func (cu *Custodian) keepsSpare(e *index.Entry, h bundle.Header, purgedHere bool) bool {
	opened := e.State == index.Held && cu.tags.Watched(e.Tag) && (purgedHere || e.Is(index.FlagConsumed))
	return opened && h.Kind == bundle.KindMessage && h.Flags == bundle.FlagArchive &&
		cu.idx.Bytes() < cu.idx.RelayLimit()/4 && cu.links.Peer(e.Ingress).Bytes < cu.share(cu.idx.RelayLimit())/4
}
