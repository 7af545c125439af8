package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
)

const (
	maxAsked   = 65536           // ids asked for and not answered
	maxBackoff = time.Hour       // between comparisons that change nothing
	wantDelay  = time.Second     // from space given back to asking for what was refused
	wantPeriod = 5 * time.Minute // between two askings
	maxWanted  = 64              // refused ids asked for in one contact (decisions 16)
)

func (m *Machine) peerUp(in PeerUp) {
	slot := slices.Index(m.slots[:], nil)
	p := m.peerOf(in.Peer)
	if slot < 0 || p == nil || m.links[in.Link] != nil {
		m.emit(Hangup{in.Link, "too many links"})
		return
	}
	if p.known == (cursor{}) {
		p.known = parseCursor(in.Cursor)
		p.saved = p.known
	}
	l := m.newLink(in, p, slot)
	m.links[in.Link], m.slots[slot] = l, l
	if p.links++; p.links == 1 {
		p.together.Turn(m.now.secs(), true)
	}
	for _, e := range m.idx.all() {
		e.has &^= l.bit // the slot was somebody else's
	}
	l.told, l.sentCursor, l.sentSeq = m.currentRoot(), p.known, m.settledSeq()
	m.send(l, stateFrame{
		Min: protocolMin, Max: protocolMax, Heads: m.heads, Generation: m.cfg.Generation, Features: m.features(), Mark: m.terms.mark,
		Epoch: m.cfg.Epoch, Seq: l.sentSeq, KnownEpoch: p.known.epoch, KnownSeq: p.known.seq, KnownSpray: p.known.spray,
		Root: l.told, FreeKiB: m.freeKiB(), AckEvery: l.pace.ackEvery, KnownTags: tagsDigest(m.cfg.Salt, p.tags, p.allTags, p.archive),
	})
	l.gather.toldFull = m.freeKiB() == 0
	l.greetTags(m)
	m.tellPartials(l)
}

func (m *Machine) freeKiB() uint64 {
	return uint64(max(0, min(m.lim.Bytes-m.space.total, m.relayLimit()-(m.space.total-m.space.own))) >> 10)
}

func (m *Machine) peerDown(in PeerDown) {
	l := m.links[in.Link]
	if l == nil {
		return
	}
	wasReady := l.remote.Max != 0
	l.closed, l.ready = true, false
	delete(m.links, in.Link)
	m.slots[l.slot] = nil
	if l.peer.links--; l.peer.links == 0 {
		l.peer.together.Turn(m.now.secs(), false)
	}
	if l.recalls(m) {
		l.peer.toldTags = l.tagsVersion
	}
	m.idlePartials(l.id)
	m.unask(l)
	m.dropSession(l)
	m.cutTransfers(l)
	m.blobDown(l)
	m.queries.linkDown(l.id)
	m.directDown(l.peer)
	m.saveCursor(l.peer)
	if wasReady {
		m.event(LinkDown{Peer: l.peer.id, Class: l.info.Class})
	}
}

// unask lets other neighbours be asked for what this one did not deliver.
func (m *Machine) unask(l *link) {
	if l.asked == 0 {
		return
	}
	for _, short := range sortedKeys(m.asked) {
		if m.asked[short].link == l.id {
			m.askNext(short)
		}
	}
	for _, other := range m.slots {
		if other != nil && other.ready {
			m.checkIn(other, other.pace.settle)
		}
	}
}

// cutTransfers gives back replicas that cannot have arrived: those whose last
// byte was not sent.
func (m *Machine) cutTransfers(l *link) {
	for _, list := range l.reserved {
		for _, o := range list {
			m.refund(o)
		}
	}
	nums := make([]uint64, 0, len(l.unacked))
	for num := range l.unacked {
		nums = append(nums, num)
	}
	slices.Sort(nums)
	for _, num := range nums {
		if o := l.unacked[num]; o.next < o.size {
			m.refund(o)
		}
	}
}

// received takes one frame.
func (m *Machine) received(in Received) {
	l := m.links[in.Link]
	if l == nil || l.closed {
		m.free(in.Token)
		return
	}
	if in.Frame.kind() >= countedFrames {
		l.got++
		l.heard, l.dirty = m.now, true
	}
	if f, ok := in.Frame.(stateFrame); ok != !l.ready {
		m.free(in.Token)
		m.blame(l, DropUnexpected)
		return
	} else if ok {
		m.receivedState(l, f)
		return
	}
	if !m.agrees(l) {
		if in.Frame = m.fromBefore(l, in.Frame); in.Frame == nil {
			return
		}
	}
	if !m.receivedBundles(l, in) && !m.receivedSets(l, in.Frame) && !m.receivedBlobs(l, in) {
		m.free(in.Token)
		m.drop(DropUnknown)
	}
}

