package reconciler

import (
	"errors"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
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

// A decoding is the reconciliation of one scope at the decoding side.
type decoding struct {
	snap *index.Snapshot
	dec  *reconcile.Decoder
	max  int // symbols, known once the streamer's count is
}

func (rc *Reconciler) inSession(l *link.Link) bool { return rc.on(l).sessionEnd != step.Never }

func (rc *Reconciler) startSession(l *link.Link) {
	ls := rc.on(l)
	rc.dropSession(l)
	rc.env.Count.Sessions++
	ls.sessionEnd = rc.env.Now.Add(l.Timing.Stall)
	f := frame.Scopes{Prints: rc.idx.Prints()}
	var snaps [routing.Scopes]*index.Snapshot
	for s := range ls.decoding {
		snaps[s] = rc.idx.Snapshot(routing.Scope(s))
		ls.decoding[s] = &decoding{snap: snaps[s], dec: reconcile.NewDecoder(reconcile.MaxSymbols)}
	}
	rc.idx.AddPending(&snaps)
	l.Send(f)
}

// endSession closes a session, and backs off before the next.
func (rc *Reconciler) endSession(l *link.Link) {
	rc.dropSession(l)
	rc.backOff(l)
	if !rc.rootsEqual(l) {
		rc.Recheck(l)
	}
}

// backOff postpones the next comparison, and records the roots of this one.
func (rc *Reconciler) backOff(l *link.Link) {
	rc.on(l).gather.compared = rc.roots(l)
	l.BackOff()
}

func (rc *Reconciler) dropSession(l *link.Link) {
	ls := rc.on(l)
	for s := range ls.decoding {
		if d := ls.decoding[s]; d != nil {
			rc.idx.Release(d.snap)
			ls.decoding[s] = nil
		}
		rc.idx.Release(ls.streaming[s])
		ls.streaming[s] = nil
	}
	ls.sessionEnd = step.Never
}

func (rc *Reconciler) closeScope(l *link.Link, s routing.Scope) {
	ls := rc.on(l)
	if d := ls.decoding[s]; d != nil {
		rc.idx.Release(d.snap)
		ls.decoding[s] = nil
	}
	for _, d := range ls.decoding {
		if d != nil {
			return
		}
	}
	rc.endSession(l)
}

// receivedScopes begins to stream.
func (rc *Reconciler) receivedScopes(l *link.Link, f frame.Scopes) {
	ls := rc.on(l)
	if l.IsDecoder() {
		l.Penalize(step.DropUnexpected)
		return
	}
	rc.dropSession(l)
	var d frame.Differ
	mine := rc.idx.Prints()
	for s := range routing.Scopes {
		if mine[s] == f.Prints[s] {
			continue
		}
		d.Mask |= 1 << s
		if routing.SymbolCap(mine[s].Count, f.Prints[s].Count, reconcile.MaxSymbols) == 0 {
			rc.list(l, s)
			continue
		}
		ls.streaming[s] = rc.idx.Snapshot(s)
	}
	rc.idx.AddPending(&ls.streaming)
	for s, snap := range ls.streaming {
		if snap != nil {
			rc.stream(l, routing.Scope(s), 0, routing.FirstBatch(mine[s].Count, f.Prints[s].Count, l.PerFrame(13)))
		}
	}
	ls.sessionEnd = rc.env.Now.Add(l.Timing.Stall)
	l.Dirty = true
	l.Send(d)
}

// stream sends count symbols from start on.
func (rc *Reconciler) stream(l *link.Link, s routing.Scope, start, count int) {
	ls := rc.on(l)
	snap := ls.streaming[s]
	end := min(start+min(count, l.PerFrame(13)), reconcile.MaxSymbols)
	if snap.Broken || end <= start {
		rc.list(l, s)
		return
	}
	ls.symbols = append(ls.symbols, frame.Symbols{Scope: s, Start: start, Total: snap.Count, Symbols: rc.idx.Symbols(snap, start, end)})
	l.Dirty = true
}

func (rc *Reconciler) receivedAsk(l *link.Link, f frame.Ask) {
	ls := rc.on(l)
	if ls.streaming[f.Scope] == nil || len(ls.symbols) > 2*int(routing.Scopes) {
		rc.env.Drop(step.DropUnexpected)
		return
	}
	ls.sessionEnd = rc.env.Now.Add(l.Timing.Stall)
	rc.stream(l, f.Scope, f.Start, f.Count)
}

func (rc *Reconciler) receivedList(l *link.Link, f frame.List) {
	if l.IsDecoder() {
		l.Penalize(step.DropUnexpected)
		return
	}
	rc.list(l, f.Scope)
	l.Dirty = true
}

// list offers all of a scope instead of streaming it.
func (rc *Reconciler) list(l *link.Link, s routing.Scope) {
	rc.idx.Release(rc.on(l).streaming[s])
	rc.on(l).streaming[s] = nil
	rc.env.Count.Lists++
	rc.outbox.AddScan(l, &outbox.Scan{Kind: outbox.ScanList, Scope: s})
}

// receivedDiffer closes the scopes that the streamer found equal.
func (rc *Reconciler) receivedDiffer(l *link.Link, f frame.Differ) {
	if !l.IsDecoder() || !rc.inSession(l) {
		rc.env.Drop(step.DropUnexpected)
		return
	}
	for s := range routing.Scopes {
		if f.Mask&(1<<s) == 0 && rc.inSession(l) {
			rc.closeScope(l, s)
		}
	}
}

func (rc *Reconciler) receivedSymbols(l *link.Link, f frame.Symbols) {
	d := rc.on(l).decoding[f.Scope]
	if d == nil || f.Start != d.dec.Len() {
		rc.env.Drop(step.DropUnexpected)
		return
	}
	rc.on(l).sessionEnd = rc.env.Now.Add(l.Timing.Stall)
	if d.max == 0 {
		d.max = max(1, routing.SymbolCap(f.Total, d.snap.Count, reconcile.MaxSymbols))
	}
	if d.snap.Broken {
		rc.requestList(l, f.Scope)
		return
	}
	end := f.Start + len(f.Symbols)
	switch err := d.dec.Add(f.Symbols, rc.idx.Symbols(d.snap, f.Start, end)); {
	case errors.Is(err, reconcile.ErrInconsistent):
		l.Penalize(step.DropUnexpected)
		rc.requestList(l, f.Scope)
	case err != nil || !d.dec.Done() && end >= d.max:
		rc.requestList(l, f.Scope)
	case d.dec.Done():
		rc.decoded(l, f.Scope, d.dec)
	default:
		l.Send(frame.Ask{Scope: f.Scope, Start: end, Count: routing.NextBatch(end, min(l.PerFrame(13), d.max-end))})
	}
}

// requestList falls back to a plain list. The scope closes with its last OFFER.
func (rc *Reconciler) requestList(l *link.Link, s routing.Scope) { l.Send(frame.List{Scope: s}) }

// decoded asks for what is only there and queues what is only here.
func (rc *Reconciler) decoded(l *link.Link, s routing.Scope, dec *reconcile.Decoder) {
	rc.sendWants(l, s, rc.resolve(l, dec.Remote(), dec.Local()))
	rc.closeScope(l, s)
}

// resolve queues what is only here and returns what to ask for.
func (rc *Reconciler) resolve(l *link.Link, remote, local []uint64) (want []uint64) {
	there := make(map[uint64]bool, len(remote))
	for _, short := range remote {
		there[short] = true
		if slot := rc.idx.Lookup(short); slot != 0 {
			rc.router.SeenInSet(l, slot, short)
			rc.custody.HeldByPeer(l, slot)
		} else if !rc.links.Avoided(l.Peer, short) && rc.claim(l, short) {
			want = append(want, short)
		}
	}
	for _, short := range local {
		slot := rc.idx.Lookup(short)
		if slot == 0 || rc.inTransit(l, slot) || rc.leftToUrgentOffer(l, slot) {
			continue // deleted since, or already in transit
		}
		e := rc.idx.Entry(slot)
		if e.State == index.Purged || e.State == index.Held && !there[rc.env.Config.Salt.Short(e.ID, true)] {
			rc.supply(l, slot)
		}
	}
	return want
}

// supply sends an entry that a neighbour lacks. A node that joins a wireless group reconciles
// with all members at once and would get a copy from each, so there it is only offered, unless urgent.
func (rc *Reconciler) supply(l *link.Link, slot uint32) {
	e := rc.idx.Entry(slot)
	hurry := e.Served() >= bundle.Immediate || e.Is(index.FlagUrgent) || l.Peer.Serves(rc.tags.Hash(e.Tag))
	if hurry || l.Fast() || !l.Supports(frame.FeatureGather) || rc.links.NumReady() <= 2 || rc.outbox.OffersFull(l) {
		rc.outbox.PushMissing(l, slot)
		return
	}
	e.Has &^= l.Bit
	rc.outbox.Offer(l, slot)
}

// inTransit reports whether a neighbour has been sent something and has not
// answered yet.
func (rc *Reconciler) inTransit(l *link.Link, slot uint32) bool {
	if rc.idx.Entry(slot).Has&l.Bit == 0 {
		return false
	}
	_, _, sending := rc.transfer.Sending(l, rc.idx.Ref(slot))
	return sending
}

func (rc *Reconciler) sendWants(l *link.Link, s routing.Scope, want []uint64) {
	for first := true; first || len(want) > 0; first = false {
		n := min(len(want), frame.MaxShorts)
		l.Send(frame.Want{Scope: s, Last: n == len(want), Shorts: want[:n]})
		want = want[n:]
	}
}

// receivedWant queues what is asked for and says what is not here.
func (rc *Reconciler) receivedWant(l *link.Link, f frame.Want) {
	ls := rc.on(l)
	var gone frame.Gone
	for _, short := range f.Shorts {
		slot := rc.idx.Lookup(short)
		if slot == 0 {
			gone.Shorts = append(gone.Shorts, short)
			continue
		}
		switch rc.idx.Entry(slot).State {
		case index.Held, index.Purged, index.Purging:
			rc.outbox.PushMissing(l, slot)
		default:
			gone.Shorts = append(gone.Shorts, short)
		}
	}
	if len(gone.Shorts) > 0 {
		l.Send(gone)
	}
	if f.Last && ls.streaming[f.Scope] != nil {
		rc.idx.Release(ls.streaming[f.Scope])
		ls.streaming[f.Scope] = nil
		ls.sessionEnd = rc.env.Now.Add(l.Timing.Stall)
	}
	rc.streamDone(l)
}

// streamDone ends the streamer's part when no scope is open.
func (rc *Reconciler) streamDone(l *link.Link) {
	if l.IsDecoder() || !rc.inSession(l) {
		return
	}
	for _, s := range rc.on(l).streaming {
		if s != nil {
			return
		}
	}
	rc.on(l).sessionEnd = step.Never
}
