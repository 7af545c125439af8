package mesh

import "outrider/mesh/bundle"

// damaged gives up a copy that the disk has changed. It leaves the set, so
// that neighbours bring it, and is asked for; a control object is forgotten
// altogether, as only one that is not known is judged again. What was handed
// over here is not wanted again.
//
// A copy of our own stays on disk until another is here: it may be the last,
// and a disk that could not read it once may read it later.
func (cu *custodian) damaged(id bundle.ID) (wanted bool) {
	slot := cu.idx.find(id)
	if slot == 0 || cu.idx.entry(slot).state != held {
		return false
	}
	e := cu.idx.entry(slot)
	cu.env.drop(DropDamaged)
	cu.files.unblob(slot)
	cu.router.unback(slot)
	if !e.is(flagOwn) {
		cu.idx.commit(func(error) {}, DeleteBundle{id}) // one that fails is found damaged again
	}
	switch {
	case e.kind == uint8(bundle.KindControl):
		cu.removeEntry(slot)
	case e.is(flagConsumed):
		cu.idx.to(slot, refused)
		return false
	default:
		cu.idx.leave(slot)
		e.has = 0
		cu.idx.to(slot, refused)
	}
	cu.freed()
	return true
}
