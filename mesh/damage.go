package mesh

import "outrider/mesh/bundle"

// damaged discards a corrupt copy, and reports whether neighbours should supply another. A
// control object is forgotten entirely, so that it is verified again. A delivered bundle is
// not needed again.
//
// This node's own bundle stays on disk until it is replaced: it may be the last copy, and a
// later read may succeed.
func (cu *custodian) damaged(id bundle.ID) (wanted bool) {
	slot := cu.idx.find(id)
	if slot == 0 || cu.idx.entry(slot).state != held {
		return false
	}
	e := cu.idx.entry(slot)
	cu.env.drop(DropDamaged)
	cu.files.release(slot)
	cu.router.cancelDirect(slot)
	if !e.is(flagOwn) {
		cu.idx.commit(func(error) {}, DeleteBundle{id}) // one that fails is found damaged again
	}
	switch {
	case e.kind == uint8(bundle.KindControl):
		cu.removeEntry(slot)
	case e.is(flagConsumed):
		cu.idx.setState(slot, refused)
		return false
	default:
		cu.idx.removeFromSet(slot)
		e.has = 0
		cu.idx.setState(slot, refused)
	}
	cu.retrySoon()
	return true
}
