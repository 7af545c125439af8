package mesh

import (
	"time"

	"outrider/mesh/bundle"
)

// expire ends lifetimes. It scans the whole index, which takes milliseconds
// at its limit, at most once a second and only when something is due.
func (cu *custodian) expire() {
	now := cu.env.now.secs()
	next := uint32(1<<32 - 1)
	var ops []Op
	for slot, e := range cu.idx.all() {
		if e.deadline > now {
			next = min(next, e.deadline)
			continue
		}
		if e.state == expired {
			if now-e.deadline < graceSecs {
				next = min(next, e.deadline+graceSecs)
				continue
			}
			if e.is(flagKept) {
				ops = append(ops, DeleteBundle{e.id})
			}
			cu.removeEntry(slot)
			continue
		}
		ops = append(ops, cu.expireOne(slot)...)
		if e.state == expired {
			next = min(next, e.deadline+graceSecs)
		} else {
			next = min(next, now+sweepSecs)
		}
	}
	cu.expiry = never
	if next != 1<<32-1 {
		cu.expiry = max(fromSecs(next), cu.env.now.Add(sweepSecs*time.Second))
	}
	if len(ops) > 0 {
		cu.commitDeletions(ops)
		cu.retrySoon()
	}
}

// expireOne expires one entry. A delivered bundle stays on disk for the grace period, so that
// a restart cannot cause a second delivery.
func (cu *custodian) expireOne(slot uint32) (ops []Op) {
	e := cu.idx.entry(slot)
	cu.files.release(slot)
	switch e.state {
	case pending, purging:
		return nil // the answer of the store is on its way; next sweep
	case held:
		cu.env.drop(DropExpired)
		cu.env.event(Expired{ID: e.id, Own: e.is(flagOwn)})
		if !e.is(flagConsumed) {
			ops = append(ops, DeleteBundle{e.id})
		}
	case purged:
		ops = append(ops, DropTomb{e.id})
		if e.is(flagKept) {
			ops = append(ops, DeleteBundle{e.id})
		}
	}
	cu.idx.removeFromSet(slot)
	cu.router.forget(slot)
	e.set(flagBack, false)
	wasHeld := e.state == held
	cu.idx.setState(slot, expired)
	e.set(flagKept, wasHeld && e.is(flagConsumed))
	return ops
}

// lowerAge adopts and stores a smaller age that a neighbour states.
func (cu *custodian) lowerAge(slot uint32, hop bundle.Hop) {
	if e := cu.idx.entry(slot); e.lowerAge(cu.env.now, hop.Age) {
		cu.idx.commit(func(error) {}, SetMeta{e.id, cu.meta(slot)})
	}
}

// lowerAge adopts a smaller age stated by a neighbour, and reports whether the deadline moved.
// It never extends a bundle beyond one lifetime from its arrival, and never this node's own.
func (e *entry) lowerAge(now Time, age uint32) bool {
	if e.is(flagOwn) || e.state != held || age >= e.age(now) {
		return false
	}
	deadline := min(now.secs()+e.life-age, e.stored+e.life)
	if deadline <= e.deadline+1 { // within rounding: not worth a write
		return false
	}
	e.deadline = deadline
	return true
}

// retrySoon schedules a request for refused bundles, because there is new space or a new
// neighbour.
func (cu *custodian) retrySoon() { cu.retryAt = min(cu.retryAt, cu.env.now.Add(wantDelay)) }
