package mesh

import "outrider/mesh/bundle"

// restoreBundle indexes a stored bundle at start. Node time continues across restarts, so its
// deadline still holds.
func (cu *custodian) restoreBundle(r Record) {
	if cu.idx.find(r.ID) != 0 || cu.idx.collides(r.ID) || cu.idx.len() >= cu.env.limits.Known {
		cu.env.drop(DropNoSpace) // stays on disk and is found again when there is room
		return
	}
	e := cu.idx.newEntry(r.ID, r.Header, r.Size, 0)
	meta := r.Meta
	e.stored, e.deadline, e.seq = meta.Stored, meta.Deadline, meta.Seq
	e.budget, e.replicas = meta.Budget, meta.Replicas
	e.set(flagOwn, meta.Own)
	e.set(flagConsumed, meta.Consumed)
	e.set(flagUrgent, meta.Urgent)
	e.set(flagDemoted, meta.Served < r.Header.Precedence)
	if !meta.Own {
		e.ingress = cu.restorePeer(meta.Ingress)
	}
	cu.idx.restoreSeq(meta.Seq)
	if r.Header.Kind == bundle.KindControl && !cu.restoreControl(&e, meta) {
		return
	}
	e.state = held
	slot := cu.addEntry(e)
	cu.idx.setFlags(slot, r.Header.Flags)
	if r.Header.Kind == bundle.KindControl && meta.Key != ([16]byte{}) {
		cu.control[meta.Key] = controlHead{slot: slot, number: meta.Number, day: cu.env.now, at: cu.idx.ref(slot)}
		cu.byEntry[slot] = meta.Key
	}
	cu.idx.addToSet(slot)
	cu.joinSeries(slot, bundle.PurgeRecord{Hop: r.Hop, Header: r.Header, PayloadHash: r.PayloadHash})
	if r.Blob != nil {
		cu.files.retain(slot, *r.Blob)
		cu.restoreReplicas(slot, r)
	}
}

// replicasCounted is the Meta.Number of a file's bundle whose budget counts replicas. Release
// 1 wrote 0, because every node fetched every file.
const replicasCounted = 1

// restoreReplicas gives a file stored by release 1 the budget of a new one.
func (cu *custodian) restoreReplicas(slot uint32, r Record) {
	e := cu.idx.entry(slot)
	if r.Meta.Number == replicasCounted || cu.env.config.Opsec || cu.env.config.Blind {
		return
	}
	e.budget = max(e.budget, cu.router.fileBudget(r.Blob))
	cu.idx.commit(func(error) {}, SetMeta{e.id, cu.meta(slot)})
}

// restoreControl reports whether an object is still the newest of its key. A
// crash leaves one at most, but a copied store may hold more.
func (cu *custodian) restoreControl(e *entry, meta Meta) bool {
	head, ok := cu.control[meta.Key]
	if !ok || meta.Key == ([16]byte{}) {
		return true
	}
	old := cu.idx.entry(head.slot)
	if head.number > meta.Number || head.number == meta.Number && old.life >= e.life {
		cu.idx.commit(func(error) {}, DeleteBundle{e.id})
		return false
	}
	cu.idx.commit(func(error) {}, DeleteBundle{old.id})
	cu.removeEntry(head.slot)
	return true
}

// restoreTombstone indexes a stored tombstone at start, after all bundles.
func (cu *custodian) restoreTombstone(t Tombstone) {
	cu.idx.restoreSeq(t.Seq)
	slot := cu.idx.find(t.ID)
	if slot != 0 { // an archived bundle of ours, restored before
		cu.idx.removeFromSet(slot)
		e := cu.idx.entry(slot)
		e.set(flagKept, true)
		e.set(flagBack, t.Back)
		e.seq = t.Seq
		cu.idx.setState(slot, purged)
		cu.idx.alias(slot)
		cu.idx.addToSet(slot)
		return
	}
	if cu.idx.collides(t.ID) || cu.idx.len() >= cu.env.limits.Known {
		cu.env.drop(DropNoSpace)
		return
	}
	e := cu.idx.newEntry(t.ID, t.Record.Header, 0, 0)
	e.stored, e.deadline, e.seq, e.state = t.Stored, t.Deadline, t.Seq, purged
	e.ingress = cu.restorePeer(t.Ingress)
	e.set(flagBack, t.Back)
	slot = cu.addEntry(e)
	cu.idx.alias(slot)
	cu.idx.addToSet(slot)
	cu.joinSeries(slot, t.Record)
}

// restorePeer returns the index of the neighbour to charge; 0, this node, if
// there are too many.
func (cu *custodian) restorePeer(id [32]byte) uint16 {
	if id == ([32]byte{}) {
		return 0
	}
	if p := cu.links.peerOf(id); p != nil {
		return p.index
	}
	return 0
}

// started ends the restore. Only now is the time known, so it also expires what is overdue.
func (cu *custodian) started() {
	cu.began, cu.before = cu.env.now.secs(), cu.idx.lastSeq()
	cu.series.restored = true
	cu.idx.invalidateRoot()
	cu.expire()
}
