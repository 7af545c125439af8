package reconciler

import (
	"time"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
)

// beginContact chooses how to find the difference. Both ends use the same numbers, so they agree.
func (rc *Reconciler) beginContact(l *link.Link) {
	ls := rc.on(l)
	f := l.Remote
	ls.rotation.compared = l.SameGeneration()
	met, arrivals := rc.sinceLast(l)
	byCursor := met && rc.usesCursor(l, arrivals)
	if ls.rotation.compared && f.Root != ls.sentRoot && !byCursor {
		rc.offerUrgent(l)
	}
	switch {
	case !ls.rotation.compared && l.Supports(frame.FeatureGeneration): // the neighbour will switch soon
		rc.checkIn(l, min(3*l.Timing.Settle, switchWait))
	case !ls.rotation.compared:
		rc.offerAll(l)
	case f.Root == ls.sentRoot:
		rc.env.Count.EqualContacts++
		rc.markInSync(l)
		rc.outbox.AddScan(l, &outbox.Scan{Kind: outbox.ScanCursor, Since: ls.sentSeq}) // what came while the STATEs crossed
	case byCursor:
		rc.env.Count.CursorContacts++
		rc.outbox.AddScan(l, &outbox.Scan{Kind: outbox.ScanCursor, Since: f.KnownSeq})
		rc.checkIn(l, 3*l.Timing.Settle) // both will have told their new root
	case l.IsDecoder() && met && l.Supports(frame.FeatureGather):
		rc.sendSums(l, 0) // most new bundles have reached both by other paths
	case l.IsDecoder():
		rc.startSession(l)
	default:
		rc.checkIn(l, l.Timing.Stall) // the peer begins
	}
}

// sinceLast reports whether both ends have valid cursors, and how many entries they have
// gained since.
func (rc *Reconciler) sinceLast(l *link.Link) (met bool, arrivals uint64) {
	ls := rc.on(l)
	f, known := l.Remote, ls.sentCursor
	if f.KnownEpoch != rc.env.Config.Epoch || known.Epoch != f.Epoch || f.KnownSeq > ls.sentSeq || known.Seq > f.Seq {
		return false, 0
	}
	if f.KnownSeq == 0 || known.Seq == 0 {
		return false, 0 // never compared
	}
	return true, ls.sentSeq - f.KnownSeq + f.Seq - known.Seq
}

// markInSync advances the neighbour's cursor after the roots were found equal.
func (rc *Reconciler) markInSync(l *link.Link) {
	l.Peer.Cursor.Seq = max(l.Peer.Cursor.Seq, l.Remote.Seq)
	l.ResetBackoff()
	l.EndBackoffIn(l.Timing.Settle)
}

// quiet reports whether nothing is in transit in either direction, as far as this end knows.
// Open requests stop counting when the neighbour falls silent, since it may have dropped them.
func (rc *Reconciler) quiet(l *link.Link) bool {
	ls := rc.on(l)
	if ls.requests > 0 && rc.env.Now < l.LastHeard().Add(4*l.Timing.Settle) {
		return false
	}
	return len(ls.symbols) == 0 && len(ls.offers) == 0 && rc.outbox.Empty(l) && rc.transfer.Idle(l)
}

// ScheduleRoots plans to send this node's root to all neighbours if the sets have changed.
func (rc *Reconciler) ScheduleRoots() {
	if !rc.idx.RootChanged() {
		return
	}
	for l := range rc.links.Ready() {
		if rc.on(l).syncAt == step.Never && rc.idx.CurrentRoot() != rc.on(l).sentRoot {
			rc.on(l).syncAt = max(rc.env.Now.Add(l.Timing.Settle), rc.on(l).gather.nextRootAt).Add(rc.turnDelay(l))
		}
	}
}

// Recheck schedules a comparison with one neighbour.
func (rc *Reconciler) Recheck(l *link.Link) { rc.checkIn(l, l.Timing.Settle) }

// RecheckAll schedules a comparison with every neighbour.
func (rc *Reconciler) RecheckAll() {
	for l := range rc.links.Ready() {
		rc.Recheck(l)
	}
}

// AdvanceCursor advances the cursor of sprayed bundles once all requested ones have arrived.
func (rc *Reconciler) AdvanceCursor(l *link.Link) {
	ls := rc.on(l)
	if ls.requests == 0 && ls.sprayUpto > 0 {
		l.Peer.Cursor.Spray = max(l.Peer.Cursor.Spray, ls.sprayUpto)
		ls.sprayUpto = 0
	}
}

// sendRoot sends this node's root if the neighbour does not know it.
func (rc *Reconciler) sendRoot(l *link.Link) {
	ls := rc.on(l)
	ls.syncAt = step.Never
	if !l.Ready || !l.SameGeneration() || ls.sentRoot == rc.idx.CurrentRoot() {
		return
	}
	if l.Supports(frame.FeatureGather) {
		if !rc.quiet(l) {
			ls.syncAt = rc.env.Now.Add(l.Timing.Settle) // what is on its way moves the sets again
			return
		}
		rc.sendLevel(l)
		return
	}
	ls.sentRoot = rc.idx.CurrentRoot()
	l.Send(frame.Sync{Seq: rc.idx.SettledSeq(), Root: ls.sentRoot, FreeKiB: rc.idx.FreeKiB()})
	rc.compareRoots(l)
}

func (rc *Reconciler) receivedSync(l *link.Link, f frame.Sync) {
	l.Remote.Seq = f.Seq
	l.Remote.Root = f.Root
	l.Remote.FreeKiB = f.FreeKiB
	if l.Supports(frame.FeatureGather) {
		rc.receivedLevel(l, frame.Level{Seq: f.Seq, Root: levelRoot(f.Root)})
		return
	}
	rc.compareRoots(l)
}

func (rc *Reconciler) compareRoots(l *link.Link) {
	if rc.rootsEqual(l) {
		rc.markInSync(l)
		return
	}
	rc.Recheck(l)
}

// checkIn schedules a comparison after d, but not before the back-off ends.
func (rc *Reconciler) checkIn(l *link.Link, d time.Duration) {
	if l.Closed {
		return
	}
	rc.on(l).checkAt = min(rc.on(l).checkAt, max(rc.env.Now.Add(d), l.BackoffEnd()).Add(rc.turnDelay(l)))
}

// compare starts a reconciliation if the sets still differ and nothing in transit would change that.
func (rc *Reconciler) compare(l *link.Link) {
	if !l.Ready {
		return
	}
	if !l.SameGeneration() {
		rc.offerAll(l)
		return
	}
	rc.outbox.OfferSkipped(l)
	rc.reassignLate()
	switch {
	case rc.rootsEqual(l):
		rc.markInSync(l)
	case rc.inSession(l):
	case !rc.quiet(l):
		rc.Recheck(l)
	case l.Supports(frame.FeatureGather):
		rc.sendLevel(l)
	case l.IsDecoder():
		rc.startSession(l)
	default:
		rc.sendRoot(l)
	}
}

// rootsEqual reports whether the neighbour's last root equals ours.
func (rc *Reconciler) rootsEqual(l *link.Link) bool {
	return levelRoot(l.Remote.Root) == levelRoot(rc.idx.CurrentRoot())
}

// InSync reports whether the neighbour's sets equal ours, as far as known.
func (rc *Reconciler) InSync(l *link.Link) bool {
	return rc.rootsEqual(l) || l.Supports(frame.FeatureGather) && rc.on(l).sentRoot == rc.idx.CurrentRoot()
}
