package mesh

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/routing"
)

// push queues a bundle or tombstone. A full queue drops it, and the next reconciliation finds
// it again.
func (ob *outbox) push(l *link, slot uint32) {
	ls := ob.on(l)
	e := ob.idx.entry(slot)
	level := routing.LevelOf(e.served(), e.is(flagUrgent))
	if len(ls.queue[level]) >= maxQueued {
		ls.respray = ls.respray || ob.idx.scope(e) == routing.Spray
		return
	}
	reads := l.peer.serves(ob.tags.hash(e.tag))
	left := time.Duration(e.left(ob.env.now)) * time.Second
	size := int(e.size)
	if e.state != purged && ob.idx.flagged(slot, bundle.FlagReceipt) {
		reads, size = false, 2*routing.FloodMax // behind every text
	}
	ls.queue[level].push(ranked{routing.Rank(reads, e.state == purged, size, left, e.seq), ob.idx.ref(slot)})
	l.dirty = true
}

// fillWindow sends while the window is open: FLASH first, then reconciliation, other bundles
// by precedence, and files last.
func (m *Machine) fillWindow(l *link) {
	before := l.framesSent()
	for l.hasFlashRoom() {
		if m.transfer.send(l, routing.LevelFlash) {
			l.noteFlash()
			continue
		}
		if !l.hasRoom() || !m.sendNext(l) {
			break
		}
	}
	if l.framesSent() != before {
		l.piggybackAcks()
	}
	m.reconciler.advanceCursor(l)
}

func (m *Machine) sendNext(l *link) bool {
	if m.reconciler.send(l) {
		return true
	}
	for level := routing.LevelUrgent; level < routing.Levels; level++ {
		if m.transfer.send(l, level) {
			return true
		}
	}
	return m.files.sendLeaf(l)
}

// send sends one SYMBOLS or OFFER, and reports whether there was any.
func (rc *reconciler) send(l *link) bool {
	ls := rc.on(l)
	if len(ls.symbols) > 0 {
		l.sendCounted(appendFrame(nil, ls.symbols[0]), nil, 0, loadOf{})
		ls.symbols = ls.symbols[1:]
		return true
	}
	return rc.sendOffer(l)
}

// send sends one frame of a priority level, and reports whether there was any. A partly sent
// bundle goes first.
func (tr *transfers) send(l *link, level routing.Level) bool {
	ls := tr.on(l)
	if o := ls.active[level]; o != nil {
		return tr.sendMore(l, o)
	}
	if len(ls.unacked) >= maxUnacked {
		return false
	}
	if tr.sendReserved(l, level) {
		return true
	}
	for tr.outbox.refill(l, level) && ls.reserving < maxReserving {
		at := tr.outbox.pop(l, level)
		e := tr.idx.at(at)
		if e == nil || e.has&l.bit != 0 || e.left(tr.env.now) <= 0 {
			continue
		}
		o := &outgoing{at: at, id: e.id, level: level, size: int(e.size)}
		switch {
		case e.state == purged && tr.outbox.keptPicked(l, at) && e.is(flagKept):
			tr.sendBundle(l, o, e)
			return true
		case e.state == purged:
			tr.sendPurge(l, o, e)
			return true
		case e.state != held:
		case e.is(flagBack):
			o.give = tr.router.directMark(e)
			tr.sendBundle(l, o, e)
			return true
		case tr.idx.scope(e) == routing.Spray:
			if tr.reserve(l, o, e); tr.sendReserved(l, level) {
				return true
			}
		default:
			o.give = 0
			tr.sendBundle(l, o, e)
			return true
		}
	}
	return false
}

// sendReserved starts the next replica whose budget is on disk.
func (tr *transfers) sendReserved(l *link, level routing.Level) bool {
	ls := tr.on(l)
	for len(ls.reserved[level]) > 0 {
		o := ls.reserved[level][0]
		ls.reserved[level] = ls.reserved[level][1:]
		if e := tr.idx.at(o.at); e != nil && e.state == held {
			tr.sendBundle(l, o, e)
			return true
		}
	}
	return false
}

func (tr *transfers) number(l *link, o *outgoing, e *entry) {
	ls := tr.on(l)
	ls.num++
	o.num = ls.num
	ls.unacked[o.num] = o
	e.has |= l.bit
	tr.env.count.Sent++
}