func (m *Machine) receivedBundles(l *link, in Received) bool {
	switch f := in.Frame.(type) {
	case bundleFrame:
		l.gather.answer = l.gather.answer || f.Header.Precedence == bundle.Flash
		if f.Header.Precedence == bundle.Flash {
			l.alert = m.now.Add(alertFor)
		}
		m.receivedBundle(l, f, in.Token)
	case beginFrame:
		m.receivedBegin(l, f, in.Token)
	case dataFrame:
		m.receivedData(l, f, in.Token)
	case abortFrame:
		m.receivedAbort(l, f)
	case purgeFrame:
		m.receivedPurge(l, f)
	case ackFrame:
		m.receivedAck(l, f)
	case partialFrame:
		m.receivedPartial(l, f)
	default:
		return false
	}
	return true
}

func (m *Machine) receivedSets(l *link, frame Frame) bool {
	switch f := frame.(type) {
	case syncFrame:
		m.receivedSync(l, f)
	case generationFrame:
		m.receivedGeneration(l, f)
	case levelFrame:
		m.receivedLevel(l, f)
	case sumsFrame:
		m.receivedSums(l, f)
	case tagsFrame:
		m.receivedTags(l, f)
	case scopesFrame:
		m.receivedScopes(l, f)
	case differFrame:
		m.receivedDiffer(l, f)
	case askFrame:
		m.receivedAsk(l, f)
	case symbolsFrame:
		m.receivedSymbols(l, f)
	case wantFrame:
		m.receivedWant(l, f)
	case listFrame:
		m.receivedList(l, f)
	case offerFrame:
		m.receivedOffer(l, f)
	case pickFrame:
		m.receivedPick(l, f)
	case goneFrame:
		m.receivedGone(l, f)
	case queryFrame:
		m.receivedQuery(l, f)
	case pathFrame:
		m.receivedPath(l, f)
	case leadsFrame:
		m.receivedLeads(l, f)
	case carryFrame:
		m.receivedCarry(l, f)
	default:
		return false
	}
	return true
}

// malformed counts a frame that did not parse. It used up window all the same.
func (m *Machine) malformed(in Malformed) {
	l := m.links[in.Link]
	if l == nil || l.closed {
		return
	}
	if in.Type >= countedFrames {
		l.got++
		l.dirty = true
	}
	m.blame(l, DropMalformed)
}

// receivedState begins the contact proper.
func (m *Machine) receivedState(l *link, f stateFrame) {
	if f.Min > protocolMax || f.Max < protocolMin || f.Max == 0 {
		m.hangup(l, "no common protocol version")
		return
	}
	if p := l.peer; p.known.epoch != f.Epoch {
		p.known, p.shun = cursor{epoch: f.Epoch}, nil // its store is a new one
	}
	f.Heads = slices.Clone(f.Heads)
	l.remote, l.ready, l.dirty, l.progress = f, true, true, m.now
	m.event(LinkUp{Peer: l.peer.id, Class: l.info.Class})
	if len(f.Heads) > 0 {
		m.event(PeerHeads{Peer: l.peer.id, Heads: f.Heads})
	}
	if !m.receivedTerms(l) {
		return
	}
	m.beginContact(l)
	m.walkSpray(l)
	l.recallTags(m)
	m.blobUp(l)
	m.directUp(l.peer)
	m.queries.soon(m)
	m.wantNext = min(m.wantNext, m.now.Add(wantDelay))
}

// beginContact chooses how the difference is found. Both sides choose from
// the same numbers, so they choose alike.
func (m *Machine) beginContact(l *link) {
	f := l.remote
	l.turn.compared = m.agrees(l)
	met, arrivals := m.sinceLast(l)
	switch {
	case !l.turn.compared && m.turns(l): // it goes over soon
		m.checkIn(l, min(3*l.pace.settle, apartMost))
	case !l.turn.compared:
		m.tellAll(l)
	case f.Root == l.told:
		m.count.EqualContacts++
		m.inSync(l)
		l.addWalk(&walk{kind: walkCursor, since: l.sentSeq}) // what came while the STATEs crossed
	case met && m.lists(l, arrivals):
		m.count.CursorContacts++
		l.addWalk(&walk{kind: walkCursor, since: f.KnownSeq})
		m.checkIn(l, 3*l.pace.settle) // both will have told their new root
	case m.decodes(l) && met && m.gathers(l):
		m.sendSums(l, 0) // most of what came since, both have from others
	case m.decodes(l):
		m.startSession(l)
	default:
		m.checkIn(l, l.pace.stall) // the peer begins
	}
}

// sinceLast reports whether both sides know of each other how far they were,
// and how much has come to either since.
func (m *Machine) sinceLast(l *link) (met bool, arrivals uint64) {
	f, known := l.remote, l.sentCursor
	if f.KnownEpoch != m.cfg.Epoch || known.epoch != f.Epoch || f.KnownSeq > l.sentSeq || known.seq > f.Seq {
		return false, 0
	}
	if f.KnownSeq == 0 || known.seq == 0 {
		return false, 0 // never compared
	}
	return true, l.sentSeq - f.KnownSeq + f.Seq - known.seq
}

