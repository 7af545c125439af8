package mesh

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/cla"
)

const (
	maxAsked   = 65536           // open requests
	maxBackoff = time.Hour       // between reconciliations that change nothing
	wantDelay  = time.Second     // from freeing space to requesting refused bundles
	wantPeriod = 5 * time.Minute // between two such requests
	maxWanted  = 64              // refused bundles requested in one contact
)

// peerUp starts a contact. STATE must be its first frame.
func (m *Machine) peerUp(in PeerUp) {
	l := m.links.add(in.Link, in.Peer, in.Info)
	if l == nil {
		return
	}
	m.idx.linkUp(l)
	m.outbox.linkUp(l)
	m.files.linkUp(l)
	m.router.linkUp(l)
	m.reconciler.linkUp(l, in.Cursor, m.heads)
	m.tags.linkUp(l)
	m.transfer.linkUp(l)
}

// freeKiB returns the space left for neighbours' bundles.
func (x *index) freeKiB() uint64 {
	return uint64(max(0, min(x.env.limits.Bytes-x.bytes(), x.relayLimit()-(x.bytes()-x.ownBytes()))) >> 10)
}

// peerDown ends a contact.
func (m *Machine) peerDown(in PeerDown) {
	l := m.links.get(in.Link)
	if l == nil {
		return
	}
	m.links.remove(l)
	m.reconciler.linkDown(l)
	m.transfer.linkDown(l)
	m.files.linkDown(l)
	m.router.linkDown(l)
	m.outbox.linkDown(l)
	m.tags.linkDown(l)
	m.reconciler.saveCursor(l.peer)
	if l.remote.Max != 0 { // it had been ready
		m.env.event(LinkDown{Peer: l.peer.id, Class: l.info.Class})
	}
}

// reassignAll moves a link's open requests to other neighbours.
func (rc *reconciler) reassignAll(l *link) {
	if rc.on(l).requests == 0 {
		return
	}
	for _, short := range slices.Sorted(maps.Keys(rc.requests)) {
		if rc.requests[short].link == l.id {
			rc.reassign(short)
		}
	}
	rc.recheckAll()
}

// received checks that a frame is expected on its link, and handles it.
func (m *Machine) received(in Received) {
	l := m.links.get(in.Link)
	if l == nil || l.closed {
		m.env.free(in.Token)
		return
	}
	l.countReceived(typeOf(in.Frame), true)
	if f, ok := in.Frame.(stateFrame); ok != !l.ready {
		m.env.free(in.Token)
		l.penalize(DropUnexpected)
		return
	} else if ok {
		m.receivedState(l, f)
		return
	}
	if !l.sameGeneration() {
		if in.Frame = m.reconciler.translate(l, in.Frame); in.Frame == nil {
			return
		}
	}
	if !m.handle(l, in.Frame, in.Token) {
		m.env.free(in.Token)
		m.env.drop(DropUnknown)
	}
}

// handle processes a reconciliation frame, and reports whether it was one.
func (rc *reconciler) handle(l *link, f Frame) bool {
	switch f := f.(type) {
	case syncFrame:
		rc.receivedSync(l, f)
	case generationFrame:
		rc.receivedGeneration(l, f)
	case levelFrame:
		rc.receivedLevel(l, f)
	case sumsFrame:
		rc.receivedSums(l, f)
	case tagsFrame:
		rc.tags.handleTags(l, f)
		rc.outbox.forgetKept(l, rc.on(l).offers) // what was declined may be wanted now
		if f.All || len(f.Add) > 0 {
			rc.router.tagsAdded(l)
		}
	case scopesFrame:
		rc.receivedScopes(l, f)
	case differFrame:
		rc.receivedDiffer(l, f)
	case askFrame:
		rc.receivedAsk(l, f)
	case symbolsFrame:
		rc.receivedSymbols(l, f)
	case wantFrame:
		rc.receivedWant(l, f)
	case listFrame:
		rc.receivedList(l, f)
	case offerFrame:
		rc.receivedOffer(l, f)
	case pickFrame:
		rc.receivedPick(l, f)
	case goneFrame:
		rc.receivedGone(l, f)
	default:
		return false
	}
	return true
}

