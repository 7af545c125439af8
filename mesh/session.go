package mesh

import (
	"errors"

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

func (l *link) inSession() bool { return l.sessionEnd != never }

func (m *Machine) startSession(l *link) {
	m.dropSession(l)
	m.count.Sessions++
	l.sessionEnd = m.now.Add(l.pace.stall)
	f := scopesFrame{Prints: m.sets.prints()}
	var snaps [routing.Scopes]*snapshot
	for s := range l.decoding {
		snaps[s] = m.sets.snap(routing.Scope(s))
		l.decoding[s] = &decoding{snap: snaps[s], dec: reconcile.NewDecoder(reconcile.MaxSymbols)}
	}
	m.addPending(&snaps)
	m.send(l, f)
}

// endSession closes a reconciliation and says when the next may begin: later
// each time, as long as none changes anything.
func (m *Machine) endSession(l *link) {
	m.dropSession(l)
	m.backOff(l)
	if !m.level(l) {
		m.checkIn(l, l.pace.settle)
	}
}

// backOff lets the next comparison wait: longer each time.
func (m *Machine) backOff(l *link) {
	l.notBefore, l.gather.compared = m.now.Add(l.backoff), m.roots(l)
	l.backoff = min(2*l.backoff, maxBackoff)
}

func (m *Machine) dropSession(l *link) {
	for s := range l.decoding {
		if d := l.decoding[s]; d != nil {
			m.sets.drop(d.snap)
			l.decoding[s] = nil
		}
		m.sets.drop(l.streaming[s])
		l.streaming[s] = nil
	}
	l.sessionEnd = never
}

func (m *Machine) closeScope(l *link, s routing.Scope) {
	if d := l.decoding[s]; d != nil {
		m.sets.drop(d.snap)
		l.decoding[s] = nil
	}
	for _, d := range l.decoding {
		if d != nil {
			return
		}
	}
	m.endSession(l)
}

// perFrame is how many things of n bytes go into one counted frame.
func (l *link) perFrame(n int) int { return min(max(l.chunk()/n, 16), maxBatch) }

// receivedScopes begins to stream.
func (m *Machine) receivedScopes(l *link, f scopesFrame) {
	if m.decodes(l) {
		m.blame(l, DropUnexpected)
		return
	}
	m.dropSession(l)
	var d differFrame
	mine := m.sets.prints()
	for s := range routing.Scopes {
		if mine[s] == f.Prints[s] {
			continue
		}
		d.Mask |= 1 << s
		if routing.SymbolCap(mine[s].Count, f.Prints[s].Count, reconcile.MaxSymbols) == 0 {
			m.list(l, s)
			continue
		}
		l.streaming[s] = m.sets.snap(s)
	}
	m.addPending(&l.streaming)
	for s, snap := range l.streaming {
		if snap != nil {
			m.stream(l, routing.Scope(s), 0, routing.FirstBatch(mine[s].Count, f.Prints[s].Count, l.perFrame(13)))
		}
	}
	l.sessionEnd = m.now.Add(l.pace.stall)
	l.dirty = true
	m.send(l, d)
}

// stream sends count symbols from start on.
func (m *Machine) stream(l *link, s routing.Scope, start, count int) {
	snap := l.streaming[s]
	end := min(start+min(count, l.perFrame(13)), reconcile.MaxSymbols)
	if snap.broken || end <= start {
		m.list(l, s)
		return
	}
	l.ctl = append(l.ctl, symbolsFrame{Scope: s, Start: start, Total: snap.count, Symbols: m.symbols(snap, start, end)})
	l.dirty = true
}

func (m *Machine) receivedAsk(l *link, f askFrame) {
	if l.streaming[f.Scope] == nil || len(l.ctl) > 2*int(routing.Scopes) {
		m.drop(DropUnexpected)
		return
	}
	l.sessionEnd = m.now.Add(l.pace.stall)
	m.stream(l, f.Scope, f.Start, f.Count)
}

func (m *Machine) receivedList(l *link, f listFrame) {
	if m.decodes(l) {
		m.blame(l, DropUnexpected)
		return
	}
	m.list(l, f.Scope)
	l.dirty = true
}

// list offers all of a scope instead of streaming it.
func (m *Machine) list(l *link, s routing.Scope) {
	m.sets.drop(l.streaming[s])
	l.streaming[s] = nil
	m.count.Lists++
	l.addWalk(&walk{kind: walkList, scope: s})
}

// receivedDiffer closes the scopes that the streamer found equal.
func (m *Machine) receivedDiffer(l *link, f differFrame) {
	if !m.decodes(l) || !l.inSession() {
		m.drop(DropUnexpected)
		return
	}
	for s := range routing.Scopes {
		if f.Mask&(1<<s) == 0 && l.inSession() {
			m.closeScope(l, s)
		}
	}
}

func (m *Machine) receivedSymbols(l *link, f symbolsFrame) {
	d := l.decoding[f.Scope]
	if d == nil || f.Start != d.dec.Len() {
		m.drop(DropUnexpected)
		return
	}
	l.sessionEnd = m.now.Add(l.pace.stall)
	if d.max == 0 {
		d.max = max(1, routing.SymbolCap(f.Total, d.snap.count, reconcile.MaxSymbols))
	}
	if d.snap.broken {
		m.giveUp(l, f.Scope)
		return
	}
	end := f.Start + len(f.Symbols)
	switch err := d.dec.Add(f.Symbols, m.symbols(d.snap, f.Start, end)); {
	case errors.Is(err, reconcile.ErrInconsistent):
		m.blame(l, DropUnexpected)
		m.giveUp(l, f.Scope)
	case err != nil || !d.dec.Done() && end >= d.max:
		m.giveUp(l, f.Scope)
	case d.dec.Done():
		m.decoded(l, f.Scope, d.dec)
	default:
		m.send(l, askFrame{Scope: f.Scope, Start: end, Count: routing.NextBatch(end, min(l.perFrame(13), d.max-end))})
	}
}

// giveUp asks for the plain list. The scope closes with its last offer.
func (m *Machine) giveUp(l *link, s routing.Scope) { m.send(l, listFrame{s}) }

// decoded asks for what is only there and queues what is only here.
func (m *Machine) decoded(l *link, s routing.Scope, dec *reconcile.Decoder) {
	m.sendWants(l, s, m.resolve(l, dec.Remote(), dec.Local()))
	m.closeScope(l, s)
}

// resolve queues what is only here and returns what to ask for.
func (m *Machine) resolve(l *link, remote, local []uint64) (want []uint64) {
	there := make(map[uint64]bool, len(remote))
	for _, short := range remote {
		there[short] = true
		if slot := m.idx.byShort[short]; slot != 0 {
			m.differs(l, slot, short)
			m.stillHeld(l, slot)
		} else if !m.avoided(l.peer, short) && m.ask(l, short) {
			want = append(want, short)
		}
	}
	for _, short := range local {
		slot := m.idx.byShort[short]
		if slot == 0 || m.underway(l, slot) {
			continue // gone since, or there before long
		}
		e := &m.idx.entries[slot]
		if e.state == purged || e.state == held && !there[m.idx.salt.Short(e.id, true)] {
			m.supply(l, slot)
		}
	}
	return want
}

// supply gives a neighbour what a comparison found lacking there. Who joins a group on
// the air compares with all of it at once, and would get a copy from each: there it
// is offered, unless it is in a hurry.
func (m *Machine) supply(l *link, slot uint32) {
	e := &m.idx.entries[slot]
	hurry := e.served() >= bundle.Immediate || e.is(flagUrgent) || l.peer.serves(m.tags.hash(m, e.tag))
	if hurry || l.info.Class == cla.LAN || !m.gathers(l) || m.readyLinks() <= 2 || len(l.live) >= maxQueued {
		m.want(l, slot)
		return
	}
	e.has &^= l.bit
	m.offerLive(l, slot)
}

// underway reports whether a neighbour has been sent something and has not
// answered yet.
func (m *Machine) underway(l *link, slot uint32) bool {
	if m.idx.entries[slot].has&l.bit == 0 {
		return false
	}
	at := m.idx.ref(slot)
	for _, o := range l.unacked { // at most one is of this bundle
		if o.at == at {
			return true
		}
	}
	return false
}

func (m *Machine) sendWants(l *link, s routing.Scope, want []uint64) {
	for first := true; first || len(want) > 0; first = false {
		n := min(len(want), maxShorts)
		m.send(l, wantFrame{Scope: s, Last: n == len(want), Shorts: want[:n]})
		want = want[n:]
	}
}

// receivedWant queues what is asked for and says what is not here.
func (m *Machine) receivedWant(l *link, f wantFrame) {
	var gone goneFrame
	for _, short := range f.Shorts {
		slot := m.idx.byShort[short]
		if slot == 0 {
			gone.Shorts = append(gone.Shorts, short)
			continue
		}
		switch m.idx.entries[slot].state {
		case held, purged, purging:
			m.want(l, slot)
		default:
			gone.Shorts = append(gone.Shorts, short)
		}
	}
	if len(gone.Shorts) > 0 {
		m.send(l, gone)
	}
	if f.Last && l.streaming[f.Scope] != nil {
		m.sets.drop(l.streaming[f.Scope])
		l.streaming[f.Scope] = nil
		l.sessionEnd = m.now.Add(l.pace.stall)
	}
	m.streamDone(l)
}

// streamDone ends the streamer's part when no scope is open.
func (m *Machine) streamDone(l *link) {
	if m.decodes(l) || !l.inSession() {
		return
	}
	for _, s := range l.streaming {
		if s != nil {
			return
		}
	}
	l.sessionEnd = never
}
