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
	said     terms    // ours, as the neighbour knows
	coming   []uint64 // what the neighbour has on its way here, by their short ids
	compared bool     // the sets were compared on this link, or told in full
	by       Time     // when the link is closed if the other end has not gone over
}

// features is what STATE tells of this node.
func (env *env) features() uint64 {
	switch {
	case env.cfg.Blind && env.cfg.ReadsAll:
		return featureRoute // it gets no network secrets
	case env.cfg.Blind:
		return featureSwarm // a USB drive takes what fits and is soon gone, so it is not invited
	}
	const all = featureDirect | featureGather | featureGeneration | featureRoute | featureRecall | featureSwarm | featureSeries
	if env.cfg.Live {
		return all | featureLive
	}
	return all
}

// agrees reports whether both ends are at one generation, so that short ids and
// roots of one mean the same to the other.
func (l *link) agrees() bool { return l.theirs == l.env.terms }

// changeGeneration goes over to another generation of the network secret. Links to
// neighbours that cannot do that in place are closed, to be made anew.
func (rc *reconciler) changeGeneration(number uint64, salt reconcile.Salt) {
	if termsOf(number, salt) == rc.env.terms {
		return
	}
	before := former{terms: rc.env.terms, salt: rc.env.cfg.Salt, until: rc.env.now.Add(patience(cla.LAN))}
	for l := range rc.links.all() {
		rc.stopComparing(l)
		rc.router.forgetLeads(l)
		before.until = max(before.until, rc.env.now.Add(patience(l.info.Class)))
	}
	rc.env.setGeneration(number, salt)
	before.byShort = rc.idx.resalt()
	rc.formers = append([]former{before}, rc.formers[:min(len(rc.formers), maxFormer-1)]...)
	rc.tags.rehash(before.salt)
	for l := range rc.links.ready() { // the others are handled when their STATE arrives
		if l.supports(featureGeneration) {
			rc.tellGeneration(l)
		} else {
			l.hangup("new generation of the network secret")
		}
	}
	rc.tags.readvertise()
	for l := range rc.links.ready() {
		if l.agrees() {
			rc.inStep(l)
		}
	}
}

// tellGeneration says that this node has gone over.
func (rc *reconciler) tellGeneration(l *link) {
	ls := rc.on(l)
	ls.told, ls.turn.said = rc.idx.currentRoot(), rc.env.terms
	l.send(generationFrame{
		Generation: rc.env.terms.generation, Mark: rc.env.terms.mark, Seq: rc.idx.settledSeq(), Root: ls.told, FreeKiB: rc.idx.freeKiB(), Coming: rc.transfer.coming(l),
	})
	if !l.agrees() {
		ls.turn.by = rc.env.now.Add(l.pace.stall)
	}
}

// coming lists what waits for a neighbour, so that it asks nobody else for that. A
// thin link has room for the first only.
func (tr *transfers) coming(l *link) (shorts []uint64) {
	add := func(at ref) {
		if e := tr.idx.at(at); e != nil && len(shorts) < l.perFrame(8) {
			shorts = append(shorts, tr.idx.setShort(e))
		}
	}
	for level := range routing.Levels {
		if o := tr.on(l).active[level]; o != nil {
			add(o.at)
		}
		for _, o := range tr.on(l).reserved[level] {
			add(o.at)
		}
		for at := range tr.outbox.queued(l, level) {
			if e := tr.idx.at(at); e != nil && e.has&l.bit == 0 {
				add(at)
			}
		}
	}
	return shorts
}

// receivedTerms takes the generation that a neighbour's STATE tells, and reports
// whether the link goes on: ours may have changed since our own STATE.
func (rc *reconciler) receivedTerms(l *link) bool {
	if l.supports(featureGeneration) {
		if rc.on(l).turn.said != rc.env.terms {
			rc.tellGeneration(l)
			rc.tags.tellTags(l)
		}
		return true
	}
	if l.theirs.generation == rc.env.terms.generation {
		l.theirs = rc.env.terms
	}
	if rc.on(l).turn.said != rc.env.terms {
		l.hangup("new generation of the network secret")
		return false
	}
	return true
}

// receivedGeneration notes that a neighbour has gone over.
func (rc *reconciler) receivedGeneration(l *link, f generationFrame) {
	next := terms{f.Generation, f.Mark}
	if !l.supports(featureGeneration) || next == l.theirs || next.generation < l.theirs.generation {
		l.blame(DropUnexpected)
		return
	}
	rc.stopComparing(l) // as the neighbour has
	l.theirs, rc.on(l).turn.coming = next, f.Coming
	l.remote.Seq, l.remote.Root, l.remote.FreeKiB = f.Seq, f.Root, f.FreeKiB
	if l.agrees() {
		rc.inStep(l)
		return
	}
	rc.on(l).turn.by = rc.env.now.Add(l.pace.stall)
}

// stopComparing ends what tells sets by their short ids.
func (rc *reconciler) stopComparing(l *link) {
	rc.dropSession(l)
	rc.on(l).ctl, rc.on(l).gather.sums = nil, nil
}

