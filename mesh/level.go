package mesh

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// How two nodes that both gather keep their sets equal:
//
//	one whose set moved         other
//	LEVEL (its root)       ->                           silence: ours is the same
//	                       <-   SUMS                    if not
//	SUMS (asks for more)   ->                           if they do not suffice
//	                       <-   SUMS ...
//	what the other lacks, WANT (what this one lacks) ->
//
// A difference of more than the sums can tell goes on with SCOPES.

// gatherLink is the state of reconciliation by power sums, which needs FeatureGather.
type gatherLink struct {
	rests    Time       // no new root is sent before then
	toldFull bool       // the neighbour was told that there is no space
	turned   bool       // the ends have swapped their order; see turnDelay
	sums     []uint64   // received so far
	shown    int        // number of sums sent
	solveAt  Time       // no new set of sums is solved before then
	compared [2][8]byte // both roots at the last comparison
}

// levelRoot is as much of a root as LEVEL tells.
func levelRoot(root [16]byte) [8]byte { return [8]byte(root[:8]) }

// level reports whether the sets of both sides are equal, as far as told.
func (rc *reconciler) level(l *link) bool {
	return levelRoot(l.remote.Root) == levelRoot(rc.idx.currentRoot())
}

// listLimit is how many ids two nodes that met before rather list than search
// for by sums.
const listLimit = 16

// lists reports whether so little has come since the last contact that both
// sides list it.
func (rc *reconciler) lists(l *link, arrivals uint64) bool {
	if l.supports(featureGather) {
		return arrivals <= listLimit
	}
	return routing.UseCursor(arrivals)
}

// yields is by how much this side lets the other go first, so that one LEVEL
// serves both. They take turns, beginning with the smaller id: who hears one
// learns how far it has the other's.
func (rc *reconciler) yields(l *link) time.Duration {
	if l.supports(featureGather) && l.decodes() != rc.on(l).gather.turned {
		return l.pace.settle / 2
	}
	return 0
}

// rest lets the other links of a node have their turn. On a LAN comparing is what mends
// the tree, and costs nothing that is scarce.
func (rc *reconciler) rest(l *link) {
	if l.info.Class != cla.LAN {
		rc.on(l).gather.rests = rc.env.now.Add(routing.Rest(rc.links.readyLinks(), l.pace.settle))
	}
}

// tellLevel says where this side stands. Whether there is room here goes with
// the root in a SYNC when it has changed.
func (rc *reconciler) tellLevel(l *link) {
	ls := rc.on(l)
	ls.told, ls.gather.turned = rc.idx.currentRoot(), !l.decodes()
	rc.rest(l)
	if full := rc.idx.freeKiB() == 0; full != ls.gather.toldFull {
		ls.gather.toldFull = full
		l.send(syncFrame{Seq: rc.idx.settledSeq(), Root: ls.told, FreeKiB: rc.idx.freeKiB()})
		return
	}
	l.send(levelFrame{Seq: rc.idx.settledSeq(), Root: levelRoot(ls.told)})
}

func (rc *reconciler) receivedLevel(l *link, f levelFrame) {
	ls := rc.on(l)
	if !l.supports(featureGather) {
		l.blame(DropUnexpected)
		return
	}
	l.remote.Seq = f.Seq
	l.remote.Root = [16]byte{}
	copy(l.remote.Root[:], f.Root[:])
	if !rc.level(l) {
		rc.showSums(l)
		return
	}
	crossed := ls.told == rc.idx.currentRoot() // both spoke at once: back to the first order
	ls.told, ls.syncAt, ls.gather.turned = rc.idx.currentRoot(), never, l.decodes() && !crossed
	rc.rest(l)
	// To say nothing says that ours is the same.
	rc.inSync(l)
}

