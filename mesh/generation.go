package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// A new generation of the network secret comes to one node after the other. Short
// ids and hashes of tags are made with its salt, so each end of a link says when it
// has gone over (GENERATION). Between the word of one and that of the other they
// name bundles by full ids and compare nothing. What was under way goes on.

// generationFrame is an end's word.
type generationFrame struct {
	Generation uint64
	Mark       uint32 // of the salt
	Seq        uint64
	Root       [16]byte
	FreeKiB    uint64
	Coming     []uint64 // short ids of what is on its way to the receiver
}

func (generationFrame) kind() byte { return typeGeneration }

// terms are what short ids and hashes of tags are made under.
type terms struct {
	generation uint64
	mark       uint32 // of the salt: two admins may have made a generation each
}

func termsOf(generation uint64, salt reconcile.Salt) terms {
	return terms{generation, uint32(salt.Hash(nil))}
}

// A former generation is remembered for what was asked for under it, and its short
// ids until all neighbours have gone over.
type former struct {
	terms
	salt    reconcile.Salt
	byShort map[uint64]uint32
	until   Time
}

// apartMost is how long a neighbour at another generation may take to go over before
// it is told everything by full ids.
const apartMost = 30 * time.Second

// maxFormer bounds the generations that are remembered.
const maxFormer = 4

// A turn is how the two ends of a link stand.
type turn struct {
	theirs   terms
	said     terms    // ours, as the neighbour knows
	coming   []uint64 // what the neighbour has on its way here, by their short ids
	compared bool     // the sets were compared on this link, or told in full
	by       Time     // when the link is closed if the other end has not gone over
}

// features is what STATE tells of this node.
func (m *Machine) features() uint64 {
	switch {
	case m.cfg.Blind && m.cfg.ReadsAll:
		return featureRoute // it gets no network secrets
	case m.cfg.Blind:
		return featureSwarm // a stick: see routes
	}
	const all = featureDirect | featureGather | featureGeneration | featureRoute | featureRecall | featureSwarm | featureSeries
	if m.cfg.Live {
		return all | featureLive
	}
	return all
}

// turns reports whether a link outlasts a change of generation.
func (m *Machine) turns(l *link) bool { return l.remote.Features&m.features()&featureGeneration != 0 }

// agrees reports whether both ends are at one generation, so that short ids and
// roots of one mean the same to the other.
func (m *Machine) agrees(l *link) bool { return l.turn.theirs == m.terms }

// changeGeneration goes over to another generation of the network secret. Links to
// neighbours that cannot do that in place are closed, to be made anew.
func (m *Machine) changeGeneration(in GenerationChanged) {
	next := termsOf(in.Generation, in.Salt)
	if next == m.terms {
		return
	}
	before := former{terms: m.terms, salt: m.cfg.Salt, byShort: m.idx.byShort, until: m.now.Add(patience(cla.LAN))}
	for _, l := range m.slots {
		if l != nil {
			m.stopComparing(l)
			l.carry.asked, l.carry.leads = map[uint32]Time{}, map[uint32]routing.Lead{}
			before.until = max(before.until, m.now.Add(patience(l.info.Class)))
		}
	}
	m.formers = append([]former{before}, m.formers[:min(len(m.formers), maxFormer-1)]...)
	m.cfg.Salt, m.cfg.Generation, m.terms = in.Salt, in.Generation, next
	m.idx.resalt(in.Salt)
	m.resetSets()
	m.rehash(before.salt)
	for _, l := range m.slots {
		switch {
		case l == nil || !l.ready: // receivedState sees to it
		case m.turns(l):
			m.tellGeneration(l)
		default:
			m.hangup(l, "new generation of the network secret")
		}
	}
	if m.tags.begun && !m.cfg.Opsec {
		m.retell()
	}
	for _, l := range m.slots {
		if l != nil && l.ready && m.agrees(l) {
			m.inStep(l)
		}
	}
}