// malformed counts a frame that did not parse.
func (m *Machine) malformed(in Malformed) {
	if l := m.links.get(in.Link); l != nil && !l.closed {
		l.countReceived(in.Type, false)
		l.penalize(DropMalformed)
	}
}

// receivedState completes the handshake.
func (m *Machine) receivedState(l *link, f stateFrame) {
	if !l.open(f) || !m.reconciler.linkReady(l) {
		return
	}
	if m.tags.recall(l) {
		m.router.tagsAdded(l)
	}
	if !m.env.config.Opsec {
		m.tags.advertiseTo(l)
	}
	m.files.linkReady(l)
	m.router.linkReady(l)
	m.custody.retrySoon()
}

// beginContact chooses how to find the difference. Both ends use the same numbers, so they
// agree.
func (rc *reconciler) beginContact(l *link) {
	ls := rc.on(l)
	f := l.remote
	ls.rotation.compared = l.sameGeneration()
	met, arrivals := rc.sinceLast(l)
	switch {
	case !ls.rotation.compared && l.supports(featureGeneration): // it goes over soon
		rc.checkIn(l, min(3*l.timing.settle, apartMost))
	case !ls.rotation.compared:
		rc.offerAll(l)
	case f.Root == ls.sentRoot:
		rc.env.count.EqualContacts++
		rc.markInSync(l)
		rc.outbox.addScan(l, &walk{kind: walkCursor, since: ls.sentSeq}) // what came while the STATEs crossed
	case met && rc.usesCursor(l, arrivals):
		rc.env.count.CursorContacts++
		rc.outbox.addScan(l, &walk{kind: walkCursor, since: f.KnownSeq})
		rc.checkIn(l, 3*l.timing.settle) // both will have told their new root
	case l.isDecoder() && met && l.supports(featureGather):
		rc.sendSums(l, 0) // most of what came since, both have from others
	case l.isDecoder():
		rc.startSession(l)
	default:
		rc.checkIn(l, l.timing.stall) // the peer begins
	}
}

// sinceLast reports whether both ends have valid cursors, and how many entries they have
// gained since.
func (rc *reconciler) sinceLast(l *link) (met bool, arrivals uint64) {
	ls := rc.on(l)
	f, known := l.remote, ls.sentCursor
	if f.KnownEpoch != rc.env.config.Epoch || known.epoch != f.Epoch || f.KnownSeq > ls.sentSeq || known.seq > f.Seq {
		return false, 0
	}
	if f.KnownSeq == 0 || known.seq == 0 {
		return false, 0 // never compared
	}
	return true, ls.sentSeq - f.KnownSeq + f.Seq - known.seq
}

// isDecoder reports whether this node has the larger id. It then decodes in a reconciliation,
// and the neighbour streams.
func (l *link) isDecoder() bool { return l.peer.id.Compare(l.env.config.Self) < 0 }

// markInSync advances the neighbour's cursor after the roots were found equal.
func (rc *reconciler) markInSync(l *link) {
	l.peer.cursor.seq = max(l.peer.cursor.seq, l.remote.Seq)
	l.resetBackoff()
	l.endBackoffIn(l.timing.settle)
}

// advanceCursor advances the cursor of sprayed bundles once all requested ones have arrived.
func (rc *reconciler) advanceCursor(l *link) {
	ls := rc.on(l)
	if ls.requests == 0 && ls.sprayUpto > 0 {
		l.peer.cursor.spray = max(l.peer.cursor.spray, ls.sprayUpto)
		ls.sprayUpto = 0
	}
}

// sendRoot sends this node's root if the neighbour does not know it.
func (rc *reconciler) sendRoot(l *link) {
	ls := rc.on(l)
	ls.syncAt = never
	if !l.ready || !l.sameGeneration() || ls.sentRoot == rc.idx.currentRoot() {
		return
	}
	if l.supports(featureGather) {
		if !rc.quiet(l) {
			ls.syncAt = rc.env.now.Add(l.timing.settle) // what is on its way moves the sets again
			return
		}
		rc.sendLevel(l)
		return
	}
	ls.sentRoot = rc.idx.currentRoot()
	l.send(syncFrame{Seq: rc.idx.settledSeq(), Root: ls.sentRoot, FreeKiB: rc.idx.freeKiB()})
	rc.compareRoots(l)
}

