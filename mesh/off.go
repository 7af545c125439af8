package mesh

import "time"

// agedAtOnce is how many bundles one transaction of countOff writes.
const agedAtOnce = 128

// countOff takes the time that the node was switched off from the lifetimes of
// what it held before. Node time does not move, so nothing that came since the
// start gets older. First the store learns from when the next start counts:
// after a crash in between, some of what is old lives longer, and nothing is
// counted twice.
func (cu *custodian) countOff(req uint64, off time.Duration, saved PutValue) {
	cu.idx.commit(func(err error) {
		if err == nil {
			cu.writeAged(cu.ageOld(uint32(min(max(off, 0)/time.Second, 1<<32-1))))
		}
		cu.env.emit(Reply{req, err})
	}, saved)
}

// ageOld ends what has died meanwhile and returns the rest of what got older.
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

// unaged reports whether an entry was here before this run, and has not been
// made older by countOff. A purge record of this run has a new number, and the
// time of its bundle.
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