// tellGeneration says that this node has gone over.
func (m *Machine) tellGeneration(l *link) {
	l.told, l.turn.said = m.currentRoot(), m.terms
	m.send(l, generationFrame{
		Generation: m.terms.generation, Mark: m.terms.mark, Seq: m.settledSeq(), Root: l.told, FreeKiB: m.freeKiB(), Coming: m.coming(l),
	})
	if !m.agrees(l) {
		l.turn.by = m.now.Add(l.pace.stall)
	}
}

// coming lists what waits for a neighbour, so that it asks nobody else for that. A
// thin link has room for the first only.
func (m *Machine) coming(l *link) (shorts []uint64) {
	add := func(at ref) {
		if e := m.idx.at(at); e != nil && len(shorts) < l.perFrame(8) {
			shorts = append(shorts, m.idx.setShort(e))
		}
	}
	for level := range l.queue {
		if o := l.active[level]; o != nil {
			add(o.at)
		}
		for _, o := range l.reserved[level] {
			add(o.at)
		}
		for _, q := range l.queue[level] {
			if e := m.idx.at(q.at); e != nil && e.has&l.bit == 0 {
				add(q.at)
			}
		}
	}
	return shorts
}

// receivedTerms takes the generation that a neighbour's STATE tells, and reports
// whether the link goes on: ours may have changed since our own STATE.
func (m *Machine) receivedTerms(l *link) bool {
	l.turn.theirs = terms{l.remote.Generation, l.remote.Mark}
	if m.turns(l) {
		if l.turn.said != m.terms {
			m.tellGeneration(l)
			m.tellTags(l)
		}
		return true
	}
	if l.turn.theirs.generation == m.terms.generation {
		l.turn.theirs = m.terms
	}
	if l.turn.said != m.terms {
		m.hangup(l, "new generation of the network secret")
		return false
	}
	return true
}

// receivedGeneration notes that a neighbour has gone over.
func (m *Machine) receivedGeneration(l *link, f generationFrame) {
	next := terms{f.Generation, f.Mark}
	if !m.turns(l) || next == l.turn.theirs || next.generation < l.turn.theirs.generation {
		m.blame(l, DropUnexpected)
		return
	}
	m.stopComparing(l) // as the neighbour has
	l.turn.theirs, l.turn.coming = next, f.Coming
	l.remote.Seq, l.remote.Root, l.remote.FreeKiB = f.Seq, f.Root, f.FreeKiB
	if m.agrees(l) {
		m.inStep(l)
		return
	}
	l.turn.by = m.now.Add(l.pace.stall)
}

// stopComparing ends what tells sets by their short ids.
func (m *Machine) stopComparing(l *link) {
	m.dropSession(l)
	l.ctl, l.gather.sums = nil, nil
}

// inStep goes on when both ends are at one generation.
func (m *Machine) inStep(l *link) {
	for _, short := range l.turn.coming {
		if m.idx.byShort[short] == 0 {
			m.ask(l, short)
		}
	}
	l.turn.by, l.turn.coming = never, nil
	l.backoff, l.notBefore, l.dirty = l.pace.settle, m.now, true
	m.tellRoot(l)
	m.judgeRoots(l)
	m.offerReaders(l) // what came while its tags could not be read
	if !l.turn.compared {
		l.turn.compared = true
		m.checkIn(l, 0)
	}
	apart := func(l *link) bool { return l != nil && l.ready && !m.agrees(l) }
	if !slices.ContainsFunc(m.slots[:], apart) {
		for i := range m.formers {
			m.formers[i].byShort = nil
		}
	}
}

// tellAll offers everything by its full id to a neighbour that stays at another
// generation, once on each link.
func (m *Machine) tellAll(l *link) {
	if l.turn.compared {
		return
	}
	l.turn.compared, l.dirty = true, true
	for s := range routing.Scopes {
		l.addWalk(&walk{kind: walkList, scope: s})
	}
}

