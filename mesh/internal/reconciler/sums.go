package reconciler

import (
	"time"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// Two nodes with FeatureGather reconcile their bundle sets with power sums, a sketch from which
// a small set difference can be solved. A root is the digest of a node's set. Waits are
// multiples of the link's settle time (Timing.Settle), the quiet time before roots are compared
// again.
//
//	node whose set changed      neighbour
//	LEVEL (its root)       ->                    no reply if the roots are equal
//	                       <-   SUMS             if they differ
//	SUMS (asks for more)   ->                    if the sums do not suffice
//	                       <-   SUMS ...
//	the bundles that the neighbour lacks, and WANT for those that this node lacks ->
//
// If the difference is too large for the sums, a full session follows, starting with SCOPES.

// sumsState is the state of reconciliation by power sums, which needs FeatureGather.
type sumsState struct {
	nextRootAt step.Time  // no new root is sent before this time
	toldFull   bool       // the neighbour was told that there is no space
	swapped    bool       // the two ends have swapped turns; see turnDelay
	sums       []uint64   // received so far
	numSent    int        // number of sums sent
	solveAt    step.Time  // no new set of sums is solved before this time
	compared   [2][8]byte // both roots at the last comparison
}

// levelRoot returns the prefix of a root that LEVEL carries.
func levelRoot(root [16]byte) [8]byte { return [8]byte(root[:8]) }

// listLimit is the number of new entries up to which listing them is cheaper than power sums.
const listLimit = 16

// usesCursor reports whether so few entries have arrived since the last contact that both ends
// simply list them.
func (rc *Reconciler) usesCursor(l *link.Link, arrivals uint64) bool {
	if l.Supports(frame.FeatureGather) {
		return arrivals <= listLimit
	}
	return routing.UseCursor(arrivals)
}

// turnDelay returns how long this end lets the other send its LEVEL first, so that one LEVEL
// serves both. The two ends take turns, starting with the one that has the smaller ID. They
// must alternate because only the receiver of a LEVEL can advance its cursor, its record of how
// far it has the other's entries.
func (rc *Reconciler) turnDelay(l *link.Link) time.Duration {
	if l.Supports(frame.FeatureGather) && l.IsDecoder() != rc.on(l).gather.swapped {
		return l.Timing.Settle / 2
	}
	return 0
}

// delayNextRoot spaces out comparisons on a node with many slow links. Fast links are
// exempt: there comparisons are cheap, and they repair the spanning tree.
func (rc *Reconciler) delayNextRoot(l *link.Link) {
	if !l.Fast() {
		rc.on(l).gather.nextRootAt = rc.env.Now.Add(routing.Rest(rc.links.NumReady(), l.Timing.Settle))
	}
}

// sendLevel sends this node's root, as SYNC if the store has become full or free again.
func (rc *Reconciler) sendLevel(l *link.Link) {
	ls := rc.on(l)
	ls.sentRoot, ls.gather.swapped = rc.idx.CurrentRoot(), !l.IsDecoder()
	rc.delayNextRoot(l)
	if full := rc.idx.FreeKiB() == 0; full != ls.gather.toldFull {
		ls.gather.toldFull = full
		l.Send(frame.Sync{Seq: rc.idx.SettledSeq(), Root: ls.sentRoot, FreeKiB: rc.idx.FreeKiB()})
		return
	}
	l.Send(frame.Level{Seq: rc.idx.SettledSeq(), Root: levelRoot(ls.sentRoot)})
}

func (rc *Reconciler) receivedLevel(l *link.Link, f frame.Level) {
	ls := rc.on(l)
	if !l.Supports(frame.FeatureGather) {
		l.Penalize(step.DropUnexpected)
		return
	}
	l.Remote.Seq = f.Seq
	l.Remote.Root = [16]byte{}
	copy(l.Remote.Root[:], f.Root[:])
	if !rc.rootsEqual(l) {
		rc.startSums(l)
		return
	}
	crossed := ls.sentRoot == rc.idx.CurrentRoot() // both ends sent at once: return to the initial order
	ls.sentRoot = rc.idx.CurrentRoot()
	ls.syncAt = step.Never
	ls.gather.swapped = l.IsDecoder() && !crossed
	rc.delayNextRoot(l)
	// Silence tells the neighbour that the roots are equal.
	rc.markInSync(l)
}

// startSums sends the first sums, unless something is in transit or the link is backing off.
func (rc *Reconciler) startSums(l *link.Link) {
	ls := rc.on(l)
	if rc.inSession(l) {
		return // the roots are compared again when it ends
	}
	if rc.roots(l) != ls.gather.compared { // the sets have changed since the comparisons that failed
		l.EndBackoffIn(2 * l.Timing.Settle)
	}
	if !rc.quiet(l) || rc.env.Now < l.BackoffEnd() {
		rc.Recheck(l)
		return
	}
	ls.syncAt = step.Never
	if !rc.outbox.HasSkipped(l) {
		ls.checkAt = step.Never
	}
	rc.backOff(l)
	rc.sendSums(l, 0)
}

// roots returns this node's root and the neighbour's last one.
func (rc *Reconciler) roots(l *link.Link) [2][8]byte {
	return [2][8]byte{levelRoot(rc.idx.CurrentRoot()), levelRoot(l.Remote.Root)}
}

// sendSums sends the next batch of power sums, starting at the given index.
func (rc *Reconciler) sendSums(l *link.Link, from int) {
	sums := rc.idx.Sums()
	rc.on(l).gather.numSent = routing.NextSums(from)
	l.Send(frame.Sums{From: from, Sums: sums[from:rc.on(l).gather.numSent]})
}

func (rc *Reconciler) receivedSums(l *link.Link, f frame.Sums) {
	ls := rc.on(l)
	if !l.Supports(frame.FeatureGather) {
		l.Penalize(step.DropUnexpected)
		return
	}
	switch {
	case len(f.Sums) == 0 && (f.From == 0 || f.From != ls.gather.numSent):
		rc.env.Drop(step.DropUnexpected)
		return
	case len(f.Sums) == 0 && f.From < reconcile.MaxSums:
		rc.sendSums(l, f.From)
		return
	case len(f.Sums) == 0: // the neighbour could not solve the difference
		ls.gather.numSent = 0
		rc.escalate(l)
		return
	case f.From == 0 && rc.env.Now < ls.gather.solveAt:
		rc.Recheck(l) // solving is costly, so it is rate limited
		return
	case f.From == 0:
		ls.gather.solveAt = rc.env.Now.Add(l.Timing.Settle / 4)
		ls.gather.sums = nil
	case f.From != len(ls.gather.sums):
		rc.env.Drop(step.DropUnexpected)
		return
	}
	ls.sentRoot = [16]byte{} // the neighbour's root differs from the one sent
	ls.gather.sums = append(ls.gather.sums, f.Sums...)
	mine := rc.idx.Sums()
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
	if len(ls.gather.sums) == reconcile.MaxSums && l.IsDecoder() {
		rc.escalate(l)
		return
	}
	l.Send(frame.Sums{From: len(ls.gather.sums)})
}

// escalate starts a session for a difference that is too large for sums.
func (rc *Reconciler) escalate(l *link.Link) {
	rc.on(l).gather.sums = nil
	if l.IsDecoder() && !rc.inSession(l) {
		rc.startSession(l)
	}
}

// exchange takes the short IDs of the set difference. It sends the entries that only this node
// has and requests the others.
func (rc *Reconciler) exchange(l *link.Link, items []uint64) {
	var remote, local []uint64
	for _, short := range items {
		slot := rc.idx.Lookup(short)
		e := rc.idx.Entry(slot)
		if slot != 0 && (e.Is(index.FlagInSet) || e.State == index.Pending && !e.Is(index.FlagDirect)) && rc.idx.ShortInSet(e) == short {
			local = append(local, short)
		} else {
			remote = append(remote, short)
		}
	}
	if want := rc.resolve(l, remote, local); len(want) > 0 {
		l.Send(frame.Want{Shorts: want})
	}
	rc.backOff(l)
	rc.checkIn(l, 3*l.Timing.Settle) // by then both ends have sent their new roots
}
