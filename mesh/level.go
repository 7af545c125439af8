package mesh

import (
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// How two nodes that both gather keep their sets equal:
//
//	one whose set moved         other
//	LEVEL (its root)       ->                           silence: ours is the same
//	                       <-   SUMS                    if not
//	SUMS (asks for more)   ->                           if they do not suffice
//	                       <-   SUMS ...
//	what the other lacks, WANT (what this one lacks) ->
//
// A difference of more than the sums can tell goes on with SCOPES.

// A gatherLink is what a link of two nodes that both gather has besides.
type gatherLink struct {
	worth    routing.Worth
	spare    Time // until when the link is taken not to be the only way to the neighbour
	rests    Time // before which no new root is told
	toldFull bool
	turned   bool       // the other way round than at first: see yields
	sums     []uint64   // the neighbour's, as far as told
	shown    int        // of ours, as far as told: it may ask for the next
	solveAt  Time       // not before this time again
	compared [2][8]byte // both roots when the sets were compared last
	answer   bool       // at once: FLASH came, or something goes there anyway
	offers   []ref      // that wait for others to go with
	offerAt  Time       // when they go
}

// gathers reports whether both ends of a link gather.
func (m *Machine) gathers(l *link) bool { return l.remote.Features&m.features()&featureGather != 0 }

// levelRoot is as much of a root as LEVEL tells.
func levelRoot(root [16]byte) [8]byte { return [8]byte(root[:8]) }

// level reports whether the sets of both sides are equal, as far as told.
func (m *Machine) level(l *link) bool {
	return levelRoot(l.remote.Root) == levelRoot(m.currentRoot())
}

// listLimit is how many ids two nodes that met before rather list than search
// for by sums.
const listLimit = 16

// lists reports whether so little has come since the last contact that both
// sides list it.
func (m *Machine) lists(l *link, arrivals uint64) bool {
	if m.gathers(l) {
		return arrivals <= listLimit
	}
	return routing.UseCursor(arrivals)
}

// yields is by how much this side lets the other go first, so that one LEVEL
// serves both. They take turns, beginning with the smaller id: who hears one
// learns how far it has the other's.
func (m *Machine) yields(l *link) time.Duration {
	if m.gathers(l) && m.decodes(l) != l.gather.turned {
		return l.pace.settle / 2
	}
	return 0
}

// rest lets the other links of a node have their turn. On a LAN comparing is what mends
// the tree, and costs nothing that is scarce.
func (l *link) rest(now Time, links int) {
	if l.info.Class != cla.LAN {
		l.gather.rests = now.Add(routing.Rest(links, l.pace.settle))
	}
}

// tellLevel says where this side stands. Whether there is room here goes with
// the root in a SYNC when it has changed.
func (m *Machine) tellLevel(l *link) {
	l.told, l.gather.turned = m.currentRoot(), !m.decodes(l)
	l.rest(m.now, m.readyLinks())
	if full := m.freeKiB() == 0; full != l.gather.toldFull {
		l.gather.toldFull = full
		m.send(l, syncFrame{Seq: m.settledSeq(), Root: l.told, FreeKiB: m.freeKiB()})
		return
	}
	m.send(l, levelFrame{Seq: m.settledSeq(), Root: levelRoot(l.told)})
}

func (m *Machine) receivedLevel(l *link, f levelFrame) {
	if !m.gathers(l) {
		m.blame(l, DropUnexpected)
		return
	}
	l.remote.Seq = f.Seq
	l.remote.Root = [16]byte{}
	copy(l.remote.Root[:], f.Root[:])
	if !m.level(l) {
		m.showSums(l)
		return
	}
	crossed := l.told == m.currentRoot() // both spoke at once: back to the first order
	l.told, l.syncAt, l.gather.turned = m.currentRoot(), never, m.decodes(l) && !crossed
	l.rest(m.now, m.readyLinks())
	// To say nothing says that ours is the same.
	m.inSync(l)
}

// showSums lets the neighbour find the difference, unless something is on its
// way that would change it, or the last comparisons were in vain.
func (m *Machine) showSums(l *link) {
	if l.inSession() {
		return // its end looks again
	}
	if m.roots(l) != l.gather.compared { // there may be more now than what the last comparisons could not settle
		l.notBefore = min(l.notBefore, m.now.Add(2*l.pace.settle))
	}
	if !l.quiet(m.now) || m.now < l.notBefore {
		m.checkIn(l, l.pace.settle)
		return
	}
	l.syncAt = never
	if !l.respray {
		l.checkAt = never
	}
	m.backOff(l)
	m.sendSums(l, 0)
}

// roots are where both sides stand, as far as told.
func (m *Machine) roots(l *link) [2][8]byte {
	return [2][8]byte{levelRoot(m.currentRoot()), levelRoot(l.remote.Root)}
}

// sendSums tells the next power sums from one on.
func (m *Machine) sendSums(l *link, from int) {
	sums := m.sums()
	l.gather.shown = routing.NextSums(from)
	m.send(l, sumsFrame{From: from, Sums: sums[from:l.gather.shown]})
}

// sums returns the power sums of all scopes together. What is just being
// written counts as held: it need not come again.
func (m *Machine) sums() (all reconcile.Sums) {
	for _, sk := range m.sets.sketch {
		one := sk.Sums()
		all.Add(&one)
	}
	if m.writing == 0 {
		return all
	}
	for _, e := range m.idx.all() {
		if e.state == pending && !e.is(flagBack) && m.idx.scope(e) < routing.Scopes {
			all.Toggle(m.idx.setShort(e))
		}
	}
	return all
}

func (m *Machine) receivedSums(l *link, f sumsFrame) {
	if !m.gathers(l) {
		m.blame(l, DropUnexpected)
		return
	}
	switch {
	case len(f.Sums) == 0 && (f.From == 0 || f.From != l.gather.shown):
		m.drop(DropUnexpected)
		return
	case len(f.Sums) == 0 && f.From < reconcile.MaxSums:
		m.sendSums(l, f.From)
		return
	case len(f.Sums) == 0: // it could not tell the difference
		l.gather.shown = 0
		m.searchOn(l)
		return
	case f.From == 0 && m.now < l.gather.solveAt:
		m.checkIn(l, l.pace.settle) // solving takes time, which a neighbour may not have at will
		return
	case f.From == 0:
		l.gather.solveAt = m.now.Add(l.pace.settle / 4)
		l.gather.sums = nil
	case f.From != len(l.gather.sums):
		m.drop(DropUnexpected)
		return
	}
	l.told = [16]byte{} // it was not the neighbour's
	l.gather.sums = append(l.gather.sums, f.Sums...)
	mine := m.sums()
	diff := make([]uint64, len(l.gather.sums))
	for i := range diff {
		diff[i] = l.gather.sums[i] ^ mine[i]
	}
	items, ok := reconcile.Solve(diff)
	if ok {
		l.gather.sums = nil
		m.exchange(l, items)
		return
	}
	if len(l.gather.sums) == reconcile.MaxSums && m.decodes(l) {
		m.searchOn(l)
		return
	}
	m.send(l, sumsFrame{From: len(l.gather.sums)})
}

// searchOn looks for a difference that is too large for sums.
func (m *Machine) searchOn(l *link) {
	l.gather.sums = nil
	if m.decodes(l) && !l.inSession() {
		m.startSession(l)
	}
}

// exchange sends what only this side has and asks for the rest.
func (m *Machine) exchange(l *link, items []uint64) {
	var remote, local []uint64
	for _, short := range items {
		slot := m.idx.byShort[short]
		e := &m.idx.entries[slot]
		if slot != 0 && (e.is(flagInSet) || e.state == pending && !e.is(flagBack)) && m.idx.setShort(e) == short {
			local = append(local, short)
		} else {
			remote = append(remote, short)
		}
	}
	if want := m.resolve(l, remote, local); len(want) > 0 {
		m.send(l, wantFrame{Shorts: want})
	}
	m.backOff(l)
	m.checkIn(l, 3*l.pace.settle) // both will have told their new root
}
