package custody

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/step"
)

const (
	graceSecs = 3600 // how long an ended lifetime is remembered, so that the bundle does not come back
	sweepSecs = 1    // least time between two scans for ended lifetimes
)

// expire ends lifetimes. It scans the whole index, which takes milliseconds
// at its limit, at most once a second and only when something is due.
func (cu *Custodian) expire() {
	now := cu.env.Now.Secs()
	next := uint32(1<<32 - 1)
	var ops []step.Op
	for slot, e := range cu.idx.All() {
		if e.Deadline > now {
			next = min(next, e.Deadline)
			continue
		}
		if e.State == index.Expired {
			if now-e.Deadline < graceSecs {
				next = min(next, e.Deadline+graceSecs)
				continue
			}
			if e.Is(index.FlagKept) {
				ops = append(ops, step.DeleteBundle{ID: e.ID})
			}
			cu.removeEntry(slot)
			continue
		}
		ops = append(ops, cu.expireOne(slot)...)
		if e.State == index.Expired {
			next = min(next, e.Deadline+graceSecs)
		} else {
			next = min(next, now+sweepSecs)
		}
	}
	cu.expiry = step.Never
	if next != 1<<32-1 {
		cu.expiry = max(step.FromSecs(next), cu.env.Now.Add(sweepSecs*time.Second))
	}
	if len(ops) > 0 {
		cu.commitDeletions(ops)
		cu.RetrySoon()
	}
}

// expireOne expires one entry. A delivered bundle stays on disk for the grace period, so that
// a restart cannot cause a second delivery.
func (cu *Custodian) expireOne(slot uint32) (ops []step.Op) {
	e := cu.idx.Entry(slot)
	cu.files.Release(slot)
	switch e.State {
	case index.Pending, index.Purging:
		return nil // the answer of the store is on its way; next sweep
	case index.Held:
		cu.env.Drop(step.DropExpired)
		cu.env.Event(step.Expired{ID: e.ID, Own: e.Is(index.FlagOwn)})
		if !e.Is(index.FlagConsumed) {
			ops = append(ops, step.DeleteBundle{ID: e.ID})
		}
	case index.Purged:
		ops = append(ops, step.DropTomb{ID: e.ID})
		if e.Is(index.FlagKept) {
			ops = append(ops, step.DeleteBundle{ID: e.ID})
		}
	}
	cu.idx.RemoveFromSet(slot)
	cu.router.Forget(slot)
	e.Set(index.FlagDirect, false)
	wasHeld := e.State == index.Held
	cu.idx.SetState(slot, index.Expired)
	e.Set(index.FlagKept, wasHeld && e.Is(index.FlagConsumed))
	return ops
}

// lowerAge adopts and stores a smaller age that a neighbour states.
func (cu *Custodian) lowerAge(slot uint32, hop bundle.Hop) {
	if e := cu.idx.Entry(slot); e.LowerAge(cu.env.Now, hop.Age) {
		cu.idx.CommitLazy(func(error) {}, step.SetMeta{ID: e.ID, Meta: cu.meta(slot)})
	}
}
