package mesh

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/cla"
)

const (
	maxAsked   = 65536           // ids asked for and not answered
	maxBackoff = time.Hour       // between comparisons that change nothing
	wantDelay  = time.Second     // from space given back to asking for what was refused
	wantPeriod = 5 * time.Minute // between two askings
	maxWanted  = 64              // refused ids asked for in one contact (decisions 16)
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
	m.recon.linkUp(l, in.Cursor, m.heads)
	m.tags.linkUp(l)
	m.transfer.linkUp(l)
}

func (x *index) freeKiB() uint64 {
	return uint64(max(0, min(x.env.lim.Bytes-x.bytes(), x.relayLimit()-(x.bytes()-x.ownBytes()))) >> 10)
}

// peerDown ends a contact.
func (m *Machine) peerDown(in PeerDown) {
	l := m.links.get(in.Link)
	if l == nil {
		return
	}
	m.links.remove(l)
	m.recon.linkDown(l)
	m.transfer.linkDown(l)
	m.files.blobDown(l)
	m.router.linkDown(l)
	m.outbox.linkDown(l)
	m.tags.linkDown(l)
	m.recon.saveCursor(l.peer)
	if l.remote.Max != 0 { // it had been ready
		m.env.event(LinkDown{Peer: l.peer.id, Class: l.info.Class})
	}
}

// unask lets other neighbours be asked for what this one did not deliver.
func (rc *reconciler) unask(l *link) {
	if rc.on(l).asked == 0 {
		return
	}
	for _, short := range slices.Sorted(maps.Keys(rc.asked)) {
		if rc.asked[short].link == l.id {
			rc.askNext(short)
		}
	}
	rc.recheckAll()
}

// received takes one frame.
func (m *Machine) received(in Received) {
	l := m.links.get(in.Link)
	if l == nil || l.closed {
		m.env.free(in.Token)
		return
	}
	l.countReceived(typeOf(in.Frame), true)
	if f, ok := in.Frame.(stateFrame); ok != !l.ready {
		m.env.free(in.Token)
		l.blame(DropUnexpected)
		return
	} else if ok {
		m.receivedState(l, f)
		return
	}
	if !l.agrees() {
		if in.Frame = m.recon.fromBefore(l, in.Frame); in.Frame == nil {
			return
		}
	}
	if !m.handle(l, in.Frame, in.Token) {
		m.env.free(in.Token)
		m.env.drop(DropUnknown)
	}
}

func (rc *reconciler) receivedSets(l *link, f Frame) bool {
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
		rc.tags.receivedTags(l, f)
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
		l.blame(DropMalformed)
	}
}

// receivedState completes the handshake.
func (m *Machine) receivedState(l *link, f stateFrame) {
	if !l.open(f) || !m.recon.linkReady(l) {
		return
	}
	if m.tags.recall(l) {
		m.router.tagsAdded(l)
	}
	if !m.env.cfg.Opsec {
		m.tags.tellTags(l)
	}
	m.files.blobUp(l)
	m.router.linkReady(l)
	m.custody.freed()
}

// beginContact chooses how the difference is found. Both sides choose from
// the same numbers, so they choose alike.
func (rc *reconciler) beginContact(l *link) {
	ls := rc.on(l)
	f := l.remote
	ls.turn.compared = l.agrees()
	met, arrivals := rc.sinceLast(l)
	switch {
	case !ls.turn.compared && l.supports(featureGeneration): // it goes over soon
		rc.checkIn(l, min(3*l.pace.settle, apartMost))
	case !ls.turn.compared:
		rc.tellAll(l)
	case f.Root == ls.told:
		rc.env.count.EqualContacts++
		rc.inSync(l)
		rc.outbox.addWalk(l, &walk{kind: walkCursor, since: ls.sentSeq}) // what came while the STATEs crossed
	case met && rc.lists(l, arrivals):
		rc.env.count.CursorContacts++
		rc.outbox.addWalk(l, &walk{kind: walkCursor, since: f.KnownSeq})
		rc.checkIn(l, 3*l.pace.settle) // both will have told their new root
	case l.decodes() && met && l.supports(featureGather):
		rc.sendSums(l, 0) // most of what came since, both have from others
	case l.decodes():
		rc.startSession(l)
	default:
		rc.checkIn(l, l.pace.stall) // the peer begins
	}
}

