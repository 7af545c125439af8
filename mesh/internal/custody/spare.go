package custody

import (
	"maps"
	"slices"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// isSpare reports whether a neighbour marked a bundle as a spare copy.
func (cu *Custodian) isSpare(a *Arrival, e *index.Entry) bool {
	l := cu.links.Get(a.Link)
	return l != nil && l.Supports(frame.FeatureSpare) && a.Head.Hop.Budget == routing.SpareMark && cu.idx.Scope(e) == routing.Spray
}

// shedSpare deletes the spare copies before the store is so full that any quota could refuse
// a bundle.
func (cu *Custodian) shedSpare(need int64) {
	if len(cu.spare) > 0 &&
		(cu.idx.Bytes()+need > cu.idx.RelayLimit()*leastShare/100 || cu.idx.Len() >= cu.env.Limits.Known*leastShare/100) {
		cu.DropSpare()
	}
}

// DropSpare deletes the spare copies, except those that now have a replica or a local recipient.
func (cu *Custodian) DropSpare() {
	var ops []step.Op
	for _, slot := range slices.Sorted(maps.Keys(cu.spare)) {
		e := cu.idx.Entry(slot)
		if e.State == index.Pending {
			continue
		}
		delete(cu.spare, slot)
		if evictable(e) && e.Budget == 0 && !e.Is(index.FlagConsumed) && !cu.tags.Watched(e.Tag) {
			ops = append(ops, step.DeleteBundle{ID: e.ID})
			cu.removeEntry(slot)
		}
	}
	cu.commitDeletions(ops)
}
