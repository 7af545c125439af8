package mesh

import (
	"slices"

	"outrider/mesh/routing"
)

const maxOffers = 4 // OFFERs of one link that wait for their PICK

// A walk is a pass over the index that offers what it finds, one frame at a time.
type walk struct {
	kind  walkKind
	scope routing.Scope
	since uint64 // arrivals after this number only
	upto  uint64 // arrival number at which the scan began
	slot  uint32 // the last one looked at
	any   bool   // something was offered
	done  bool
}

// A walkKind selects the entries that a scan offers.
type walkKind uint8

// The kinds of scan.
const (
	walkList    walkKind = iota // all of a scope
	walkCursor                  // what arrived since the last contact
	walkSpray                   // sprayed bundles, for which there are replicas
	walkReaders                 // sprayed bundles whose tag the peer serves
)

// addScan queues a scan. One of the same kind and scope is restarted instead.
func (ob *outbox) addScan(l *link, w *walk) {
	ls := ob.on(l)
	for i, old := range ls.scans {
		if old.kind == w.kind && old.scope == w.scope {
			w.since = min(w.since, old.since)
			ls.scans[i] = w
			return
		}
	}
	ls.scans = append(ls.scans, w)
}

func (rc *reconciler) scanSprayed(l *link) {
	since := uint64(0)
	if l.remote.KnownEpoch == rc.env.config.Epoch {
		since = l.remote.KnownSpray
	}
	rc.outbox.addScan(l, &walk{kind: walkSpray, since: since, upto: rc.idx.settledSeq()})
	l.dirty = true
}

// offerRouted queues a scan for the sprayed and kept bundles that a neighbour may get now,
// regardless of its cursor.
func (ob *outbox) offerRouted(l *link) {
	if l.ready {
		ob.addScan(l, &walk{kind: walkReaders})
		l.dirty = true
	}
}

// offer queues an entry for the next OFFER.
func (ob *outbox) offer(l *link, slot uint32) {
	ls := ob.on(l)
	if len(ls.offers) >= maxQueued {
		ls.respray = true
		return
	}
	ls.offers = append(ls.offers, ob.idx.ref(slot))
	l.dirty = true
}

// sendOffer sends the next OFFER, if there is something to offer.
func (rc *reconciler) sendOffer(l *link) bool {
	if len(rc.on(l).offers) >= maxOffers {
		return false
	}
	if refs := rc.outbox.nextOffers(l); len(refs) > 0 {
		rc.putOffer(l, offerFrame{}, refs, false)
		return true
	}
	for w := rc.outbox.currentScan(l); w != nil; w = rc.outbox.currentScan(l) {
		refs := rc.continueScan(l, w)
		if w.done {
			rc.outbox.finishScan(l)
		}
		f := offerFrame{Scope: w.scope, List: w.kind == walkList, Spray: w.kind == walkSpray, Last: w.done}
		if w.done && w.kind == walkSpray {
			f.Upto = w.upto
		}
		if len(refs) > 0 || w.done && (w.kind == walkList || w.any) {
			w.any = true
			rc.putOffer(l, f, refs, w.kind == walkReaders)
			return true
		}
	}
	return false
}

// nextOffers removes up to one frame of queued offers, and returns those that are still of
// use.
func (ob *outbox) nextOffers(l *link) (refs []ref) {
	ls := ob.on(l)
	n := min(len(ls.offers), l.perFrame(8))
	for _, r := range ls.offers[:n] {
		if e := ob.idx.at(r); e != nil && e.has&l.bit == 0 && (e.state == held || e.state == purged) {
			refs = append(refs, r)
		}
	}
	if ls.offers = ls.offers[n:]; len(ls.offers) == 0 {
		ls.offers = nil
	}
	return refs
}

// continueScan collects what goes into one OFFER.
func (rc *reconciler) continueScan(l *link, w *walk) (refs []ref) {
	limit := l.perFrame(8)
	for next := rc.nextOf(w); next != 0; next = rc.nextOf(w) {
		if len(refs) == limit {
			return refs
		}
		w.slot = next
		e := rc.idx.entry(w.slot)
		kept := w.kind == walkReaders && e.state == purged && e.left(rc.env.now) > 0 && rc.outbox.offerKept(l, e, rc.idx.ref(w.slot))
		if kept || rc.matches(l, w, e) {
			refs = append(refs, rc.idx.ref(w.slot))
		}
	}
	w.done = true
	return refs
}

// nextOf returns the next slot of a scan, or 0 at its end.
func (rc *reconciler) nextOf(w *walk) uint32 {
	if w.kind == walkSpray || w.kind == walkReaders {
		return rc.idx.nextRouted(w.slot)
	}
	if int(w.slot)+1 < rc.idx.slots() {
		return w.slot + 1
	}
	return 0
}

func (rc *reconciler) matches(l *link, w *walk, e *entry) bool {
	if e.is(flagBack) {
		return false
	}
	if e.state == pending && w.kind == walkList {
		return rc.idx.scope(e) == w.scope // so that it is not sent here; if it is picked, it goes when it is written
	}
	if e.state != held && e.state != purged || e.seq <= w.since || e.left(rc.env.now) <= 0 {
		return false
	}
	scope := rc.idx.scope(e)
	switch w.kind {
	case walkList:
		return scope == w.scope && e.is(flagInSet)
	case walkCursor:
		return e.is(flagInSet) && e.has&l.bit == 0
	}
	if scope != routing.Spray || e.has&l.bit != 0 || e.state != held {
		return false
	}
	_, _, ok := routing.Split(e.budget, rc.router.standing(l, e))
	return ok
}

