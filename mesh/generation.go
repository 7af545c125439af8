package mesh

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// A new generation of the network secret reaches the nodes one by one. Short ids and tag
// hashes depend on its salt, so each end of a link sends GENERATION when it switches. While
// only one has switched, they use full ids and compare nothing. Running transfers continue.

// generationFrame announces that the sender has switched to another generation of the network
// secret.
type generationFrame struct {
	Generation uint64
	Mark       uint32 // of the salt
	Seq        uint64
	Root       [16]byte
	FreeKiB    uint64
	Coming     []uint64 // short ids of what is on its way to the receiver
}

func (generationFrame) kind() byte { return typeGeneration }

// A terms identifies a version of the network secret, whose salt determines short ids and tag
// hashes.
type terms struct {
	number uint64
	mark   uint32 // hash of the salt: two admins may each have issued the same number
}

// termsOf returns the generation with the given number and salt.
func termsOf(generation uint64, salt reconcile.Salt) terms {
	return terms{generation, uint32(salt.Hash(nil))}
}

// A former generation is kept for the requests made under it. Its short ids are kept until all
// neighbours have switched.
type former struct {
	terms
	salt    reconcile.Salt
	byShort map[uint64]uint32
	until   Time
}

// apartMost is how long a neighbour may stay at another generation before it is offered
// everything by full id.
const apartMost = 30 * time.Second

// maxFormer bounds the generations that are remembered.
const maxFormer = 4

// A turn tracks a change of generation on one link.
type turn struct {
	announced terms    // our generation as the neighbour knows it
	coming    []uint64 // short ids of what the neighbour is about to send
	compared  bool     // the sets were compared or listed on this link
	deadline  Time     // when to hang up if the generations still differ
}

// features returns the feature bits that this node announces in STATE.
func (env *env) features() uint64 {
	switch {
	case env.config.Blind && env.config.ReadsAll:
		return featureRoute // it gets no network secrets
	case env.config.Blind:
		return featureSwarm // a USB drive takes what fits and is soon gone, so it is not invited
	}
	const all = featureDirect | featureGather | featureGeneration | featureRoute | featureRecall | featureSwarm | featureSeries
	if env.config.Live {
		return all | featureLive
	}
	return all
}

// sameGeneration reports whether both ends use the same network secret, so that their short
// ids and roots are comparable.
func (l *link) sameGeneration() bool { return l.generation == l.env.generation }

// changeGeneration switches to another generation of the network secret. Links that cannot
// switch in place are closed, to be dialled again.
func (rc *reconciler) changeGeneration(number uint64, salt reconcile.Salt) {
	if termsOf(number, salt) == rc.env.generation {
		return
	}
	before := former{terms: rc.env.generation, salt: rc.env.config.Salt, until: rc.env.now.Add(patience(cla.LAN))}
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
			rc.sendGeneration(l)
		} else {
			l.hangup("new generation of the network secret")
		}
	}
	rc.tags.readvertise()
	for l := range rc.links.ready() {
		if l.sameGeneration() {
			rc.resume(l)
		}
	}
}

// sendGeneration announces that this node has switched.
func (rc *reconciler) sendGeneration(l *link) {
	ls := rc.on(l)
	ls.sentRoot, ls.rotation.announced = rc.idx.currentRoot(), rc.env.generation
	l.send(generationFrame{
		Generation: rc.env.generation.number, Mark: rc.env.generation.mark, Seq: rc.idx.settledSeq(), Root: ls.sentRoot, FreeKiB: rc.idx.freeKiB(), Coming: rc.transfer.upcoming(l),
	})
	if !l.sameGeneration() {
		ls.rotation.deadline = rc.env.now.Add(l.timing.stall)
	}
}

