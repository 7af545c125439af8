package router

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
)

// The recheck schedule. An acknowledgement by a relay, a channel or the core saves traffic, but
// the copy may be lost afterwards. So a bundle stays open at its origin until it is purged or
// expires, and is checked at doubling intervals. The times follow from when the bundle was
// stored, so the schedule needs no table and survives a restart.

// firstCheck is the first interval in seconds, by precedence. All intervals are powers of two.
var firstCheck = [...]uint32{bundle.Routine: 256, bundle.Priority: 64, bundle.Immediate: 8, bundle.Flash: 4}

const (
	maxCheckInterval = 4096 // seconds
	// firstRefill is the age, in longest intervals, at which the origin first assumes that a
	// carrier has lost its replicas. It does so again whenever the age has doubled.
	firstRefill = 4
)

// schedule holds the timers of all open bundles.
type schedule struct {
	next step.Time // no check is due before
	done uint32    // node time in seconds up to which checks have been made
}

// nextCheck returns the time of an entry's first check after the given second, and the number
// of checks up to that second. Checks below IMMEDIATE are rounded up to a multiple of their
// interval, so that many bundles share one request.
func nextCheck(e *index.Entry, after uint32) (at uint32, before int) {
	grid := uint32(0)
	if e.Served() >= bundle.Immediate {
		grid = e.Stored
	}
	for interval := firstCheck[e.Served()]; ; interval *= 2 {
		at = grid + (e.Stored+2*interval-1-grid)/interval*interval
		if at > after {
			return at, before
		}
		if interval == maxCheckInterval {
			passed := (after-at)/interval + 1
			return at + passed*interval, before + int(passed)
		}
		before++
	}
}

// isOpen reports whether this node answers for a bundle until it is confirmed. A gateway also
// answers for the bundles that it relays, because their origins cannot ask the core.
func (rt *Router) isOpen(slot uint32) bool {
	e := rt.idx.Entry(slot)
	switch {
	case e.State != index.Held, rt.env.Config.Blind:
		return false
	case e.Kind == uint8(bundle.KindControl), rt.idx.Flagged(slot, bundle.FlagLive|bundle.FlagReceipt), rt.idx.NoReceipt(slot):
		return false
	}
	return e.Is(index.FlagOwn) || rt.links.IsGateway()
}

func (rt *Router) openBundle(e *index.Entry) step.OpenBundle {
	_, round := nextCheck(e, rt.env.Now.Secs())
	return step.OpenBundle{
		ID: e.ID, Tag: e.Tag, Precedence: e.Served(), Round: round, Origin: rt.idx.Originates(e),
		Age: time.Duration(rt.secondsHeld(e)) * time.Second,
	}
}

func (rt *Router) secondsHeld(e *index.Entry) uint32 {
	return rt.env.Now.Secs() - min(e.Stored, rt.env.Now.Secs())
}

// scheduleCheck sets the timer for a bundle's next check, if it is open.
func (rt *Router) scheduleCheck(slot uint32) {
	if rt.isOpen(slot) {
		at, _ := nextCheck(rt.idx.Entry(slot), rt.env.Now.Secs())
		rt.checks.next = min(rt.checks.next, step.FromSecs(at))
	}
}

// ScheduleChecks sets the timer for all open bundles: at start, and when the node becomes a gateway.
func (rt *Router) ScheduleChecks() {
	if rt.checks.next > rt.env.Now {
		rt.checks.done = rt.env.Now.Secs()
	}
	for slot := range rt.idx.All() {
		rt.scheduleCheck(slot)
	}
}

// DueChecks returns the open bundles whose check is due, and sets the timer for the next.
func (rt *Router) DueChecks() (due []step.OpenBundle) {
	if rt.env.Now < rt.checks.next {
		return nil
	}
	now, done := rt.env.Now.Secs(), rt.checks.done
	rt.checks = schedule{next: step.Never, done: now}
	for slot, e := range rt.idx.All() {
		if !rt.isOpen(slot) {
			continue
		}
		rt.scheduleCheck(slot)
		if at, _ := nextCheck(e, done); at > now {
			continue
		}
		due = append(due, rt.openBundle(e))
		if n := rt.secondsHeld(e) / maxCheckInterval; n >= firstRefill && n&(n-1) == 0 {
			rt.refill(slot, e.Budget+1)
		}
	}
	return due
}

// OpenBundles returns all open bundles.
func (rt *Router) OpenBundles() (open []step.OpenBundle) {
	for slot, e := range rt.idx.All() {
		if rt.isOpen(slot) {
			open = append(open, rt.openBundle(e))
		}
	}
	return open
}

// ForceChecks routes the open bundles among ids as if they were new, and returns them.
func (rt *Router) ForceChecks(ids []bundle.ID) (open []step.OpenBundle) {
	for _, id := range ids {
		slot := rt.idx.Find(id)
		if !rt.isOpen(slot) {
			continue
		}
		e, at := rt.idx.Entry(slot), rt.idx.Ref(slot)
		open = append(open, rt.openBundle(e))
		rt.SeenElsewhere(slot) // ends a direct delivery
		if !rt.isRouted(e) {
			continue
		}
		rt.refill(slot, 2)
		delete(rt.queries.asked, flowOf(e))
		for l := range rt.links.Ready() {
			if rt.on(l).invited[at].again != step.Never {
				delete(rt.on(l).invited, at)
			}
		}
		rt.querySoon()
	}
	return open
}

// refill raises the replica budget of this node's own large bundle or file, to at most two: one
// replica to keep and one for a new carrier.
func (rt *Router) refill(slot uint32, budget uint8) {
	e := rt.idx.Entry(slot)
	if !e.Is(index.FlagOwn) || !rt.isRouted(e) || e.Budget >= 2 {
		return
	}
	e.Budget = budget
	rt.idx.Commit(func(error) {}, step.SetMeta{ID: e.ID, Meta: rt.idx.Meta(slot)})
	rt.querySoon()
}

// NeedsCopy reports whether a routed bundle is expected to reach its recipient through a neighbour.
func (rt *Router) NeedsCopy(l *link.Link, e *index.Entry) bool {
	s := rt.Standing(l, e)
	return rt.isRouted(e) && (s.Reads || s.OnPath || s.Stuck)
}
