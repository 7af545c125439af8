package mesh

import (
	"errors"

	"outrider/mesh/bundle"
	"outrider/mesh/routing"
)

// An arrival is a bundle on its way into the store.
type arrival struct {
	head  transferHead
	token Token

	// Of a bundle from a neighbour.
	link        LinkID // 0 if it was submitted here
	peer        *peer
	replica     bool // heard on a shared channel, and carried on as one replica
	reassembled bool // reassembled, so its hash must still be checked
	mixed       bool // reassembled from more than one source

	// Of a submitted bundle.
	req     uint64
	options SubmitOptions
	dialled bool // the nodes of Options.Near without a link are being dialled

	stale bool // its dependencies changed while it awaited a verdict
	begun Time // when it was first deferred
}

func (a *arrival) own() bool { return a.link == 0 }

// receivedBundle passes a bundle that fits one frame to custody.
func (tr *transfers) receivedBundle(l *link, f bundleFrame, t Token) {
	if f.Header.Precedence == bundle.Flash {
		l.receivedFlash()
	}
	tr.env.count.Received++
	a := &arrival{head: f.transferHead, token: t, link: l.id, peer: l.peer}
	if code, known := tr.custody.screen(l, a.head); known {
		tr.env.free(t)
		tr.links.ack(l.id, f.Num, code)
		return
	}
	tr.custody.accept(a)
}

// screen rejects a bundle by its header if it is known or expired. It returns the code for the
// sender, and true if rejected.
func (cu *custodian) screen(l *link, h transferHead) (Code, bool) {
	slot := cu.idx.find(h.ID)
	if slot == 0 {
		switch {
		case cu.idx.collides(h.ID):
			cu.env.drop(DropCollision)
			return CodeBad, true
		case h.Hop.Age >= cu.env.lifetime(h.Header):
			cu.env.drop(DropOld)
			cu.links.avoid(l.peer, cu.idx.short(h.ID))
			return CodeExpired, true
		case h.Header.Kind == bundle.KindControl && cu.verifying(h.ID):
			cu.env.drop(DropDuplicate)
			return CodeLater, true
		}
		return 0, false
	}
	e := cu.idx.entry(slot)
	e.has |= l.bit
	if !cu.router.isDirect(l, h) {
		cu.router.seenElsewhere(slot)
	}
	cu.heldByPeer(l, slot)
	switch e.state {
	case refused:
		if e.wanted() {
			return 0, false // perhaps there is room now
		}
	case purged, purging:
		if cu.tags.archiveLacks(e) {
			return 0, false
		}
		e.has &^= l.bit // it does not know
		cu.outbox.push(l, slot)
		cu.env.drop(DropPurged)
		return CodePurged, true
	case superseded:
		cu.env.drop(DropSuperseded)
		return CodeSuperseded, true
	case expired:
		cu.env.drop(DropOld)
		cu.links.avoid(l.peer, cu.idx.short(h.ID))
		return CodeExpired, true
	}
	cu.env.drop(DropDuplicate)
	cu.lowerAge(slot, h.Hop)
	return CodeDuplicate, true
}

// accept stores a screened bundle, after verification if it is a control object. The sender is
// answered when the outcome is known.
func (cu *custodian) accept(a *arrival) {
	if a.head.Header.Kind != bundle.KindControl {
		cu.admit(a, Judgement{})
		return
	}
	if cu.judging[a.token] != nil || len(cu.judging) >= maxJudging || a.token == 0 {
		cu.refuse(a, CodeLater, ErrRefused)
		return
	}
	cu.judging[a.token] = a
	cu.env.emit(JudgeControl{a.token})
}

