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
		cu.remove(ops)
		cu.freed()
	}
}

// expireOne ends one lifetime. What was handed over here stays on disk for
// the grace as well, so that not even a restart forgets that it was.
func (cu *custodian) expireOne(slot uint32) (ops []Op) {
	e := cu.idx.entry(slot)
	cu.files.unblob(slot)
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
	cu.idx.leave(slot)
	cu.router.unawait(slot)
	e.set(flagBack, false)
	wasHeld := e.state == held
	cu.idx.to(slot, expired)
	e.set(flagKept, wasHeld && e.is(flagConsumed))
	return ops
}

// younger takes the smallest age any neighbour states, but never more than
// one lifetime from when the bundle came, and never for our own.
func (cu *custodian) younger(slot uint32, hop bundle.Hop) {
	if e := cu.idx.entry(slot); e.takeAge(cu.env.now, hop.Age) {
		cu.idx.commit(func(error) {}, SetMeta{e.id, cu.meta(slot)})
	}
}

// takeAge is younger in memory alone, and reports whether anything has changed.
func (e *entry) takeAge(now Time, age uint32) bool {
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

// freed is called when space was given back: what was refused for want of it
// can be asked for.
func (cu *custodian) freed() { cu.wantNext = min(cu.wantNext, cu.env.now.Add(wantDelay)) }