// inStep goes on when both ends are at one generation.
func (rc *reconciler) inStep(l *link) {
	ls := rc.on(l)
	for _, short := range ls.turn.coming {
		if rc.idx.lookup(short) == 0 {
			rc.ask(l, short)
		}
	}
	ls.turn.by, ls.turn.coming = never, nil
	l.resetBackoff()
	l.endBackoffIn(0)
	l.dirty = true
	rc.tellRoot(l)
	rc.judgeRoots(l)
	rc.outbox.offerReaders(l) // what came while its tags could not be read
	if !ls.turn.compared {
		ls.turn.compared = true
		rc.checkIn(l, 0)
	}
	apart := func(l *link) bool { return l.ready && !l.agrees() }
	if !rc.links.any(apart) {
		for i := range rc.formers {
			rc.formers[i].byShort = nil
		}
	}
}

// tellAll offers everything by its full id to a neighbour that stays at another
// generation, once on each link.
func (rc *reconciler) tellAll(l *link) {
	if rc.on(l).turn.compared {
		return
	}
	rc.on(l).turn.compared, l.dirty = true, true
	for s := range routing.Scopes {
		rc.outbox.addWalk(l, &walk{kind: walkList, scope: s})
	}
}

// fromBefore makes a frame of a neighbour that has not gone over yet, or that we do
// not follow yet, one that can be read here; nil if there is nothing in it.
func (rc *reconciler) fromBefore(l *link, f Frame) Frame {
	switch f := f.(type) {
	case scopesFrame, differFrame, askFrame, symbolsFrame, listFrame, levelFrame, sumsFrame:
		return nil // of a comparison that has ended
	case syncFrame:
		l.remote.FreeKiB = f.FreeKiB
		return nil
	case offerFrame:
		f.Shorts = rc.renamed(l, f.Shorts)
		return f
	case wantFrame:
		f.Shorts = rc.renamed(l, f.Shorts)
		return f
	}
	return f
}

// renamed puts the short ids of now in the place of former ones. What is not known
// here keeps its own.
func (rc *reconciler) renamed(l *link, shorts []uint64) []uint64 {
	i := slices.IndexFunc(rc.formers, func(f former) bool { return f.terms == l.theirs })
	if i < 0 || len(shorts) == 0 {
		return shorts
	}
	f, out := &rc.formers[i], slices.Clone(shorts)
	for k, short := range shorts {
		slot := f.byShort[short]
		if slot == 0 {
			continue
		}
		switch id := rc.idx.entry(slot).id; short { // the slot may be another's by now
		case f.salt.Short(id, false):
			out[k] = rc.idx.short(id)
		case f.salt.Short(id, true):
			out[k] = rc.env.cfg.Salt.Short(id, true)
		}
	}
	return out
}

// answeredBefore notes that something came which was asked for under a former
// generation.
func (rc *reconciler) answeredBefore(id bundle.ID) {
	for i := range rc.formers {
		rc.unasked(rc.formers[i].salt.Short(id, false))
		rc.unasked(rc.formers[i].salt.Short(id, true))
	}
}

// forgetFormer ends the memory of former generations in time. What was asked for
// then and has not come is asked for anew.
func (rc *reconciler) forgetFormer() {
	if rc.env.now < rc.formerEnds() {
		return
	}
	rc.formers = slices.DeleteFunc(rc.formers, func(f former) bool { return rc.env.now >= f.until })
	rc.expireRequests()
}

// formerEnds is when forgetFormer has something to do.
func (rc *reconciler) formerEnds() Time {
	at := never
	for i := range rc.formers {
		at = min(at, rc.formers[i].until)
	}
	return at
}

// rehash makes what neighbours told of their tags readable under the new salt, as
// far as bundles here have such tags. Those that have gone over before did so
// themselves; those that follow will tell anew.
func (w *served) rehash(before reconcile.Salt) {
	readers := map[uint32][]*peer{} // by the former hash
	for _, p := range w.links.others() {
		old := p.tags
		p.clearAvoided()
		if w.atNew(p) {
			continue
		}
		p.tags = nil
		for _, hash := range old {
			readers[hash] = append(readers[hash], p)
		}
	}
	for _, e := range w.idx.all() {
		if len(readers) == 0 {
			break
		}
		was := uint32(before.Hash(e.tag[:]) >> 32)
		for _, p := range readers[was] {
			p.tags = append(p.tags, w.hash(e.tag))
		}
		delete(readers, was)
	}
	for _, p := range w.links.others() {
		slices.Sort(p.tags)
		p.setTags(p.tags)
	}
}

// atNew reports whether a neighbour was at the new generation before this node.
func (w *served) atNew(p *peer) bool {
	return w.links.any(func(l *link) bool { return l.peer == p && l.ready && l.agrees() })
}

// resalt recomputes all short ids and sets after a change of generation, and returns the
// slots by their previous short ids. If two bundles now collide, both stay, but only one
// can be reconciled.
func (x *index) resalt() (previous map[uint64]uint32) {
	previous = x.byShort
	x.byShort = make(map[uint64]uint32, len(previous))
	x.sets, x.rootStale = newSets(), true
	for slot, e := range x.all() {
		x.byShort[x.short(e.id)] = slot
		if e.state == purged {
			x.alias(slot)
		}
		if e.is(flagInSet) {
			x.sets.change(x.scope(e), x.setShort(e), 1)
		}
	}
	return previous
}
