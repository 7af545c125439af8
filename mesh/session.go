package mesh

import (
	"errors"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// A reconciliation of two nodes. The one with the larger id decodes:
//
//	decoder                       streamer
//	SCOPES (fingerprints)    ->
//	                         <-   DIFFER, SYMBOLS of each scope that differs
//	ASK (more)               ->
//	                         <-   SYMBOLS ...
//	WANT (ids, closes scope) ->
//	bundles the other lacks  ->   <- bundles asked for
//
// Instead of WANT the decoder may send LIST; the streamer then offers all of
// the scope.

func (rc *reconciler) inSession(l *link) bool { return rc.on(l).sessionEnd != never }

func (rc *reconciler) startSession(l *link) {
	ls := rc.on(l)
	rc.dropSession(l)
	rc.env.count.Sessions++
	ls.sessionEnd = rc.env.now.Add(l.timing.stall)
	f := scopesFrame{Prints: rc.idx.prints()}
	var snaps [routing.Scopes]*snapshot
	for s := range ls.decoding {
		snaps[s] = rc.idx.snapshot(routing.Scope(s))
		ls.decoding[s] = &decoding{snap: snaps[s], dec: reconcile.NewDecoder(reconcile.MaxSymbols)}
	}
	rc.idx.addPending(&snaps)
	l.send(f)
}

// endSession closes a session, and backs off before the next.
func (rc *reconciler) endSession(l *link) {
	rc.dropSession(l)
	rc.backOff(l)
	if !rc.rootsEqual(l) {
		rc.recheck(l)
	}
}

// backOff postpones the next comparison, and records the roots of this one.
func (rc *reconciler) backOff(l *link) {
	rc.on(l).gather.compared = rc.roots(l)
	l.backOff()
}

func (rc *reconciler) dropSession(l *link) {
	ls := rc.on(l)
	for s := range ls.decoding {
		if d := ls.decoding[s]; d != nil {
			rc.idx.release(d.snap)
			ls.decoding[s] = nil
		}
		rc.idx.release(ls.streaming[s])
		ls.streaming[s] = nil
	}
	ls.sessionEnd = never
}

func (rc *reconciler) closeScope(l *link, s routing.Scope) {
	ls := rc.on(l)
	if d := ls.decoding[s]; d != nil {
		rc.idx.release(d.snap)
		ls.decoding[s] = nil
	}
	for _, d := range ls.decoding {
		if d != nil {
			return
		}
	}
	rc.endSession(l)
}

// perFrame returns how many items of n bytes fit into one counted frame.
func (l *link) perFrame(n int) int { return min(max(l.chunk()/n, 16), maxBatch) }

// receivedScopes begins to stream.
func (rc *reconciler) receivedScopes(l *link, f scopesFrame) {
	ls := rc.on(l)
	if l.isDecoder() {
		l.penalize(DropUnexpected)
		return
	}
	rc.dropSession(l)
	var d differFrame
	mine := rc.idx.prints()
	for s := range routing.Scopes {
		if mine[s] == f.Prints[s] {
			continue
		}
		d.Mask |= 1 << s
		if routing.SymbolCap(mine[s].Count, f.Prints[s].Count, reconcile.MaxSymbols) == 0 {
			rc.list(l, s)
			continue
		}
		ls.streaming[s] = rc.idx.snapshot(s)
	}
	rc.idx.addPending(&ls.streaming)
	for s, snap := range ls.streaming {
		if snap != nil {
			rc.stream(l, routing.Scope(s), 0, routing.FirstBatch(mine[s].Count, f.Prints[s].Count, l.perFrame(13)))
		}
	}
	ls.sessionEnd = rc.env.now.Add(l.timing.stall)
	l.dirty = true
	l.send(d)
}

// stream sends count symbols from start on.
func (rc *reconciler) stream(l *link, s routing.Scope, start, count int) {
	ls := rc.on(l)
	snap := ls.streaming[s]
	end := min(start+min(count, l.perFrame(13)), reconcile.MaxSymbols)
	if snap.broken || end <= start {
		rc.list(l, s)
		return
	}
	ls.symbols = append(ls.symbols, symbolsFrame{Scope: s, Start: start, Total: snap.count, Symbols: rc.idx.symbols(snap, start, end)})
	l.dirty = true
}

func (rc *reconciler) receivedAsk(l *link, f askFrame) {
	ls := rc.on(l)
	if ls.streaming[f.Scope] == nil || len(ls.symbols) > 2*int(routing.Scopes) {
		rc.env.drop(DropUnexpected)
		return
	}
	ls.sessionEnd = rc.env.now.Add(l.timing.stall)
	rc.stream(l, f.Scope, f.Start, f.Count)
}

func (rc *reconciler) receivedList(l *link, f listFrame) {
	if l.isDecoder() {
		l.penalize(DropUnexpected)
		return
	}
	rc.list(l, f.Scope)
	l.dirty = true
}

// list offers all of a scope instead of streaming it.
func (rc *reconciler) list(l *link, s routing.Scope) {
	rc.idx.release(rc.on(l).streaming[s])
	rc.on(l).streaming[s] = nil
	rc.env.count.Lists++
	rc.outbox.addScan(l, &walk{kind: walkList, scope: s})
}

// receivedDiffer closes the scopes that the streamer found equal.
func (rc *reconciler) receivedDiffer(l *link, f differFrame) {
	if !l.isDecoder() || !rc.inSession(l) {
		rc.env.drop(DropUnexpected)
		return
	}
	for s := range routing.Scopes {
		if f.Mask&(1<<s) == 0 && rc.inSession(l) {
			rc.closeScope(l, s)
		}
	}
}

func (rc *reconciler) receivedSymbols(l *link, f symbolsFrame) {
	d := rc.on(l).decoding[f.Scope]
	if d == nil || f.Start != d.dec.Len() {
		rc.env.drop(DropUnexpected)
		return
	}
	rc.on(l).sessionEnd = rc.env.now.Add(l.timing.stall)
	if d.max == 0 {
		d.max = max(1, routing.SymbolCap(f.Total, d.snap.count, reconcile.MaxSymbols))
	}
	if d.snap.broken {
		rc.requestList(l, f.Scope)
		return
	}
	end := f.Start + len(f.Symbols)
	switch err := d.dec.Add(f.Symbols, rc.idx.symbols(d.snap, f.Start, end)); {
	case errors.Is(err, reconcile.ErrInconsistent):
		l.penalize(DropUnexpected)
		rc.requestList(l, f.Scope)
	case err != nil || !d.dec.Done() && end >= d.max:
		rc.requestList(l, f.Scope)
	case d.dec.Done():
		rc.decoded(l, f.Scope, d.dec)
	default:
		l.send(askFrame{Scope: f.Scope, Start: end, Count: routing.NextBatch(end, min(l.perFrame(13), d.max-end))})
	}
}

// requestList falls back to a plain list. The scope closes with its last OFFER.
func (rc *reconciler) requestList(l *link, s routing.Scope) { l.send(listFrame{s}) }

// decoded asks for what is only there and queues what is only here.
func (rc *reconciler) decoded(l *link, s routing.Scope, dec *reconcile.Decoder) {
	rc.sendWants(l, s, rc.resolve(l, dec.Remote(), dec.Local()))
	rc.closeScope(l, s)
}

// resolve queues what is only here and returns what to ask for.
func (rc *reconciler) resolve(l *link, remote, local []uint64) (want []uint64) {
	there := make(map[uint64]bool, len(remote))
	for _, short := range remote {
		there[short] = true
		if slot := rc.idx.lookup(short); slot != 0 {
			rc.router.seenInSet(l, slot, short)
			rc.custody.heldByPeer(l, slot)
		} else if !rc.links.avoided(l.peer, short) && rc.claim(l, short) {
			want = append(want, short)
		}
	}
	for _, short := range local {
		slot := rc.idx.lookup(short)
		if slot == 0 || rc.inTransit(l, slot) {
			continue // gone since, or there before long
		}
		e := rc.idx.entry(slot)
		if e.state == purged || e.state == held && !there[rc.env.config.Salt.Short(e.id, true)] {
			rc.supply(l, slot)
		}
	}
	return want
}

// supply sends an entry that a neighbour lacks. A node that joins a wireless group reconciles
// with all members at once and would get a copy from each, so there it is only offered, unless
// urgent.
func (rc *reconciler) supply(l *link, slot uint32) {
	e := rc.idx.entry(slot)
	hurry := e.served() >= bundle.Immediate || e.is(flagUrgent) || l.peer.serves(rc.tags.hash(e.tag))
	if hurry || l.info.Class == cla.LAN || !l.supports(featureGather) || rc.links.numReady() <= 2 || rc.outbox.offersFull(l) {
		rc.outbox.pushMissing(l, slot)
		return
	}
	e.has &^= l.bit
	rc.outbox.offer(l, slot)
}

// inTransit reports whether a neighbour has been sent something and has not
// answered yet.
func (rc *reconciler) inTransit(l *link, slot uint32) bool {
	if rc.idx.entry(slot).has&l.bit == 0 {
		return false
	}
	_, _, sending := rc.transfer.sending(l, rc.idx.ref(slot))
	return sending
}

func (rc *reconciler) sendWants(l *link, s routing.Scope, want []uint64) {
	for first := true; first || len(want) > 0; first = false {
		n := min(len(want), maxShorts)
		l.send(wantFrame{Scope: s, Last: n == len(want), Shorts: want[:n]})
		want = want[n:]
	}
}

// receivedWant queues what is asked for and says what is not here.
func (rc *reconciler) receivedWant(l *link, f wantFrame) {
	ls := rc.on(l)
	var gone goneFrame
	for _, short := range f.Shorts {
		slot := rc.idx.lookup(short)
		if slot == 0 {
			gone.Shorts = append(gone.Shorts, short)
			continue
		}
		switch rc.idx.entry(slot).state {
		case held, purged, purging:
			rc.outbox.pushMissing(l, slot)
		default:
			gone.Shorts = append(gone.Shorts, short)
		}
	}
	if len(gone.Shorts) > 0 {
		l.send(gone)
	}
	if f.Last && ls.streaming[f.Scope] != nil {
		rc.idx.release(ls.streaming[f.Scope])
		ls.streaming[f.Scope] = nil
		ls.sessionEnd = rc.env.now.Add(l.timing.stall)
	}
	rc.streamDone(l)
}

// streamDone ends the streamer's part when no scope is open.
func (rc *reconciler) streamDone(l *link) {
	if l.isDecoder() || !rc.inSession(l) {
		return
	}
	for _, s := range rc.on(l).streaming {
		if s != nil {
			return
		}
	}
	rc.on(l).sessionEnd = never
}

// A reconciler finds out which bundles this node and each neighbour lack. It requests the
// former and queues the latter in the outbox.
type reconciler struct {
	env      *env
	links    *linkTable
	idx      *index
	tags     *served
	outbox   *outbox
	router   *router
	custody  *custodian
	transfer *transfers

	requests map[uint64]asking // open requests by short id
	scanAt   Time              // earliest time of the next scan for timeouts
	formers  []former          // the latest first
	perLink  [maxLinks]*syncLink
}

// syncLink is the reconciliation with one neighbour.
type syncLink struct {
	sentRoot   [16]byte // our root as the neighbour knows it
	syncAt     Time     // when to send our root
	checkAt    Time     // when to compare the roots again
	sentCursor cursor   // as in our STATE
	sentSeq    uint64

	sessionEnd Time // when the session times out; Never without one
	decoding   [routing.Scopes]*decoding
	streaming  [routing.Scopes]*snapshot
	listing    [routing.Scopes]bool // the neighbour is offering the whole scope
	symbols    []Frame              // SYMBOLS that wait for the send window

	offers    map[uint64][]ref // that await their PICK
	offerNum  uint64
	requests  int    // open requests
	wanted    int    // refused bundles requested in this contact
	sprayUpto uint64 // the spray cursor to adopt once no request is open

	gather   gatherLink
	rotation turn
}

// newReconciler returns a reconciler without links.
func newReconciler(e *env, links *linkTable, idx *index, tags *served, out *outbox, r *router, c *custodian, t *transfers) *reconciler {
	return &reconciler{env: e, links: links, idx: idx, tags: tags, outbox: out, router: r, custody: c, transfer: t, requests: map[uint64]asking{}}
}

func (rc *reconciler) on(l *link) *syncLink { return rc.perLink[l.slot] }

// linkUp sends STATE on a new link. stored is the neighbour's cursor from the store, and heads
// are this node's revocation heads.
func (rc *reconciler) linkUp(l *link, stored, heads []byte) {
	p := l.peer
	if p.cursor == (cursor{}) {
		p.cursor = parseCursor(stored)
		p.savedCursor = p.cursor
	}
	ls := &syncLink{
		sentRoot: rc.idx.currentRoot(), sentCursor: p.cursor, sentSeq: rc.idx.settledSeq(),
		syncAt: never, checkAt: never, sessionEnd: never, offers: map[uint64][]ref{},
		gather: gatherLink{toldFull: rc.idx.freeKiB() == 0}, rotation: turn{announced: rc.env.generation, deadline: never},
	}
	rc.perLink[l.slot] = ls
	l.send(stateFrame{
		Min: protocolMin, Max: protocolMax, Heads: heads, Features: rc.env.features(),
		Generation: rc.env.config.Generation, Mark: rc.env.generation.mark,
		Epoch: rc.env.config.Epoch, Seq: ls.sentSeq, Root: ls.sentRoot, FreeKiB: rc.idx.freeKiB(), AckEvery: l.timing.ackEvery,
		KnownEpoch: p.cursor.epoch, KnownSeq: p.cursor.seq, KnownSpray: p.cursor.spray,
		KnownTags: tagsDigest(rc.env.config.Salt, p.tags, p.allTags, p.archive),
	})
}

// linkReady starts reconciling after the neighbour's STATE. It returns false if it had to hang up.
func (rc *reconciler) linkReady(l *link) bool {
	if p := l.peer; p.cursor.epoch != l.remote.Epoch { // its store is a new one
		p.cursor = cursor{epoch: l.remote.Epoch}
		p.clearAvoided()
	}
	if !rc.checkGeneration(l) {
		return false
	}
	rc.beginContact(l)
	rc.scanSprayed(l)
	return true
}

// linkDown ends a link's session, and moves its open requests to other neighbours.
func (rc *reconciler) linkDown(l *link) {
	rc.reassignAll(l)
	rc.dropSession(l)
	rc.perLink[l.slot] = nil
}

// linkAlarm returns when the earliest timer of a link is due.
func (rc *reconciler) linkAlarm(l *link) Time {
	ls := rc.on(l)
	return min(ls.syncAt, ls.checkAt, ls.sessionEnd, ls.rotation.deadline)
}

// wakeLink runs the timers of a link that are due.
func (rc *reconciler) wakeLink(l *link) {
	ls := rc.on(l)
	if rc.env.now >= ls.sessionEnd {
		rc.endSession(l)
	}
	if rc.env.now >= ls.syncAt {
		rc.sendRoot(l)
	}
	if rc.env.now >= ls.checkAt {
		ls.checkAt = never
		rc.compare(l)
	}
	if rc.env.now >= ls.rotation.deadline {
		l.hangup("neighbour stays at another generation of the network secret") // the next contact hands it over
	}
}

// quiet reports whether nothing is in transit in either direction, as far as this end knows.
// Open requests stop counting when the neighbour falls silent, since it may have dropped them.
func (rc *reconciler) quiet(l *link) bool {
	ls := rc.on(l)
	if ls.requests > 0 && rc.env.now < l.lastHeard().Add(4*l.timing.settle) {
		return false
	}
	return len(ls.symbols) == 0 && len(ls.offers) == 0 && rc.outbox.empty(l) && rc.transfer.idle(l)
}

// scheduleRoots plans to send this node's root to all neighbours if the sets have changed.
func (rc *reconciler) scheduleRoots() {
	if !rc.idx.rootChanged() {
		return
	}
	for l := range rc.links.ready() {
		if rc.on(l).syncAt == never && rc.idx.currentRoot() != rc.on(l).sentRoot {
			rc.on(l).syncAt = max(rc.env.now.Add(l.timing.settle), rc.on(l).gather.rests).Add(rc.turnDelay(l))
		}
	}
}

// recheck schedules a comparison with one neighbour.
func (rc *reconciler) recheck(l *link) { rc.checkIn(l, l.timing.settle) }

// recheckAll schedules a comparison with every neighbour.
func (rc *reconciler) recheckAll() {
	for l := range rc.links.ready() {
		rc.recheck(l)
	}
}

// offered reports whether an entry is in an OFFER that awaits its PICK.
func (rc *reconciler) offered(l *link, at ref) bool {
	for _, refs := range rc.on(l).offers {
		if slices.Contains(refs, at) {
			return true
		}
	}
	return false
}

// expireRequests checks all requests for timeouts now.
func (rc *reconciler) expireRequests() {
	rc.scanAt = rc.env.now
	rc.reassignLate()
}

// requestAgain requests ids from the neighbours whose sets differ. It does not wait for a
// comparison, because fruitless ones have made both ends back off.
func (rc *reconciler) requestAgain(shorts []uint64) {
	for l := range rc.links.ready() {
		if !l.sameGeneration() || rc.rootsEqual(l) {
			continue
		}
		l.peer.clearAvoided()
		want := slices.DeleteFunc(slices.Clone(shorts), func(short uint64) bool { return !rc.claim(l, short) })
		for part := range slices.Chunk(want, maxShorts) {
			l.send(wantFrame{Shorts: part})
		}
	}
}