// showSums lets the neighbour find the difference, unless something is on its
// way that would change it, or the last comparisons were in vain.
func (rc *reconciler) showSums(l *link) {
	ls := rc.on(l)
	if rc.inSession(l) {
		return // its end looks again
	}
	if rc.roots(l) != ls.gather.compared { // there may be more now than what the last comparisons could not settle
		l.endBackoffIn(2 * l.pace.settle)
	}
	if !rc.quiet(l) || rc.env.now < l.backoffEnd() {
		rc.recheck(l)
		return
	}
	ls.syncAt = never
	if !rc.outbox.hasSkipped(l) {
		ls.checkAt = never
	}
	rc.backOff(l)
	rc.sendSums(l, 0)
}

// roots are where both sides stand, as far as told.
func (rc *reconciler) roots(l *link) [2][8]byte {
	return [2][8]byte{levelRoot(rc.idx.currentRoot()), levelRoot(l.remote.Root)}
}

// sendSums tells the next power sums from one on.
func (rc *reconciler) sendSums(l *link, from int) {
	sums := rc.idx.sums()
	rc.on(l).gather.shown = routing.NextSums(from)
	l.send(sumsFrame{From: from, Sums: sums[from:rc.on(l).gather.shown]})
}

// sums returns the power sums of all scopes together. What is just being
// written counts as held: it need not come again.
func (x *index) sums() (all reconcile.Sums) {
	for _, sk := range x.sets.sketch {
		one := sk.Sums()
		all.Add(&one)
	}
	if x.writing == 0 {
		return all
	}
	for _, e := range x.all() {
		if e.state == pending && !e.is(flagBack) && x.scope(e) < routing.Scopes {
			all.Toggle(x.setShort(e))
		}
	}
	return all
}

func (rc *reconciler) receivedSums(l *link, f sumsFrame) {
	ls := rc.on(l)
	if !l.supports(featureGather) {
		l.blame(DropUnexpected)
		return
	}
	switch {
	case len(f.Sums) == 0 && (f.From == 0 || f.From != ls.gather.shown):
		rc.env.drop(DropUnexpected)
		return
	case len(f.Sums) == 0 && f.From < reconcile.MaxSums:
		rc.sendSums(l, f.From)
		return
	case len(f.Sums) == 0: // it could not tell the difference
		ls.gather.shown = 0
		rc.searchOn(l)
		return
	case f.From == 0 && rc.env.now < ls.gather.solveAt:
		rc.recheck(l) // solving takes time, which a neighbour may not have at will
		return
	case f.From == 0:
		ls.gather.solveAt = rc.env.now.Add(l.pace.settle / 4)
		ls.gather.sums = nil
	case f.From != len(ls.gather.sums):
		rc.env.drop(DropUnexpected)
		return
	}
	ls.told = [16]byte{} // it was not the neighbour's
	ls.gather.sums = append(ls.gather.sums, f.Sums...)
	mine := rc.idx.sums()
	diff := make([]uint64, len(ls.gather.sums))
	for i := range diff {
		diff[i] = ls.gather.sums[i] ^ mine[i]
	}
	items, ok := reconcile.Solve(diff)
	if ok {
		ls.gather.sums = nil
		rc.exchange(l, items)
		return
	}
	if len(ls.gather.sums) == reconcile.MaxSums && l.decodes() {
		rc.searchOn(l)
		return
	}
	l.send(sumsFrame{From: len(ls.gather.sums)})
}

// searchOn looks for a difference that is too large for sums.
func (rc *reconciler) searchOn(l *link) {
	rc.on(l).gather.sums = nil
	if l.decodes() && !rc.inSession(l) {
		rc.startSession(l)
	}
}

// exchange sends what only this side has and asks for the rest.
func (rc *reconciler) exchange(l *link, items []uint64) {
	var remote, local []uint64
	for _, short := range items {
		slot := rc.idx.lookup(short)
		e := rc.idx.entry(slot)
		if slot != 0 && (e.is(flagInSet) || e.state == pending && !e.is(flagBack)) && rc.idx.setShort(e) == short {
			local = append(local, short)
		} else {
			remote = append(remote, short)
		}
	}
	if want := rc.resolve(l, remote, local); len(want) > 0 {
		l.send(wantFrame{Shorts: want})
	}
	rc.backOff(l)
	rc.checkIn(l, 3*l.pace.settle) // both will have told their new root
}