// admit finds room for a bundle and writes it.
func (cu *custodian) admit(a *arrival, v Judgement) {
	e, code := cu.entryFor(a, v)
	if code != CodeDurable {
		cu.refuse(a, code, ErrExists)
		return
	}
	g := cu.grantFor(a, &e)
	if g.refusal != "" {
		cu.refuseForSpace(a, e, g.refusal)
		return
	}
	if old := cu.idx.find(e.id); old != 0 { // wanted, and here it is
		e.set(flagOwn, e.is(flagOwn) || cu.idx.entry(old).is(flagOwn)) // our own, damaged, comes home
		cu.removeEntry(old)
	}
	e.state, e.seq = pending, cu.idx.nextSeq()
	ops := cu.deletions(g.victims)
	cu.evicted(g.victims)
	slot := cu.addEntry(e)
	cu.idx.setFlags(slot, a.head.Header.Flags)
	ops = append(ops, cu.supersede(slot, v)...)
	rec := Record{
		ID: e.id, Hop: a.head.Hop, Header: a.head.Header, PayloadHash: a.head.PayloadHash,
		Size: a.head.Size, Blob: a.head.Blob, Meta: cu.meta(slot),
	}
	cu.idx.beginWrite(a.head.Size)
	at := cu.idx.ref(slot)
	if a.own() {
		cu.router.sendDirect(slot, a.head.Blob, a.options.Near, a.dialled)
	} else if l := cu.links.get(a.link); l != nil {
		cu.router.receiveDirect(slot, l, a.head)
	}
	ops = append(ops, PutBundle{Record: rec, Token: a.token, Check: a.reassembled})
	cu.idx.commit(func(err error) { cu.stored(a, at, g.victims, err) }, ops...)
}

// entryFor makes the entry of an arrival. The bundle may have become known
// since it was screened.
func (cu *custodian) entryFor(a *arrival, v Judgement) (entry, Code) {
	h := a.head
	if slot := cu.idx.find(h.ID); slot != 0 && !cu.idx.entry(slot).wanted() && !cu.tags.archiveLacks(cu.idx.entry(slot)) {
		return entry{}, CodeDuplicate
	}
	if cu.idx.collides(h.ID) {
		cu.env.drop(DropCollision)
		return entry{}, CodeBad
	}
	e := cu.idx.newEntry(h.ID, h.Header, h.Size, h.Hop.Age)
	if v.Left > 0 {
		e.deadline = min(e.deadline, cu.env.now.Add(v.Left).secs())
	}
	e.set(flagUrgent, v.Urgent || a.own() && a.options.Urgent)
	e.set(flagOwn, a.own())
	e.budget = h.Hop.Budget
	if a.own() {
		return e, CodeDurable
	}
	if e.kind == uint8(bundle.KindBlob) {
		e.budget = 0
	}
	if a.replica {
		e.budget = 1
	}
	e.ingress = a.peer.index
	if l := cu.links.get(a.link); l != nil {
		e.has = l.bit
		if cu.router.isDirect(l, h) {
			e.budget = 1 - min(h.Hop.Budget, 1) // the sign is no budget; a reader's copy is one replica
		}
		if !l.peerSupports(featureRoute) {
			e.budget = max(e.budget, cu.router.fileBudget(h.Blob)) // nobody else was invited
		}
	}
	if cu.idx.originates(&e) {
		e.budget = cu.router.coreBudget(h)
	}
	return e, CodeDurable
}

func (cu *custodian) grantFor(a *arrival, e *entry) grant {
	need := int64(e.size) + RecordCost
	if a.own() {
		return cu.admitOwn(need, e.served())
	}
	e.set(flagDemoted, cu.demote(a.peer, e.precedence, int(e.size)))
	return cu.admitFrom(a.peer, need, e.served(), cu.tags.watched(e.tag))
}

// refuseForSpace rejects a bundle, and remembers to request it when there is room.
func (cu *custodian) refuseForSpace(a *arrival, e entry, why Reason) {
	cu.env.drop(why)
	if !a.own() && cu.idx.find(e.id) == 0 && cu.idx.len() < cu.env.limits.Known {
		e.state = refused
		slot := cu.addEntry(e)
		cu.idx.addToSet(slot)
		cu.joinSeries(slot, a.head.unkeyed())
		cu.retryAt = min(cu.retryAt, cu.env.now.Add(wantPeriod))
	}
	cu.refuse(a, CodeNoSpace, ErrFull)
}

// refuse ends an arrival that is not stored.
func (cu *custodian) refuse(a *arrival, code Code, err error) {
	cu.env.free(a.token)
	if a.own() {
		cu.env.emit(Reply{a.req, err})
		return
	}
	cu.links.ack(a.link, a.head.Num, code)
}