func (tr *transfers) sendPurge(l *link, o *outgoing, e *entry) {
	o.purged = true
	tr.number(l, o, e)
	head := appendNum([]byte{typePurge}, o.num)
	l.sendCounted(head, LoadTombstone{ID: e.id, Age: e.age(tr.env.now)}, 0, loadOf{num: o.num})
}

// sendBundle starts a transfer, in one frame if it fits, or resumes it at the neighbour's
// offset.
func (tr *transfers) sendBundle(l *link, o *outgoing, e *entry) {
	ls := tr.on(l)
	tr.number(l, o, e)
	chunk := l.chunk()
	o.next = min(ls.hints[o.id], o.size)
	delete(ls.hints, o.id)
	if o.next == o.size {
		o.next = 0
	}
	load := LoadBundle{ID: o.id, Num: o.num, Age: e.age(tr.env.now), Budget: o.give, Offset: o.next}
	if o.size <= chunk && o.next == 0 {
		o.next, load.End = o.size, o.size
		l.sendCounted(nil, load, o.size, loadOf{num: o.num})
		return
	}
	load.Begin, load.End = true, min(o.next+chunk, o.size)
	l.sendCounted(nil, load, load.End-load.Offset, loadOf{num: o.num})
	o.next = load.End
	if o.next < o.size {
		ls.active[o.level] = o
	}
}

func (tr *transfers) sendMore(l *link, o *outgoing) bool {
	ls := tr.on(l)
	e := tr.idx.at(o.at)
	if e == nil || !e.onDisk() || e.state == purged && !tr.outbox.keptPicked(l, o.at) {
		ls.active[o.level] = nil
		delete(ls.unacked, o.num)
		l.send(abortFrame{o.num})
		return true
	}
	end := min(o.next+l.chunk(), o.size)
	head := appendFrame(nil, dataFrame{Num: o.num, Offset: o.next})
	l.sendCounted(head, LoadPayload{ID: o.id, Offset: o.next, End: end}, end-o.next, loadOf{num: o.num})
	if o.next = end; end == o.size {
		ls.active[o.level] = nil
	}
	return true
}

// unsent aborts a transfer whose payload the driver could not read; gone means that the store
// does not have it. It reports whether a reconciliation should retry it.
func (tr *transfers) unsent(l *link, num uint64, gone bool) (retry bool) {
	ls := tr.on(l)
	o := ls.unacked[num]
	if o == nil {
		return false
	}
	delete(ls.unacked, num)
	if ls.active[o.level] == o {
		ls.active[o.level] = nil
	}
	l.send(abortFrame{num})
	e := tr.idx.at(o.at)
	switch {
	case e == nil:
	case gone && e.state == held && !o.purged:
		tr.custody.lost(o.at.slot)
	default:
		e.has &^= l.bit
		return true
	}
	return false
}

// An answer is the outcome of a transfer that waits for the next ACK.
type answer struct {
	num  uint64
	code Code
}

// ack queues the outcome of a transfer, unless its link has ended.
func (t *linkTable) ack(id LinkID, num uint64, code Code) {
	if l := t.get(id); l != nil && !l.closed {
		l.noteOutcome(code)
		l.acks = append(l.acks, answer{num, code})
		l.dirty = true
	}
}

// flushAcks sends an ACK once enough frames or time have accumulated. A neighbour without
// FeatureGather gets outcomes immediately. While the store is backlogged no credit is given,
// which stops the sender.
func (l *link) flushAcks(backlogged bool) {
	if l.closed {
		return
	}
	due := l.got-l.gotTold >= max(l.remote.AckEvery, 1) || l.env.now >= l.creditAt
	if backlogged {
		due = false
	}
	waits := len(l.acks) == 0 || l.supports(featureGather) && !l.ackNow && len(l.acks) < maxRuns && !backlogged
	if !due && waits {
		if (l.got != l.gotTold || len(l.acks) > 0) && l.creditAt == never {
			l.creditAt = l.env.now.Add(l.timing.credit)
		}
		return
	}
	if !backlogged {
		l.gotTold, l.creditAt = l.got, never
	} else if l.creditAt <= l.env.now {
		l.creditAt = never // resumeCredit sends it when the store has caught up
	}
	l.ackNow = l.ackNow && len(l.acks) == 0
	runs := ackRuns(l.acks)
	l.acks = l.acks[:0]
	for first := true; first || len(runs) > 0; first = false {
		n := min(len(runs), maxRuns)
		l.send(ackFrame{Got: l.gotTold, Runs: runs[:n]})
		runs = runs[n:]
	}
}