func (rc *reconciler) receivedSync(l *link, f syncFrame) {
	l.remote.Seq, l.remote.Root, l.remote.FreeKiB = f.Seq, f.Root, f.FreeKiB
	if l.supports(featureGather) {
		rc.receivedLevel(l, levelFrame{Seq: f.Seq, Root: levelRoot(f.Root)})
		return
	}
	rc.compareRoots(l)
}

func (rc *reconciler) compareRoots(l *link) {
	if rc.rootsEqual(l) {
		rc.markInSync(l)
		return
	}
	rc.recheck(l)
}

// checkIn schedules a comparison after d, but not before the back-off ends.
func (rc *reconciler) checkIn(l *link, d time.Duration) {
	if l.closed {
		return
	}
	rc.on(l).checkAt = min(rc.on(l).checkAt, max(rc.env.now.Add(d), l.backoffEnd()).Add(rc.turnDelay(l)))
}

// compare starts a reconciliation if the sets still differ and nothing in transit would change
// that.
func (rc *reconciler) compare(l *link) {
	if !l.ready {
		return
	}
	if !l.sameGeneration() {
		rc.offerAll(l)
		return
	}
	rc.outbox.offerSkipped(l)
	rc.reassignLate()
	switch {
	case rc.rootsEqual(l):
		rc.markInSync(l)
	case rc.inSession(l):
	case !rc.quiet(l):
		rc.recheck(l)
	case l.supports(featureGather):
		rc.sendLevel(l)
	case l.isDecoder():
		rc.startSession(l)
	default:
		rc.sendRoot(l)
	}
}

// requestRefused requests refused bundles in the given order, as far as there is space now.
func (rc *reconciler) requestRefused(list []*entry) {
	for l := range rc.links.ready() {
		room := int64(rc.idx.freeKiB()) << 10
		var f wantFrame
		for _, e := range list {
			short := rc.idx.short(e.id)
			if rc.on(l).wanted >= maxWanted || room < int64(e.size)+RecordCost {
				break
			}
			if rc.links.avoided(l.peer, short) || !rc.claim(l, short) {
				continue
			}
			room -= int64(e.size) + RecordCost
			rc.on(l).wanted++
			f.Shorts = append(f.Shorts, short)
		}
		if len(f.Shorts) > 0 {
			l.send(f)
		}
	}
}

// patience returns how long a neighbour may take to deliver before another one is asked.
func patience(c cla.Class) time.Duration {
	if c == cla.Radio {
		return 30 * time.Minute
	}
	return 2 * time.Minute
}

// handle passes a frame to its component, and reports whether any knows its type.
func (m *Machine) handle(l *link, f Frame, t Token) bool {
	switch f := f.(type) { // these frames concern more than one component
	case bundleFrame:
		m.reconciler.arrived(f.ID)
	case beginFrame:
		m.reconciler.arrived(f.ID)
	case purgeFrame:
		m.reconciler.arrived(f.ID)
	case ackFrame:
		if m.transfer.receivedAck(l, f) {
			m.reconciler.recheck(l)
		}
		return true
	}
	return m.transfer.handle(l, f, t) || m.reconciler.handle(l, f) || m.router.handle(l, f) || m.files.handle(l, f, t, m.router)
}

// notSent handles a frame that the driver could not fill: its payload was deleted after the
// decision to send it, or the store has lost it.
func (m *Machine) notSent(in Unsent) {
	l := m.links.get(in.Link)
	if l == nil || len(in.Head) == 0 {
		return
	}
	num := leadingNum(in.Head)
	leaves := in.Head[0] == typeLeaf || in.Head[0] == typeProof
	l.uncount(loadOf{leaves, num})
	if leaves {
		m.files.abortUpload(l, num)
	} else if m.transfer.unsent(l, num, in.Gone) {
		m.reconciler.recheck(l)
	}
}
