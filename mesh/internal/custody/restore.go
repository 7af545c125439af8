package custody

import (
	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// RestoreBundle indexes a stored bundle at start. Node time continues across restarts, so its
// deadline still holds.
func (cu *Custodian) RestoreBundle(r step.Record) {
	if cu.idx.Find(r.ID) != 0 || cu.idx.Collides(r.ID) || cu.idx.Len() >= cu.env.Limits.Known {
		cu.env.Drop(step.DropNoSpace) // stays on disk and is found again when there is room
		return
	}
	e := cu.idx.NewEntry(r.ID, r.Header, r.Size, 0)
	meta := r.Meta
	e.Stored = meta.Stored
	e.Deadline = meta.Deadline
	e.Seq = meta.Seq
	e.Budget, e.Replicas = meta.Budget, meta.Replicas
	e.Set(index.FlagOwn, meta.Own)
	e.Set(index.FlagConsumed, meta.Consumed)
	e.Set(index.FlagUrgent, meta.Urgent)
	e.Set(index.FlagDemoted, meta.Served < r.Header.Precedence)
	if !meta.Own {
		e.Ingress = cu.restorePeer(meta.Ingress)
	}
	cu.idx.RestoreSeq(meta.Seq)
	if r.Header.Kind == bundle.KindControl && !cu.restoreControl(&e, meta) {
		return
	}
	e.State = index.Held
	slot := cu.addEntry(e)
	if r.Hop.Budget == routing.SpareMark && cu.idx.Scope(&e) == routing.Spray {
		cu.spare[slot] = true
	}
	cu.idx.SetFlags(slot, r.Header.Flags)
	if r.Header.Kind == bundle.KindMessage && meta.Number == index.WithoutReceipt {
		cu.idx.SetNoReceipt(slot)
	}
	if r.Header.Kind == bundle.KindControl && meta.Key != ([16]byte{}) {
		cu.control[meta.Key] = controlHead{slot: slot, number: meta.Number, day: cu.env.Now, at: cu.idx.Ref(slot)}
		cu.byEntry[slot] = meta.Key
	}
	cu.idx.AddToSet(slot)
	cu.joinSeries(slot, bundle.PurgeRecord{Hop: r.Hop, Header: r.Header, PayloadHash: r.PayloadHash})
	if r.Blob != nil {
		cu.files.Retain(slot, *r.Blob)
		cu.restoreReplicas(slot, r)
	}
}

// restoreReplicas gives a file stored by release 1 the budget of a new one.
func (cu *Custodian) restoreReplicas(slot uint32, r step.Record) {
	e := cu.idx.Entry(slot)
	if r.Meta.Number == index.ReplicasCounted || cu.env.Config.Opsec || cu.env.Config.Blind {
		return
	}
	e.Budget = max(e.Budget, cu.router.FileBudget(r.Blob))
	cu.idx.Commit(func(error) {}, step.SetMeta{ID: e.ID, Meta: cu.meta(slot)})
}

// restoreControl reports whether an object is still the newest of its key. A
// crash leaves one at most, but a copied store may hold more.
func (cu *Custodian) restoreControl(e *index.Entry, meta step.Meta) bool {
	head, ok := cu.control[meta.Key]
	if !ok || meta.Key == ([16]byte{}) {
		return true
	}
	old := cu.idx.Entry(head.slot)
	if head.number > meta.Number || head.number == meta.Number && old.Life >= e.Life {
		cu.idx.Commit(func(error) {}, step.DeleteBundle{ID: e.ID})
		return false
	}
	cu.idx.Commit(func(error) {}, step.DeleteBundle{ID: old.ID})
	cu.removeEntry(head.slot)
	return true
}

// RestoreTombstone indexes a stored tombstone at start, after all bundles.
func (cu *Custodian) RestoreTombstone(t step.Tombstone) {
	cu.idx.RestoreSeq(t.Seq)
	slot := cu.idx.Find(t.ID)
	if slot != 0 { // an archived bundle of ours, restored before
		cu.idx.RemoveFromSet(slot)
		e := cu.idx.Entry(slot)
		e.Set(index.FlagKept, true)
		e.Set(index.FlagDirect, t.Back)
		e.Seq = t.Seq
		cu.idx.SetState(slot, index.Purged)
		cu.idx.Alias(slot)
		cu.idx.AddToSet(slot)
		return
	}
	if cu.idx.Collides(t.ID) || cu.idx.Len() >= cu.env.Limits.Known {
		cu.env.Drop(step.DropNoSpace)
		return
	}
	e := cu.idx.NewEntry(t.ID, t.Record.Header, 0, 0)
	e.Stored = t.Stored
	e.Deadline = t.Deadline
	e.Seq = t.Seq
	e.State = index.Purged
	e.Ingress = cu.restorePeer(t.Ingress)
	e.Set(index.FlagDirect, t.Back)
	slot = cu.addEntry(e)
	cu.idx.SetFlags(slot, t.Record.Header.Flags)
	cu.idx.Alias(slot)
	cu.idx.AddToSet(slot)
	cu.joinSeries(slot, t.Record)
}

// restorePeer returns the index of the neighbour to charge; 0, this node, if
// there are too many.
func (cu *Custodian) restorePeer(id [32]byte) uint16 {
	if id == ([32]byte{}) {
		return 0
	}
	if p := cu.links.PeerOf(id); p != nil {
		return p.Index
	}
	return 0
}

// Started ends the restore. Only now is the time known, so it also expires what is overdue.
func (cu *Custodian) Started() {
	cu.began, cu.before = cu.env.Now.Secs(), cu.idx.LastSeq()
	cu.series.restored = true
	cu.idx.InvalidateRoot()
	cu.expire()
}