// loses reports whether a transaction deletes a tombstone, or a bundle without leaving one.
// Delayed acknowledgements must go first, or they would accept custody of something that is
// gone.
func loses(ops []Op) bool {
	var purged bundle.ID
	for _, op := range ops {
		if op, ok := op.(PutTombstone); ok {
			purged = op.Tombstone.ID
		}
	}
	return slices.ContainsFunc(ops, func(op Op) bool {
		if _, ok := op.(DropTomb); ok {
			return true
		}
		gone, ok := op.(DeleteBundle)
		return ok && gone.ID != purged
	})
}

// expediteAcks sends all waiting acknowledgements in this step.
func (t *linkTable) expediteAcks() {
	for l := range t.all() {
		if len(l.acks) > 0 {
			l.ackNow, l.dirty = true, true
		}
	}
}

// ackRuns merges consecutive answers with the same code.
func ackRuns(list []answer) (runs []ackRun) {
	slices.SortFunc(list, func(a, b answer) int { return cmp.Compare(a.num, b.num) })
	for _, a := range list {
		if n := len(runs); n > 0 {
			last := &runs[n-1]
			if a.num < last.First+last.Count {
				continue // answered twice; the first counts
			}
			if a.code == last.Code && a.num == last.First+last.Count {
				last.Count++
				continue
			}
		}
		runs = append(runs, ackRun{First: a.num, Count: 1, Code: a.code})
	}
	return runs
}

// receivedAck applies the credit and outcomes of an ACK, and reports whether a reconciliation
// should retry any transfer.
func (tr *transfers) receivedAck(l *link, f ackFrame) (retry bool) {
	ls := tr.on(l)
	l.credit(f.Got)
	l.dirty = true
	for _, run := range f.Runs {
		if run.First+run.Count > ls.num+1 {
			l.penalize(DropUnexpected)
			return retry
		}
		for num := run.First; num < run.First+run.Count; num++ {
			if o := ls.unacked[num]; o != nil {
				delete(ls.unacked, num)
				retry = tr.finish(l, o, run.Code) || retry
			}
		}
	}
	return retry
}

func (tr *transfers) finish(l *link, o *outgoing, code Code) (retry bool) {
	if tr.on(l).active[o.level] == o {
		tr.on(l).active[o.level] = nil
	}
	e := tr.idx.at(o.at)
	if e == nil {
		return false
	}
	if code >= codes {
		code = CodeFailed // of a later version
	}
	if tr.idx.scope(e) != routing.Spray && !e.is(flagBack) {
		l.noteOutcome(code)
	}
	tr.router.acknowledged(l, o.at, o.purged, code)
	switch code {
	case CodeDurable:
		if !o.purged {
			tr.carried(l, e)
		}
		if o.spray {
			tr.router.replicasShared(l, o.at)
		}
		return false
	case CodeRestart:
		tr.refund(o)
		tr.outbox.pushMissing(l, o.at.slot)
		return false
	case CodeSuperseded, CodeBad:
		tr.custody.rejectedByPeer(o.at.slot)
	case CodeLater, CodeBusy, CodeFailed:
		e.has &^= l.bit // a later comparison tries again
		if o.spray {
			tr.outbox.skipSprayed(l)
		}
		retry = true
	}
	tr.refund(o)
	return retry
}

// carried counts a neighbour that accepted custody.
func (tr *transfers) carried(l *link, e *entry) {
	l.resetBackoff()
	l.traffic().SentBytes += uint64(e.size)
	if e.replicas < 255 {
		e.replicas++
	}
	if e.is(flagOwn) {
		tr.env.event(Carried{ID: e.id, Peer: l.peer.id, Replicas: int(e.replicas), AtReader: l.peer.serves(tr.tags.hash(e.tag))})
	}
}

