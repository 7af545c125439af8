package custody

import (
	"time"

	"outrider/mesh/internal/index"
	"outrider/mesh/internal/step"
)

// agedAtOnce is how many bundles one transaction of ApplyDowntime writes.
const agedAtOnce = 128

// ApplyDowntime ages what was stored before this run by the time that the node was off. Node
// time does not move, so newer bundles are unaffected. saved is committed first: after a crash
// some bundles may live longer, but no downtime counts twice.
func (cu *Custodian) ApplyDowntime(req uint64, off time.Duration, saved step.PutValue) {
	cu.idx.Commit(func(err error) {
		if err == nil {
			cu.writeAged(cu.ageOld(uint32(min(max(off, 0)/time.Second, 1<<32-1))))
		}
		cu.env.Emit(step.Reply{Req: req, Err: err})
	}, saved)
}

// ageOld moves the deadlines, expires what is overdue, and returns the other entries that it changed.
func (cu *Custodian) ageOld(off uint32) (aged []index.Ref) {
	for slot, e := range cu.idx.All() {
		if e.State == index.Expired || !cu.Unaged(e) {
			continue
		}
		// The downtime may exceed node time. Times are clamped at zero,
		// which only loosens the bound in Entry.LowerAge.
		e.Stored -= min(e.Stored, off)
		e.Deadline -= min(e.Deadline, off)
		if e.Deadline > cu.env.Now.Secs() {
			aged = append(aged, cu.idx.Ref(slot))
		}
	}
	cu.began, cu.before = 0, 0
	cu.expire()
	return aged
}

// Unaged reports whether an entry predates this run and its age lacks the downtime. A
// tombstone of this run has a new arrival number but its bundle's time.
func (cu *Custodian) Unaged(e *index.Entry) bool {
	return e.Stored < cu.began || e.Seq != 0 && e.Seq <= cu.before
}

// writeAged puts new deadlines on disk, one transaction after the other, so
// that other commits need not wait for all of them.
func (cu *Custodian) writeAged(aged []index.Ref) {
	var ops []step.Op
	n := min(len(aged), agedAtOnce)
	for _, r := range aged[:n] {
		e := cu.idx.At(r)
		if e == nil {
			continue
		}
		if e.State == index.Held || e.State == index.Purged && e.Is(index.FlagKept) {
			ops = append(ops, step.SetMeta{ID: e.ID, Meta: cu.meta(r.Slot)})
		}
		if e.State == index.Purged {
			ops = append(ops, step.SetTombstone{ID: e.ID, Stored: e.Stored, Deadline: e.Deadline})
		}
	}
	switch rest := aged[n:]; {
	case len(ops) > 0:
		cu.idx.Commit(func(error) { cu.writeAged(rest) }, ops...)
	case len(rest) > 0:
		cu.writeAged(rest)
	}
}

// SeqAtStart returns the last arrival number of earlier runs, or 0 once the downtime is applied.
func (cu *Custodian) SeqAtStart() uint64 { return cu.before }
