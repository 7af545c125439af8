package mesh

import "time"

// agedAtOnce is how many bundles one transaction of applyDowntime writes.
const agedAtOnce = 128

// applyDowntime ages what was stored before this run by the time that the node was off. Node
// time does not move, so newer bundles are unaffected. saved is committed first: after a crash
// some bundles may live longer, but no downtime counts twice.
func (cu *custodian) applyDowntime(req uint64, off time.Duration, saved PutValue) {
	cu.idx.commit(func(err error) {
		if err == nil {
			cu.writeAged(cu.ageOld(uint32(min(max(off, 0)/time.Second, 1<<32-1))))
		}
		cu.env.emit(Reply{req, err})
	}, saved)
}

// ageOld moves the deadlines, expires what is overdue, and returns the other entries that it
// changed.
func (cu *custodian) ageOld(off uint32) (aged []ref) {
	for slot, e := range cu.idx.all() {
		if e.state == expired || !cu.unaged(e) {
			continue
		}
		// Node time may be younger than the time off is long: no moment is
		// before zero, and the bound of younger is the looser for it.
		e.stored -= min(e.stored, off)
		e.deadline -= min(e.deadline, off)
		if e.deadline > cu.env.now.secs() {
			aged = append(aged, cu.idx.ref(slot))
		}
	}
	cu.began, cu.before = 0, 0
	cu.expire()
	return aged
}

// unaged reports whether an entry predates this run and its age lacks the downtime. A
// tombstone of this run has a new arrival number but its bundle's time.
func (cu *custodian) unaged(e *entry) bool {
	return e.stored < cu.began || e.seq != 0 && e.seq <= cu.before
}

// writeAged puts new deadlines on disk, one transaction after the other, so
// that other commits need not wait for all of them.
func (cu *custodian) writeAged(aged []ref) {
	var ops []Op
	n := min(len(aged), agedAtOnce)
	for _, r := range aged[:n] {
		e := cu.idx.at(r)
		if e == nil {
			continue
		}
		if e.state == held || e.state == purged && e.is(flagKept) {
			ops = append(ops, SetMeta{e.id, cu.meta(r.slot)})
		}
		if e.state == purged {
			ops = append(ops, SetTombstone{ID: e.id, Stored: e.stored, Deadline: e.deadline})
		}
	}
	switch rest := aged[n:]; {
	case len(ops) > 0:
		cu.idx.commit(func(error) { cu.writeAged(rest) }, ops...)
	case len(rest) > 0:
		cu.writeAged(rest)
	}
}