// receivedPartial records a neighbour's resume offsets. Those of bundles that are not stored
// here are dropped first.
func (tr *transfers) receivedPartial(l *link, f partialFrame) {
	ls := tr.on(l)
	if len(ls.hints)+len(f.Items) > maxHints {
		maps.DeleteFunc(ls.hints, func(id bundle.ID, _ int) bool {
			slot := tr.idx.find(id)
			return slot == 0 || !tr.idx.entry(slot).onDisk()
		})
	}
	for _, p := range f.Items {
		if len(ls.hints) >= maxHints {
			return
		}
		ls.hints[bundle.ID(p.ID)] = p.Have
	}
}

// A transfers moves bundles and purge records over links.
type transfers struct {
	env     *env
	links   *linkTable
	idx     *index
	tags    *served
	outbox  *outbox
	router  *router
	custody *custodian

	partials []*partial
	perLink  [maxLinks]*transferLink
}

// transferLink holds the outgoing transfers of one link.
type transferLink struct {
	num       uint64                      // the last transfer number
	active    [routing.Levels]*outgoing   // partly sent
	reserved  [routing.Levels][]*outgoing // replicas that are ready to send
	reserving int                         // replicas whose budget is being written
	unacked   map[uint64]*outgoing
	hints     map[bundle.ID]int // offsets at which the neighbour can resume
}

// newTransfers returns a manager without transfers.
func newTransfers(e *env, links *linkTable, idx *index, tags *served, out *outbox, router *router, c *custodian) *transfers {
	return &transfers{env: e, links: links, idx: idx, tags: tags, outbox: out, router: router, custody: c}
}

func (tr *transfers) on(l *link) *transferLink { return tr.perLink[l.slot] }

// linkUp creates the state of a new link, and tells the neighbour where it can resume.
func (tr *transfers) linkUp(l *link) {
	tr.perLink[l.slot] = &transferLink{unacked: map[uint64]*outgoing{}, hints: map[bundle.ID]int{}}
	tr.sendOffsets(l)
}

// linkDown keeps what was partly received, and refunds the replicas that cannot have arrived
// because their last byte was not sent.
func (tr *transfers) linkDown(l *link) {
	ls := tr.on(l)
	tr.idlePartials(l.id)
	for _, list := range ls.reserved {
		for _, o := range list {
			tr.refund(o)
		}
	}
	for _, num := range slices.Sorted(maps.Keys(ls.unacked)) {
		if o := ls.unacked[num]; o.next < o.size {
			tr.refund(o)
		}
	}
	tr.perLink[l.slot] = nil
}

// handle processes a frame of a bundle transfer, and reports whether it was one.
func (tr *transfers) handle(l *link, f Frame, t Token) bool {
	switch f := f.(type) {
	case bundleFrame:
		tr.receivedBundle(l, f, t)
	case beginFrame:
		tr.receivedBegin(l, f, t)
	case dataFrame:
		tr.receivedData(l, f, t)
	case abortFrame:
		tr.receivedAbort(l, f)
	case partialFrame:
		tr.receivedPartial(l, f)
	case purgeFrame:
		tr.custody.receivedPurge(l, f)
	default:
		return false
	}
	return true
}

// idle reports whether a link has no outgoing transfer.
func (tr *transfers) idle(l *link) bool {
	ls := tr.on(l)
	for _, list := range ls.reserved {
		if len(list) > 0 {
			return false
		}
	}
	return len(ls.unacked) == 0 && ls.reserving == 0
}

// sending reports whether an entry has an unacknowledged transfer on a link, and how many of
// its bytes are sent and left.
func (tr *transfers) sending(l *link, at ref) (sent, left int, ok bool) {
	for _, o := range tr.on(l).unacked { // at most one is of this bundle
		if o.at == at {
			return o.next, o.size - o.next, true
		}
	}
	return 0, 0, false
}

// counts returns how many transfers a link has begun, and how many are unacknowledged.
func (tr *transfers) counts(l *link) (begun, unacked int) {
	return int(tr.on(l).num), len(tr.on(l).unacked)
}

// numPartials returns the number of partly received bundles.
func (tr *transfers) numPartials() int { return len(tr.partials) }