// upcoming returns the short ids of what a neighbour is about to be sent, as many as fit into
// a frame.
func (tr *transfers) upcoming(l *link) (shorts []uint64) {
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

// checkGeneration reports whether the link can continue after the neighbour's STATE. Our
// generation may have changed since we sent ours.
func (rc *reconciler) checkGeneration(l *link) bool {
	if l.supports(featureGeneration) {
		if rc.on(l).rotation.announced != rc.env.generation {
			rc.sendGeneration(l)
			rc.tags.advertiseTo(l)
		}
		return true
	}
	if l.generation.number == rc.env.generation.number {
		l.generation = rc.env.generation
	}
	if rc.on(l).rotation.announced != rc.env.generation {
		l.hangup("new generation of the network secret")
		return false
	}
	return true
}

// receivedGeneration records that a neighbour has switched.
func (rc *reconciler) receivedGeneration(l *link, f generationFrame) {
	next := terms{f.Generation, f.Mark}
	if !l.supports(featureGeneration) || next == l.generation || next.number < l.generation.number {
		l.penalize(DropUnexpected)
		return
	}
	rc.stopComparing(l) // as the neighbour has
	l.generation, rc.on(l).rotation.coming = next, f.Coming
	l.remote.Seq, l.remote.Root, l.remote.FreeKiB = f.Seq, f.Root, f.FreeKiB
	if l.sameGeneration() {
		rc.resume(l)
		return
	}
	rc.on(l).rotation.deadline = rc.env.now.Add(l.timing.stall)
}

// stopComparing aborts everything that depends on short ids.
func (rc *reconciler) stopComparing(l *link) {
	rc.dropSession(l)
	rc.on(l).symbols, rc.on(l).gather.sums = nil, nil
}

// resume continues reconciling once both ends are at the same generation.
func (rc *reconciler) resume(l *link) {
	ls := rc.on(l)
	for _, short := range ls.rotation.coming {
		if rc.idx.lookup(short) == 0 {
			rc.claim(l, short)
		}
	}
	ls.rotation.deadline, ls.rotation.coming = never, nil
	l.resetBackoff()
	l.endBackoffIn(0)
	l.dirty = true
	rc.sendRoot(l)
	rc.compareRoots(l)
	rc.outbox.offerRouted(l) // what came while its tags could not be read
	if !ls.rotation.compared {
		ls.rotation.compared = true
		rc.checkIn(l, 0)
	}
	apart := func(l *link) bool { return l.ready && !l.sameGeneration() }
	if !rc.links.any(apart) {
		for i := range rc.formers {
			rc.formers[i].byShort = nil
		}
	}
}

// offerAll offers everything by its full id to a neighbour that stays at another
// generation, once on each link.
func (rc *reconciler) offerAll(l *link) {
	if rc.on(l).rotation.compared {
		return
	}
	rc.on(l).rotation.compared, l.dirty = true, true
	for s := range routing.Scopes {
		rc.outbox.addScan(l, &walk{kind: walkList, scope: s})
	}
}

// translate converts a frame from a neighbour at another generation. It returns nil if nothing
// in it is usable.
func (rc *reconciler) translate(l *link, f Frame) Frame {
	switch f := f.(type) {
	case scopesFrame, differFrame, askFrame, symbolsFrame, listFrame, levelFrame, sumsFrame:
		return nil // of a comparison that has ended
	case syncFrame:
		l.remote.FreeKiB = f.FreeKiB
		return nil
	case offerFrame:
		f.Shorts = rc.translateShorts(l, f.Shorts)
		return f
	case wantFrame:
		f.Shorts = rc.translateShorts(l, f.Shorts)
		return f
	}
	return f
}

// translateShorts replaces former short ids with current ones. Unknown ids stay as they are.
func (rc *reconciler) translateShorts(l *link, shorts []uint64) []uint64 {
	i := slices.IndexFunc(rc.formers, func(f former) bool { return f.terms == l.generation })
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
			out[k] = rc.env.config.Salt.Short(id, true)
		}
	}
	return out
}

// closeFormerRequests closes the requests for a bundle that were made under former
// generations.
func (rc *reconciler) closeFormerRequests(id bundle.ID) {
	for i := range rc.formers {
		rc.closeRequest(rc.formers[i].salt.Short(id, false))
		rc.closeRequest(rc.formers[i].salt.Short(id, true))
	}
}

// wake forgets the former generations that have timed out, and reassigns late requests.
func (rc *reconciler) wake() {
	if rc.env.now < rc.nextAlarm() {
		return
	}
	rc.formers = slices.DeleteFunc(rc.formers, func(f former) bool { return rc.env.now >= f.until })
	rc.expireRequests()
}

// nextAlarm returns when the next former generation times out.
func (rc *reconciler) nextAlarm() Time {
	at := never
	for i := range rc.formers {
		at = min(at, rc.formers[i].until)
	}
	return at
}

// rehash converts neighbours' tag hashes to the new salt, as far as stored bundles reveal the
// tags. A neighbour that has switched already needs no conversion; the others advertise again
// when they do.
func (w *served) rehash(before reconcile.Salt) {
	readers := map[uint32][]*peer{} // by the former hash
	for _, p := range w.links.others() {
		old := p.tags
		p.clearAvoided()
		if w.hasSwitched(p) {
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

// hasSwitched reports whether a neighbour was at the new generation before this node.
func (w *served) hasSwitched(p *peer) bool {
	return w.links.any(func(l *link) bool { return l.peer == p && l.ready && l.sameGeneration() })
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
