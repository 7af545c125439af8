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

// levelRoot returns the prefix of a root that LEVEL carries.
func levelRoot(root [16]byte) [8]byte { return [8]byte(root[:8]) }

// rootsEqual reports whether the neighbour's last root equals ours.
func (rc *reconciler) rootsEqual(l *link) bool {
	return levelRoot(l.remote.Root) == levelRoot(rc.idx.currentRoot())
}

// listLimit is the number of new entries up to which listing them is cheaper than power sums.
const listLimit = 16

// usesCursor reports whether so little has arrived since the last contact that both ends list
// it.
func (rc *reconciler) usesCursor(l *link, arrivals uint64) bool {
	if l.supports(featureGather) {
		return arrivals <= listLimit
	}
	return routing.UseCursor(arrivals)
}

// turnDelay returns how long this end lets the other go first, so that one LEVEL serves both.
// They alternate, starting with the smaller id, because only the receiver can advance its
// cursor.
func (rc *reconciler) turnDelay(l *link) time.Duration {
	if l.supports(featureGather) && l.isDecoder() != rc.on(l).gather.turned {
		return l.timing.settle / 2
	}
	return 0
}

// rest spaces out comparisons on a node with many wireless links. On a LAN they are cheap, and
// they repair the spanning tree.
func (rc *reconciler) rest(l *link) {
	if l.info.Class != cla.LAN {
		rc.on(l).gather.rests = rc.env.now.Add(routing.Rest(rc.links.numReady(), l.timing.settle))
	}
}

// send sends this node's root, as SYNC if the store has become full or free again.
func (rc *reconciler) sendLevel(l *link) {
	ls := rc.on(l)
	ls.sentRoot, ls.gather.turned = rc.idx.currentRoot(), !l.isDecoder()
	rc.rest(l)
	if full := rc.idx.freeKiB() == 0; full != ls.gather.toldFull {
		ls.gather.toldFull = full
		l.send(syncFrame{Seq: rc.idx.settledSeq(), Root: ls.sentRoot, FreeKiB: rc.idx.freeKiB()})
		return
	}
	l.send(levelFrame{Seq: rc.idx.settledSeq(), Root: levelRoot(ls.sentRoot)})
}

func (rc *reconciler) receivedLevel(l *link, f levelFrame) {
	ls := rc.on(l)
	if !l.supports(featureGather) {
		l.penalize(DropUnexpected)
		return
	}
	l.remote.Seq = f.Seq
	l.remote.Root = [16]byte{}
	copy(l.remote.Root[:], f.Root[:])
	if !rc.rootsEqual(l) {
		rc.startSums(l)
		return
	}
	crossed := ls.sentRoot == rc.idx.currentRoot() // both spoke at once: back to the first order
	ls.sentRoot, ls.syncAt, ls.gather.turned = rc.idx.currentRoot(), never, l.isDecoder() && !crossed
	rc.rest(l)
	// To say nothing says that ours is the same.
	rc.markInSync(l)
}

// startSums sends the first sums, unless something is in transit or the link is backing off.
func (rc *reconciler) startSums(l *link) {
	ls := rc.on(l)
	if rc.inSession(l) {
		return // its end looks again
	}
	if rc.roots(l) != ls.gather.compared { // there may be more now than what the last comparisons could not settle
		l.endBackoffIn(2 * l.timing.settle)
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

// roots returns this node's root and the neighbour's last one.
func (rc *reconciler) roots(l *link) [2][8]byte {
	return [2][8]byte{levelRoot(rc.idx.currentRoot()), levelRoot(l.remote.Root)}
}

// sendSums sends the next batch of power sums, starting at from.
func (rc *reconciler) sendSums(l *link, from int) {
	sums := rc.idx.sums()
	rc.on(l).gather.shown = routing.NextSums(from)
	l.send(sumsFrame{From: from, Sums: sums[from:rc.on(l).gather.shown]})
}

// sums returns the power sums of all scopes together, including bundles that are being
// written.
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
		l.penalize(DropUnexpected)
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
		rc.escalate(l)
		return
	case f.From == 0 && rc.env.now < ls.gather.solveAt:
		rc.recheck(l) // solving takes time, which a neighbour may not have at will
		return
	case f.From == 0:
		ls.gather.solveAt = rc.env.now.Add(l.timing.settle / 4)
		ls.gather.sums = nil
	case f.From != len(ls.gather.sums):
		rc.env.drop(DropUnexpected)
		return
	}
	ls.sentRoot = [16]byte{} // it was not the neighbour's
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
	if len(ls.gather.sums) == reconcile.MaxSums && l.isDecoder() {
		rc.escalate(l)
		return
	}
	l.send(sumsFrame{From: len(ls.gather.sums)})
}

// escalate starts a session for a difference that is too large for sums.
func (rc *reconciler) escalate(l *link) {
	rc.on(l).gather.sums = nil
	if l.isDecoder() && !rc.inSession(l) {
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
	rc.checkIn(l, 3*l.timing.settle) // both will have told their new root
}