// putOffer sends an OFFER. With live set, a purged but kept bundle is named by its live short
// id.
func (rc *reconciler) putOffer(l *link, f offerFrame, refs []ref, live bool) {
	ls := rc.on(l)
	ls.offerNum++
	f.Num = ls.offerNum
	for _, r := range refs {
		e := rc.idx.at(r)
		switch {
		case l.sameGeneration() && live:
			f.Shorts = append(f.Shorts, rc.idx.short(e.id))
		case l.sameGeneration():
			f.Shorts = append(f.Shorts, rc.idx.setShort(e))
		default:
			f.IDs = append(f.IDs, e.id)
		}
	}
	ls.offers[f.Num] = refs
	l.sendCounted(appendFrame(nil, f), nil, 0, loadOf{})
}

// receivedOffer picks what is lacking.
func (rc *reconciler) receivedOffer(l *link, f offerFrame) {
	if f.List && !rc.on(l).listing[f.Scope] {
		rc.beginList(l, f.Scope)
	}
	shorts := f.Shorts
	for _, id := range f.IDs {
		shorts = append(shorts, rc.idx.short(id))
	}
	pick := pickFrame{Num: f.Num, Bits: make([]byte, (len(shorts)+7)/8)}
	for i, short := range shorts {
		// Who offers again what it was asked for had no replica to give then.
		again := !f.List && l.peerSupports(featureRoute) && rc.requests[short].link == l.id
		rc.tags.noteOffer(l, short)
		if rc.picks(l, short) || again {
			pick.Bits[i/8] |= 1 << (i % 8)
		}
	}
	rc.transfer.sendOffsets(l) // before the PICK, so that they go on where they were cut
	l.send(pick)
	floods := func(short uint64) bool { return rc.floods(rc.idx.entry(rc.idx.lookup(short))) }
	if !f.List && !f.Spray && slices.ContainsFunc(shorts, floods) {
		l.notePick(pick)
	}
	if f.Spray && f.Upto > 0 {
		rc.on(l).sprayUpto = f.Upto
	}
	if f.List {
		rc.listed(l, f)
	}
}

func (rc *reconciler) picks(l *link, short uint64) bool {
	slot := rc.idx.lookup(short)
	if slot == 0 {
		return !rc.links.avoided(l.peer, short) && rc.claim(l, short)
	}
	rc.router.seenElsewhere(slot)
	rc.custody.heldByPeer(l, slot)
	e := rc.idx.entry(slot)
	if rc.tags.archiveLacks(e) {
		return rc.claim(l, short)
	}
	if e.state == purged && short == rc.idx.short(e.id) {
		rc.outbox.pushMissing(l, slot) // the neighbour has not heard that it is purged
		return false
	}
	e.has |= l.bit
	if e.wanted() && rc.idx.freeKiB() > uint64(e.size+RecordCost)>>10 {
		return rc.claim(l, short)
	}
	return false
}

// beginList forgets what the neighbour was believed to have of a scope: its
// list will tell.
func (rc *reconciler) beginList(l *link, s routing.Scope) {
	rc.on(l).listing[s] = true
	for _, e := range rc.idx.all() {
		if rc.idx.scope(e) == s {
			e.has &^= l.bit
		}
	}
}

// listed handles part of a neighbour's list of a scope. After the last part it sends what the
// list lacked.
func (rc *reconciler) listed(l *link, f offerFrame) {
	ls := rc.on(l)
	if d := ls.decoding[f.Scope]; d != nil {
		ls.sessionEnd = rc.env.now.Add(l.timing.stall)
	}
	if !f.Last {
		return
	}
	ls.listing[f.Scope] = false
	for slot, e := range rc.idx.all() {
		if e.has&l.bit == 0 && e.is(flagInSet) && (e.state == held || e.state == purged) && rc.idx.scope(e) == f.Scope {
			rc.outbox.pushMissing(l, slot)
		}
	}
	if rc.inSession(l) && l.isDecoder() {
		rc.closeScope(l, f.Scope)
	}
}

// receivedPick queues what the neighbour wants; the rest it has.
func (rc *reconciler) receivedPick(l *link, f pickFrame) {
	refs, ok := rc.on(l).offers[f.Num]
	if !ok || len(f.Bits) != (len(refs)+7)/8 {
		l.penalize(DropUnexpected)
		return
	}
	delete(rc.on(l).offers, f.Num)
	l.dirty = true
	if slices.ContainsFunc(refs, func(r ref) bool { return rc.floods(rc.idx.at(r)) }) {
		l.notePick(f)
	}
	for i, r := range refs {
		e := rc.idx.at(r)
		if e == nil {
			continue
		}
		switch {
		case e.state == held && e.has&l.bit != 0 && rc.idx.scope(e) == routing.Spray: // on its way since it was offered
		case f.Bits[i/8]>>(i%8)&1 == 1:
			rc.outbox.pickKept(l, r)
			rc.outbox.pushMissing(l, r.slot)
		case rc.outbox.keptOffered(l, r): // says nothing of its purge record
		default:
			e.has |= l.bit
		}
	}
}