// fromBefore makes a frame of a neighbour that has not gone over yet, or that we do
// not follow yet, one that can be read here; nil if there is nothing in it.
func (m *Machine) fromBefore(l *link, f Frame) Frame {
	switch f := f.(type) {
	case scopesFrame, differFrame, askFrame, symbolsFrame, listFrame, levelFrame, sumsFrame:
		return nil // of a comparison that has ended
	case syncFrame:
		l.remote.FreeKiB = f.FreeKiB
		return nil
	case offerFrame:
		f.Shorts = m.renamed(l, f.Shorts)
		return f
	case wantFrame:
		f.Shorts = m.renamed(l, f.Shorts)
		return f
	}
	return f
}

// renamed puts the short ids of now in the place of former ones. What is not known
// here keeps its own.
func (m *Machine) renamed(l *link, shorts []uint64) []uint64 {
	i := slices.IndexFunc(m.formers, func(f former) bool { return f.terms == l.turn.theirs })
	if i < 0 || len(shorts) == 0 {
		return shorts
	}
	f, out := &m.formers[i], slices.Clone(shorts)
	for k, short := range shorts {
		slot := f.byShort[short]
		if slot == 0 {
			continue
		}
		switch id := m.idx.entries[slot].id; short { // the slot may be another's by now
		case f.salt.Short(id, false):
			out[k] = m.idx.short(id)
		case f.salt.Short(id, true):
			out[k] = m.idx.salt.Short(id, true)
		}
	}
	return out
}

// answeredBefore notes that something came which was asked for under a former
// generation.
func (m *Machine) answeredBefore(id bundle.ID) {
	for i := range m.formers {
		m.unasked(m.formers[i].salt.Short(id, false))
		m.unasked(m.formers[i].salt.Short(id, true))
	}
}

// forgetFormer ends the memory of former generations in time. What was asked for
// then and has not come is asked for anew.
func (m *Machine) forgetFormer() {
	m.formers = slices.DeleteFunc(m.formers, func(f former) bool { return m.now >= f.until })
	m.askedAt = m.now
	m.unaskLate()
}

// formerEnds is when forgetFormer has something to do.
func (m *Machine) formerEnds() Time {
	at := never
	for i := range m.formers {
		at = min(at, m.formers[i].until)
	}
	return at
}

// rehash makes what neighbours told of their tags readable under the new salt, as
// far as bundles here have such tags. Those that have gone over before did so
// themselves; those that follow will tell anew.
func (m *Machine) rehash(before reconcile.Salt) {
	readers := map[uint32][]*peer{} // by the former hash
	for _, p := range m.peers {
		old := p.tags
		p.shun = nil
		if m.atNew(p) {
			continue
		}
		p.tags = nil
		for _, hash := range old {
			readers[hash] = append(readers[hash], p)
		}
	}
	for _, e := range m.idx.all() {
		if len(readers) == 0 {
			break
		}
		was := uint32(before.Hash(e.tag[:]) >> 32)
		for _, p := range readers[was] {
			p.tags = append(p.tags, m.tags.hash(m, e.tag))
		}
		delete(readers, was)
	}
	for _, p := range m.peers {
		slices.Sort(p.tags)
		p.setTags(p.tags)
	}
}

// atNew reports whether a neighbour was at the new generation before this node.
func (m *Machine) atNew(p *peer) bool {
	return slices.ContainsFunc(m.slots[:], func(l *link) bool { return l != nil && l.peer == p && l.ready && m.agrees(l) })
}

// resalt works out all short ids anew. Two bundles that get the same one, by a
// chance of 3e-10 at 100,000 bundles, stay: only one of them can be compared.
func (x *index) resalt(salt reconcile.Salt) {
	x.salt = salt
	x.byShort = make(map[uint64]uint32, len(x.byShort))
	for slot, e := range x.all() {
		x.byShort[x.short(e.id)] = slot
		if e.state == purged {
			x.alias(slot)
		}
	}
}

// resetSets builds the sets of all scopes anew from the index.
func (m *Machine) resetSets() {
	m.sets = newSets()
	for _, e := range m.idx.all() {
		if e.is(flagInSet) {
			m.sets.change(m.idx.scope(e), m.idx.setShort(e), 1)
		}
	}
	m.rootStale = true
}
