package mesh

import "outrider/mesh/bundle"

// purge applies a purge record released on this node, and replies to req.
func (cu *custodian) purge(req uint64, r bundle.PurgeRecord) {
	if !r.Valid() {
		cu.env.emit(Reply{req, ErrPurgeKey})
		return
	}
	id, done := r.ID(), func(err error) { cu.env.emit(Reply{req, err}) }
	if cu.series.replacedAt(cu.idx, cu.idx.find(id)) != nil {
		done(nil) // its successor does that
		return
	}
	if code := cu.applyPurge(r, id, nil, done); code != CodeDurable {
		err := error(nil) // purged already, or its lifetime is over: nothing is left to do
		switch code {
		case CodeNoSpace:
			err = ErrFull
		case CodeBad:
			err = ErrRefused
		}
		done(err)
	}
}

// receivedPurge applies a neighbour's purge record and acknowledges it.
func (cu *custodian) receivedPurge(l *link, f purgeFrame) {
	if !f.Valid {
		l.penalize(DropForged)
		cu.links.ack(l.id, f.Num, CodeBad)
		return
	}
	id, num := l.id, f.Num
	code := cu.applyPurge(f.Record, f.ID, l, func(err error) {
		if err != nil {
			cu.links.ack(id, num, CodeFailed)
			return
		}
		cu.links.ack(id, num, CodeDurable)
	})
	if code != CodeDurable {
		cu.links.ack(l.id, f.Num, code)
	}
}

// applyPurge writes a tombstone and deletes the bundle in one transaction. Done is
// called when the store has answered; any other code than CodeDurable means
// that nothing is written and done is not called.
func (cu *custodian) applyPurge(r bundle.PurgeRecord, id bundle.ID, from *link, done func(error)) Code {
	if r.Header.Kind == bundle.KindControl {
		return CodeBad // state, not mail: only a newer one replaces it
	}
	slot := cu.idx.find(id)
	if slot == 0 {
		if r.Hop.Age >= cu.env.lifetime(r.Header) {
			return CodeExpired
		}
		return cu.purgeUnknown(r, id, from, done)
	}
	e := cu.idx.entry(slot)
	if from != nil {
		e.has |= from.bit
		cu.router.purgeReceived(slot, from.peer)
	}
	switch e.state {
	case purged, purging:
		cu.tags.requestKept(e)
		return CodeDuplicate
	case expired:
		return CodeExpired
	}
	var g grant
	if e.cost() == 0 {
		if g = cu.admitTomb(); g.refusal != "" {
			cu.env.drop(g.refusal)
			return CodeNoSpace
		}
	}
	if from != nil { // or who has overstated the bundle's age would end its tombstone early
		e.lowerAge(cu.env.now, r.Hop.Age)
	}
	cu.writeTomb(slot, r, from, g, done)
	return CodeDurable
}

// purgeUnknown stores the tombstone of an unknown bundle, so that the bundle is never
// accepted.
func (cu *custodian) purgeUnknown(r bundle.PurgeRecord, id bundle.ID, from *link, done func(error)) Code {
	e := cu.idx.newEntry(id, r.Header, 0, r.Hop.Age)
	if cu.idx.collides(id) {
		cu.env.drop(DropCollision)
		return CodeBad
	}
	p := cu.links.peer(0)
	if from != nil {
		p = from.peer
		e.has = from.bit
	}
	g := cu.admitTomb()
	if g.refusal == "" && (cu.idx.len() >= cu.env.limits.Known && !cu.trimIndex() || from != nil && p.bytes+RecordCost > cu.share(cu.idx.relayLimit())) {
		g.refusal = DropShare
	}
	if g.refusal != "" {
		cu.env.drop(g.refusal)
		return CodeNoSpace
	}
	e.ingress, e.state = p.index, pending
	slot := cu.addEntry(e)
	cu.writeTomb(slot, r, from, g, done)
	return CodeDurable
}

// writeTomb commits a tombstone. Until the answer the entry is purging:
// neither offered nor removed.
func (cu *custodian) writeTomb(slot uint32, r bundle.PurgeRecord, from *link, g grant, done func(error)) {
	e := cu.idx.entry(slot)
	direct := e.is(flagBack) && !e.is(flagOwn) // its origin is sending it to the archive itself
	if e.is(flagArchive) {
		cu.router.cancelDirect(slot) // what its origin keeps for the archive is offered by way of the sets
	}
	before, seq := e.state, cu.idx.nextSeq()
	t := Tombstone{ID: e.id, Record: r, Seq: seq, Stored: e.stored, Deadline: e.deadline}
	t.Record.Hop.Age = e.age(cu.env.now)
	t.Kept, t.Back = cu.keeps(e, before) || cu.keepsSpare(e, r.Header, from == nil), e.is(flagBack)
	if e.ingress != 0 {
		t.Ingress = cu.links.peer(e.ingress).id
	}
	ops := append(cu.deletions(g.victims), PutTombstone{t})
	cu.evicted(g.victims)
	if (before == held || before == pending) && !t.Kept {
		ops = append(ops, DeleteBundle{e.id})
	}
	var teller *peer
	if from != nil {
		teller = from.peer
	}
	cu.idx.setState(slot, purging)
	cu.idx.setKept(slot, before == held)
	at := cu.idx.ref(slot)
	cu.idx.commit(func(err error) {
		cu.idx.settle(seq)
		if err != nil {
			cu.unevict(g.victims)
			cu.purgeFailed(at.slot, before)
		} else {
			cu.tombWritten(at.slot, seq, teller, t)
			if t.Kept && before == pending {
				cu.deliver(at.slot) // its own answer found it purged
			}
			if !direct {
				cu.outbox.offerToArchives(at.slot)
			}
			cu.tags.requestKept(cu.idx.entry(at.slot))
		}
		done(err)
	}, ops...)
}

// tombWritten marks a bundle as purged, and forwards the record to all but its sender.
func (cu *custodian) tombWritten(slot uint32, seq uint64, teller *peer, t Tombstone) {
	e := cu.idx.entry(slot)
	if !t.Kept {
		cu.files.release(slot) // a compliance reader needs the leaves too
	}
	cu.idx.removeFromSet(slot)
	cu.idx.setKept(slot, t.Kept)
	cu.idx.setState(slot, purged)
	e.seq, e.has = seq, cu.links.bitsOf(teller)
	cu.router.purged(slot, teller)
	cu.idx.alias(slot)
	cu.idx.addToSet(slot)
	if t.Back && !e.is(flagBack) { // it was heard of meanwhile
		cu.idx.commit(func(error) {}, SetTombstone{ID: e.id, Stored: e.stored, Deadline: e.deadline, Spread: true})
	}
	cu.env.drop(DropPurged)
	cu.env.event(Purged{ID: e.id, Key: t.Record.Key})
	cu.retrySoon()
	cu.router.forward(slot)
	cu.series.remove(slot) // it joins again as a tombstone
	cu.joinSeries(slot, t.Record)
}

// purgeFailed puts an entry back as it was.
func (cu *custodian) purgeFailed(slot uint32, before state) {
	cu.env.drop(DropStore)
	e := cu.idx.entry(slot)
	onDisk := e.is(flagKept)
	cu.idx.setKept(slot, false)
	switch {
	case onDisk: // held, or written while the tombstone was on its way
		cu.idx.setState(slot, held)
		cu.idx.addToSet(slot)
	case before == pending:
		cu.removeEntry(slot)
	default:
		cu.idx.setState(slot, before)
	}
}
