package custody

import (
	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/step"
)

// Damaged discards a corrupt copy, and reports whether neighbours should supply another. A
// control object is forgotten entirely, so that it is verified again. A delivered bundle is
// not needed again.
//
// This node's own bundle stays on disk until it is replaced: it may be the last copy, and a
// later read may succeed.
func (cu *Custodian) Damaged(id bundle.ID) (wanted bool) {
	slot := cu.idx.Find(id)
	if slot == 0 || cu.idx.Entry(slot).State != index.Held {
		return false
	}
	e := cu.idx.Entry(slot)
	cu.env.Drop(step.DropDamaged)
	cu.files.Release(slot)
	cu.router.CancelDirect(slot)
	if !e.Is(index.FlagOwn) {
		cu.idx.Commit(func(error) {}, step.DeleteBundle{ID: id}) // one that fails is found damaged again
	} else {
		cu.env.Event(step.OwnDamaged{ID: id})
	}
	switch {
	case e.Kind == uint8(bundle.KindControl):
		cu.removeEntry(slot)
	case e.Is(index.FlagConsumed):
		cu.idx.SetState(slot, index.Refused)
		return false
	default:
		cu.idx.RemoveFromSet(slot)
		e.Has = 0
		cu.idx.SetState(slot, index.Refused)
	}
	cu.RetrySoon()
	return true
}

// Lost forgets a bundle that the store no longer has.
func (cu *Custodian) Lost(slot uint32) {
	cu.env.Drop(step.DropStore)
	cu.files.Release(slot)
	cu.removeEntry(slot)
}
