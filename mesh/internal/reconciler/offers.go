package reconciler

import (
	"slices"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

const maxOffers = 4 // OFFERs of one link that wait for their PICK

func (rc *Reconciler) scanSprayed(l *link.Link) {
	since := uint64(0)
	if l.Remote.KnownEpoch == rc.env.Config.Epoch {
		since = l.Remote.KnownSpray
	}
	rc.outbox.AddScan(l, &outbox.Scan{Kind: outbox.ScanSpray, Since: since, Upto: rc.idx.SettledSeq()})
	l.Dirty = true
}

// sendOffer sends the next OFFER, if there is something to offer.
func (rc *Reconciler) sendOffer(l *link.Link) bool {
	if len(rc.on(l).offers) >= maxOffers {
		return false
	}
	if refs := rc.outbox.NextOffers(l); len(refs) > 0 {
		rc.putOffer(l, frame.Offer{}, refs, false)
		return true
	}
	for w := rc.outbox.CurrentScan(l); w != nil; w = rc.outbox.CurrentScan(l) {
		refs := rc.continueScan(l, w)
		if w.Done {
			rc.outbox.FinishScan(l)
		}
		f := frame.Offer{Scope: w.Scope, List: w.Kind == outbox.ScanList, Spray: w.Kind == outbox.ScanSpray, Last: w.Done}
		if w.Done && w.Kind == outbox.ScanSpray {
			f.Upto = w.Upto
		}
		if len(refs) > 0 || w.Done && (w.Kind == outbox.ScanList || w.Any) {
			w.Any = true
			rc.putOffer(l, f, refs, w.Kind == outbox.ScanRecipients)
			return true
		}
	}
	return false
}

// continueScan collects what goes into one OFFER.
func (rc *Reconciler) continueScan(l *link.Link, w *outbox.Scan) (refs []index.Ref) {
	limit := l.PerFrame(8)
	for next := rc.nextOf(w); next != 0; next = rc.nextOf(w) {
		if len(refs) == limit {
			return refs
		}
		w.Slot = next
		e := rc.idx.Entry(w.Slot)
		kept := w.Kind == outbox.ScanRecipients && e.State == index.Purged &&
			e.Left(rc.env.Now) > 0 && rc.outbox.OfferKept(l, e, rc.idx.Ref(w.Slot))
		if kept || rc.matches(l, w, e) {
			refs = append(refs, rc.idx.Ref(w.Slot))
		}
	}
	w.Done = true
	return refs
}

// nextOf returns the next slot of a scan, or 0 at its end.
func (rc *Reconciler) nextOf(w *outbox.Scan) uint32 {
	if w.Kind == outbox.ScanSpray || w.Kind == outbox.ScanRecipients {
		return rc.idx.NextRouted(w.Slot)
	}
	if int(w.Slot)+1 < rc.idx.Slots() {
		return w.Slot + 1
	}
	return 0
}

func (rc *Reconciler) matches(l *link.Link, w *outbox.Scan, e *index.Entry) bool {
	if e.Is(index.FlagDirect) {
		return false
	}
	if e.State == index.Pending && w.Kind == outbox.ScanList {
		return rc.idx.Scope(e) == w.Scope // so that it is not sent here; if it is picked, it goes when it is written
	}
	if e.State != index.Held && e.State != index.Purged || e.Seq <= w.Since || e.Left(rc.env.Now) <= 0 {
		return false
	}
	scope := rc.idx.Scope(e)
	switch w.Kind {
	case outbox.ScanList:
		return scope == w.Scope && e.Is(index.FlagInSet)
	case outbox.ScanUrgent:
		return isUrgent(e) && e.Is(index.FlagInSet) && e.Has&l.Bit == 0
	case outbox.ScanCursor:
		return e.Is(index.FlagInSet) && e.Has&l.Bit == 0
	}
	if scope != routing.Spray || e.Has&l.Bit != 0 || e.State != index.Held {
		return false
	}
	_, _, ok := routing.Split(e.Budget, rc.router.Standing(l, e))
	return ok
}

// putOffer sends an OFFER. With live set, a purged but kept bundle is named by its live short id.
func (rc *Reconciler) putOffer(l *link.Link, f frame.Offer, refs []index.Ref, live bool) {
	ls := rc.on(l)
	ls.offerNum++
	f.Num = ls.offerNum
	for _, r := range refs {
		e := rc.idx.At(r)
		switch {
		case l.SameGeneration() && live:
			f.Shorts = append(f.Shorts, rc.idx.Short(e.ID))
		case l.SameGeneration():
			f.Shorts = append(f.Shorts, rc.idx.ShortInSet(e))
		default:
			f.IDs = append(f.IDs, e.ID)
		}
	}
	ls.offers[f.Num] = refs
	l.SendCounted(frame.Append(nil, f), nil, 0, link.Stream{})
}

// Ping sends an empty OFFER, which a neighbour of any release answers, unless one is unanswered.
func (rc *Reconciler) Ping(l *link.Link) {
	if len(rc.on(l).offers) == 0 {
		rc.putOffer(l, frame.Offer{}, nil, false)
	}
}

// receivedOffer picks what is lacking.
func (rc *Reconciler) receivedOffer(l *link.Link, f frame.Offer) {
	if f.List && !rc.on(l).listing[f.Scope] {
		rc.beginList(l, f.Scope)
	}
	shorts := f.Shorts
	for _, id := range f.IDs {
		shorts = append(shorts, rc.idx.Short(id))
	}
	pick := frame.Pick{Num: f.Num, Bits: make([]byte, (len(shorts)+7)/8)}
	for i, short := range shorts {
		// A neighbour that repeats a requested offer had no replica to give the first time.
		again := !f.List && l.PeerSupports(frame.FeatureRoute) && rc.requests[short].link == l.ID
		l.Peer.Offered(short)
		rc.tags.NoteOffer(l, short)
		if rc.picks(l, short) || again {
			pick.Bits[i/8] |= 1 << (i % 8)
		}
	}
	rc.transfer.SendOffsets(l) // before the PICK, so that they go on where they were cut
	l.Send(pick)
	floods := func(short uint64) bool { return rc.floods(rc.idx.Entry(rc.idx.Lookup(short))) }
	if !f.List && !f.Spray && slices.ContainsFunc(shorts, floods) {
		l.NotePick(pick)
	}
	if f.Spray && f.Upto > 0 {
		rc.on(l).sprayUpto = f.Upto
	}
	if f.List {
		rc.listed(l, f)
	}
}

func (rc *Reconciler) picks(l *link.Link, short uint64) bool {
	slot := rc.idx.Lookup(short)
	if slot == 0 {
		return !rc.links.Avoided(l.Peer, short) && rc.claim(l, short)
	}
	rc.router.SeenElsewhere(slot)
	rc.custody.HeldByPeer(l, slot)
	e := rc.idx.Entry(slot)
	if rc.tags.ArchiveLacks(e) {
		return rc.claim(l, short)
	}
	if e.State == index.Purged && short == rc.idx.Short(e.ID) {
		rc.outbox.PushMissing(l, slot) // the neighbour has not heard that it is purged
		return false
	}
	e.Has |= l.Bit
	if e.Wanted() && rc.idx.FreeKiB() > uint64(e.Size+index.RecordCost)>>10 {
		return rc.claim(l, short)
	}
	return false
}

// beginList forgets what the neighbour was believed to have of a scope: its
// list will tell.
func (rc *Reconciler) beginList(l *link.Link, s routing.Scope) {
	rc.on(l).listing[s] = true
	for _, e := range rc.idx.All() {
		if rc.idx.Scope(e) == s {
			e.Has &^= l.Bit
		}
	}
}

// floods reports whether an entry goes to all nodes. Only those show whether a link is redundant.
func (rc *Reconciler) floods(e *index.Entry) bool {
	return e != nil && rc.idx.Scope(e) != routing.Spray
}

// listed handles part of a neighbour's list of a scope. After the last part it sends what the
// list lacked.
func (rc *Reconciler) listed(l *link.Link, f frame.Offer) {
	ls := rc.on(l)
	if d := ls.decoding[f.Scope]; d != nil {
		ls.sessionEnd = rc.env.Now.Add(l.Timing.Stall)
	}
	if !f.Last {
		return
	}
	ls.listing[f.Scope] = false
	for slot, e := range rc.idx.All() {
		if e.Has&l.Bit == 0 && e.Is(index.FlagInSet) && (e.State == index.Held || e.State == index.Purged) && rc.idx.Scope(e) == f.Scope && !rc.leftToUrgentOffer(l, slot) {
			rc.outbox.PushMissing(l, slot)
		}
	}
	if rc.inSession(l) && l.IsDecoder() {
		rc.closeScope(l, f.Scope)
	}
}

// receivedPick queues what the neighbour wants; the rest it has.
func (rc *Reconciler) receivedPick(l *link.Link, f frame.Pick) {
	refs, ok := rc.on(l).offers[f.Num]
	if !ok || len(f.Bits) != (len(refs)+7)/8 {
		l.Penalize(step.DropUnexpected)
		return
	}
	delete(rc.on(l).offers, f.Num)
	l.Dirty = true
	if slices.ContainsFunc(refs, func(r index.Ref) bool { return rc.floods(rc.idx.At(r)) }) {
		l.NotePick(f)
	}
	for i, r := range refs {
		e := rc.idx.At(r)
		if e == nil {
			continue
		}
		switch {
		case e.State == index.Held && e.Has&l.Bit != 0 && rc.idx.Scope(e) == routing.Spray: // on its way since it was offered
		case f.Bits[i/8]>>(i%8)&1 == 1:
			rc.on(l).urgent.notePicked(rc.env.Now, r, e)
			rc.outbox.PickKept(l, r)
			rc.outbox.PushMissing(l, r.Slot)
		case rc.on(l).urgent.picked[r]: // it is not picked twice, and may still wait in the outbox
		case rc.outbox.KeptOffered(l, r): // says nothing of its purge record
		default:
			e.Has |= l.Bit
		}
	}
}

// Offered reports whether an entry is in an OFFER that awaits its PICK.
func (rc *Reconciler) Offered(l *link.Link, at index.Ref) bool {
	for _, refs := range rc.on(l).offers {
		if slices.Contains(refs, at) {
			return true
		}
	}
	return false
}