// decodes reports whether this side decodes and the peer streams: the node
// with the smaller id streams.
func (m *Machine) decodes(l *link) bool { return l.peer.id.Compare(m.cfg.Self) < 0 }

// inSync notes that the peer's set equals ours as of what it last told.
func (m *Machine) inSync(l *link) {
	l.peer.known.seq = max(l.peer.known.seq, l.remote.Seq)
	l.backoff, l.notBefore = l.pace.settle, min(l.notBefore, m.now.Add(l.pace.settle))
}

// quiet reports whether nothing is on its way in either direction, as far as
// this side can know. A neighbour that owes something and sends nothing may have
// dropped it.
func (l *link) quiet(now Time) bool {
	if l.asked > 0 && now < l.heard.Add(4*l.pace.settle) || len(l.unacked) > 0 || len(l.ctl) > 0 || len(l.walks) > 0 || len(l.live) > 0 || len(l.gather.offers) > 0 || len(l.offers) > 0 {
		return false
	}
	for level := range l.queue {
		if len(l.queue[level]) > 0 || l.backlog[level] != nil || len(l.reserved[level]) > 0 {
			return false
		}
	}
	return l.pledged == 0
}

// noteQuiet advances the cursor of sprayed bundles when all came.
func (m *Machine) noteQuiet(l *link) {
	if l.asked == 0 && l.sprayUpto > 0 {
		l.peer.known.spray = max(l.peer.known.spray, l.sprayUpto)
		l.sprayUpto = 0
	}
}

// tellRoot sends a SYNC.
func (m *Machine) tellRoot(l *link) {
	l.syncAt = never
	if !l.ready || !m.agrees(l) || l.told == m.currentRoot() {
		return
	}
	if m.gathers(l) {
		if !l.quiet(m.now) {
			l.syncAt = m.now.Add(l.pace.settle) // what is on its way moves the sets again
			return
		}
		m.tellLevel(l)
		return
	}
	l.told = m.currentRoot()
	m.send(l, syncFrame{Seq: m.settledSeq(), Root: l.told, FreeKiB: m.freeKiB()})
	m.judgeRoots(l)
}

func (m *Machine) receivedSync(l *link, f syncFrame) {
	l.remote.Seq, l.remote.Root, l.remote.FreeKiB = f.Seq, f.Root, f.FreeKiB
	if m.gathers(l) {
		m.receivedLevel(l, levelFrame{Seq: f.Seq, Root: levelRoot(f.Root)})
		return
	}
	m.judgeRoots(l)
}

func (m *Machine) judgeRoots(l *link) {
	if m.level(l) {
		m.inSync(l)
		return
	}
	m.checkIn(l, l.pace.settle)
}

// checkIn looks for a difference after a while, not before the back-off ends.
func (m *Machine) checkIn(l *link, d time.Duration) {
	if l.closed {
		return
	}
	l.checkAt = min(l.checkAt, max(m.now.Add(d), l.notBefore).Add(m.yields(l)))
}

// compare starts a reconciliation if the sets still differ and nothing is on
// its way that would change that.
func (m *Machine) compare(l *link) {
	if !l.ready {
		return
	}
	if !m.agrees(l) {
		m.tellAll(l)
		return
	}
	if l.respray {
		l.respray = false
		l.addWalk(&walk{kind: walkSpray})
		l.dirty = true
	}
	m.unaskLate()
	switch {
	case m.level(l):
		m.inSync(l)
	case l.inSession():
	case !l.quiet(m.now):
		m.checkIn(l, l.pace.settle)
	case m.gathers(l):
		m.tellLevel(l)
	case m.decodes(l):
		m.startSession(l)
	default:
		m.tellRoot(l)
	}
}

// askWanted asks for what was refused for want of space, highest precedence
// first.
func (m *Machine) askWanted() {
	m.wantNext = never
	var list []*entry
	for _, e := range m.idx.all() {
		if e.wanted() && e.left(m.now) > 0 {
			list = append(list, e)
		}
	}
	if len(list) == 0 {
		return
	}
	m.wantNext = m.now.Add(wantPeriod)
	slices.SortStableFunc(list, func(a, b *entry) int { return int(b.served()) - int(a.served()) })
	for _, l := range m.slots {
		if l == nil || !l.ready {
			continue
		}
		room := int64(m.freeKiB()) << 10
		var f wantFrame
		for _, e := range list {
			short := m.idx.short(e.id)
			if l.wanted >= maxWanted || room < int64(e.size)+RecordCost {
				break
			}
			if m.avoided(l.peer, short) || !m.ask(l, short) {
				continue
			}
			room -= int64(e.size) + RecordCost
			l.wanted++
			f.Shorts = append(f.Shorts, short)
		}
		if len(f.Shorts) > 0 {
			m.send(l, f)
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