// stored handles the result of a bundle's commit. Only now is custody accepted and the bundle
// forwarded.
func (cu *custodian) stored(a *arrival, at ref, victims []uint32, err error) {
	cu.idx.endWrite(a.head.Size)
	e := cu.idx.at(at)
	if e == nil {
		panic("mesh: a pending entry is gone") // nothing removes one before its answer
	}
	if err != nil {
		cu.notStored(a, at, victims, err)
		return
	}
	cu.router.stored(at.slot)
	e.has |= cu.links.bitsOf(a.peer) // the link it came over may have been replaced since
	if len(victims) > 0 {
		cu.retrySoon()
	}
	if a.own() {
		cu.env.count.Submitted++
		cu.env.emit(Reply{a.req, nil})
	} else {
		cu.links.ack(a.link, a.head.Num, CodeDurable)
		cu.countAccepted(a, e)
		if l := cu.links.get(a.link); l != nil {
			l.resetBackoff()                                      // comparing was of use
			if e.budget > 1 && cu.idx.scope(e) == routing.Spray { // the giver keeps as many
				cu.router.replicasShared(l, at)
			}
		}
	}
	if e.state != pending {
		cu.idx.setKept(at.slot, e.state == purging) // a purge record came in between and is being written
		return
	}
	cu.confirmSupersede(at.slot)
	cu.idx.setState(at.slot, held)
	cu.idx.addToSet(at.slot)
	if cu.joinSeries(at.slot, a.head.unkeyed()); e.state != held {
		return // a later position is here
	}
	if a.head.Blob != nil {
		cu.files.retain(at.slot, *a.head.Blob)
	}
	cu.deliver(at.slot)
	cu.router.forward(at.slot)
}

func (cu *custodian) notStored(a *arrival, at ref, victims []uint32, err error) {
	cu.unevict(victims)
	cu.restoreSuperseded(at.slot)
	if cu.idx.entry(at.slot).state == pending {
		cu.forgetPending(at.slot)
	} else {
		cu.idx.settle(cu.idx.entry(at.slot).seq) // its purge record is being written
	}
	code, reply := CodeFailed, err
	switch {
	case errors.Is(err, ErrStoreFull):
		code, reply = CodeNoSpace, ErrFull
		cu.env.drop(DropNoSpace)
	case errors.Is(err, ErrVerify):
		code = cu.hashFailed(a)
	default:
		cu.env.drop(DropStore)
	}
	if a.own() {
		cu.env.emit(Reply{a.req, reply})
		return
	}
	cu.links.ack(a.link, a.head.Num, code)
}

// hashFailed penalises the sender of a payload with the wrong hash. If there were several
// senders, the transfer restarts instead.
func (cu *custodian) hashFailed(a *arrival) Code {
	cu.env.drop(DropHash)
	if a.mixed {
		return CodeRestart
	}
	if l := cu.links.get(a.link); l != nil {
		l.penalize(DropHash)
		cu.links.avoid(l.peer, cu.idx.short(a.head.ID))
	}
	return CodeBad
}

// deliver emits Arrived for a control object, or for a bundle whose tag is watched.
func (cu *custodian) deliver(slot uint32) {
	e := cu.idx.entry(slot)
	here := e.state == held || e.state == purged && e.is(flagKept) && cu.tags.archives(e)
	if !here || e.is(flagConsumed) || e.deadline <= cu.env.now.secs() {
		return
	}
	if !cu.tags.watched(e.tag) && e.kind != uint8(bundle.KindControl) {
		return
	}
	cu.env.count.Delivered++
	arrived := Arrived{ID: e.id, Tag: e.tag, Kind: bundle.Kind(e.kind)}
	if e.is(flagBack) && !e.is(flagOwn) {
		arrived.From = cu.links.peer(e.ingress).id
	}
	cu.env.event(arrived)
}

// forward passes a newly stored bundle or tombstone on: directly, by spraying or by flooding.
func (rt *router) forward(slot uint32) {
	e := rt.idx.entry(slot)
	if e.is(flagBack) {
		rt.pushDirect(slot)
		return
	}
	if rt.idx.scope(e) == routing.Spray && e.state != purged {
		rt.spray(slot)
		return
	}
	if rt.hasReplicas(e) {
		rt.querySoon()
	}
	ready := rt.links.numReady()
	for l := range rt.links.ready() {
		if e.has&l.bit != 0 {
			continue
		}
		rt.floodOver(l, slot, ready)
	}
}

// numReady returns the number of links that are ready.
func (t *linkTable) numReady() (n int) {
	for range t.ready() {
		n++
	}
	return n
}