// sinceLast reports whether both sides know of each other how far they were,
// and how much has come to either since.
func (rc *reconciler) sinceLast(l *link) (met bool, arrivals uint64) {
	ls := rc.on(l)
	f, known := l.remote, ls.sentCursor
	if f.KnownEpoch != rc.env.cfg.Epoch || known.epoch != f.Epoch || f.KnownSeq > ls.sentSeq || known.seq > f.Seq {
		return false, 0
	}
	if f.KnownSeq == 0 || known.seq == 0 {
		return false, 0 // never compared
	}
	return true, ls.sentSeq - f.KnownSeq + f.Seq - known.seq
}

// decodes reports whether this side decodes and the peer streams: the node
// with the smaller id streams.
func (l *link) decodes() bool { return l.peer.id.Compare(l.env.cfg.Self) < 0 }

// inSync notes that the peer's set equals ours as of what it last told.
func (rc *reconciler) inSync(l *link) {
	l.peer.known.seq = max(l.peer.known.seq, l.remote.Seq)
	l.resetBackoff()
	l.endBackoffIn(l.pace.settle)
}

// noteQuiet advances the cursor of sprayed bundles when all came.
func (rc *reconciler) noteQuiet(l *link) {
	ls := rc.on(l)
	if ls.asked == 0 && ls.sprayUpto > 0 {
		l.peer.known.spray = max(l.peer.known.spray, ls.sprayUpto)
		ls.sprayUpto = 0
	}
}

// tellRoot sends a SYNC.
func (rc *reconciler) tellRoot(l *link) {
	ls := rc.on(l)
	ls.syncAt = never
	if !l.ready || !l.agrees() || ls.told == rc.idx.currentRoot() {
		return
	}
	if l.supports(featureGather) {
		if !rc.quiet(l) {
			ls.syncAt = rc.env.now.Add(l.pace.settle) // what is on its way moves the sets again
			return
		}
		rc.tellLevel(l)
		return
	}
	ls.told = rc.idx.currentRoot()
	l.send(syncFrame{Seq: rc.idx.settledSeq(), Root: ls.told, FreeKiB: rc.idx.freeKiB()})
	rc.judgeRoots(l)
}

func (rc *reconciler) receivedSync(l *link, f syncFrame) {
	l.remote.Seq, l.remote.Root, l.remote.FreeKiB = f.Seq, f.Root, f.FreeKiB
	if l.supports(featureGather) {
		rc.receivedLevel(l, levelFrame{Seq: f.Seq, Root: levelRoot(f.Root)})
		return
	}
	rc.judgeRoots(l)
}

func (rc *reconciler) judgeRoots(l *link) {
	if rc.level(l) {
		rc.inSync(l)
		return
	}
	rc.recheck(l)
}

// checkIn looks for a difference after a while, not before the back-off ends.
func (rc *reconciler) checkIn(l *link, d time.Duration) {
	if l.closed {
		return
	}
	rc.on(l).checkAt = min(rc.on(l).checkAt, max(rc.env.now.Add(d), l.backoffEnd()).Add(rc.yields(l)))
}

// compare starts a reconciliation if the sets still differ and nothing is on
// its way that would change that.
func (rc *reconciler) compare(l *link) {
	if !l.ready {
		return
	}
	if !l.agrees() {
		rc.tellAll(l)
		return
	}
	rc.outbox.offerSkipped(l)
	rc.unaskLate()
	switch {
	case rc.level(l):
		rc.inSync(l)
	case rc.inSession(l):
	case !rc.quiet(l):
		rc.recheck(l)
	case l.supports(featureGather):
		rc.tellLevel(l)
	case l.decodes():
		rc.startSession(l)
	default:
		rc.tellRoot(l)
	}
}

// askWanted asks for what was refused for want of space, highest precedence
// first.
func (rc *reconciler) askWanted(list []*entry) {
	for l := range rc.links.ready() {
		room := int64(rc.idx.freeKiB()) << 10
		var f wantFrame
		for _, e := range list {
			short := rc.idx.short(e.id)
			if rc.on(l).wanted >= maxWanted || room < int64(e.size)+RecordCost {
				break
			}
			if rc.links.avoided(l.peer, short) || !rc.ask(l, short) {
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

// patience bounds how long an answer may be on its way before somebody else is
// asked.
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
		m.recon.answered(f.ID)
	case beginFrame:
		m.recon.answered(f.ID)
	case purgeFrame:
		m.recon.answered(f.ID)
	case ackFrame:
		if m.transfer.receivedAck(l, f) {
			m.recon.recheck(l)
		}
		return true
	}
	return m.transfer.handle(l, f, t) || m.recon.receivedSets(l, f) || m.router.handle(l, f) || m.files.receivedBlobs(l, f, t, m.router)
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
		m.files.leafUnsent(l, num)
	} else if m.transfer.unsent(l, num, in.Gone) {
		m.recon.recheck(l)
	}
}
