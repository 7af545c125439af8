package reconciler

import (
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/outbox"
	"outrider/mesh/internal/step"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
)

// A new generation of the network secret reaches the nodes one by one. Short ids and tag
// hashes depend on its salt, so each end of a link sends GENERATION when it switches. While
// only one has switched, they use full ids and compare nothing. Running transfers continue.

// A former generation is kept for the requests made under it. Its short ids are kept until all
// neighbours have switched.
type former struct {
	step.Generation
	salt    reconcile.Salt
	byShort map[uint64]uint32
	until   step.Time
}

// switchWait is how long a neighbour may stay at another generation before it is offered
// everything by full id.
const switchWait = 30 * time.Second

// maxFormer bounds the generations that are remembered.
const maxFormer = 4

// A rotation tracks a change of generation on one link.
type rotation struct {
	announced step.Generation // our generation as the neighbour knows it
	coming    []uint64        // short ids of what the neighbour is about to send
	compared  bool            // the sets were compared or listed on this link
	deadline  step.Time       // when to hang up if the generations still differ
}

// ChangeGeneration switches to another generation of the network secret. Links that cannot
// switch in place are closed, to be dialled again.
func (rc *Reconciler) ChangeGeneration(number uint64, salt reconcile.Salt) {
	if step.GenerationOf(number, salt) == rc.env.Generation {
		return
	}
	before := former{Generation: rc.env.Generation, salt: rc.env.Config.Salt, until: rc.env.Now.Add(link.MinRequest)}
	for l := range rc.links.All() {
		rc.stopComparing(l)
		rc.router.ForgetLeads(l)
		before.until = max(before.until, rc.env.Now.Add(l.Timing.Request))
	}
	rc.env.SetGeneration(number, salt)
	before.byShort = rc.idx.Resalt()
	rc.formers = append([]former{before}, rc.formers[:min(len(rc.formers), maxFormer-1)]...)
	rc.tags.Rehash(before.salt)
	for l := range rc.links.Ready() { // the others are handled when their STATE arrives
		if l.Supports(frame.FeatureGeneration) {
			rc.sendGeneration(l)
		} else {
			l.Hangup("new generation of the network secret")
		}
	}
	rc.tags.Readvertise()
	for l := range rc.links.Ready() {
		if l.SameGeneration() {
			rc.resume(l)
		}
	}
}

// sendGeneration announces that this node has switched.
func (rc *Reconciler) sendGeneration(l *link.Link) {
	ls := rc.on(l)
	ls.sentRoot, ls.rotation.announced = rc.idx.CurrentRoot(), rc.env.Generation
	l.Send(frame.Generation{
		Generation: rc.env.Generation.Number, Mark: rc.env.Generation.Mark, Seq: rc.idx.SettledSeq(),
		Root: ls.sentRoot, FreeKiB: rc.idx.FreeKiB(), Coming: rc.transfer.Upcoming(l),
	})
	if !l.SameGeneration() {
		ls.rotation.deadline = rc.env.Now.Add(l.Timing.Stall)
	}
}

// checkGeneration reports whether the link can continue after the neighbour's STATE. Our
// generation may have changed since we sent ours.
func (rc *Reconciler) checkGeneration(l *link.Link) bool {
	if l.Supports(frame.FeatureGeneration) {
		if rc.on(l).rotation.announced != rc.env.Generation {
			rc.sendGeneration(l)
			rc.tags.AdvertiseTo(l)
		}
		return true
	}
	if l.Generation.Number == rc.env.Generation.Number {
		l.Generation = rc.env.Generation
	}
	if rc.on(l).rotation.announced != rc.env.Generation {
		l.Hangup("new generation of the network secret")
		return false
	}
	return true
}

// receivedGeneration records that a neighbour has switched.
func (rc *Reconciler) receivedGeneration(l *link.Link, f frame.Generation) {
	next := step.Generation{Number: f.Generation, Mark: f.Mark}
	if !l.Supports(frame.FeatureGeneration) || next == l.Generation || next.Number < l.Generation.Number {
		l.Penalize(step.DropUnexpected)
		return
	}
	rc.stopComparing(l) // as the neighbour has
	l.Generation, rc.on(l).rotation.coming = next, f.Coming
	l.Remote.Seq = f.Seq
	l.Remote.Root = f.Root
	l.Remote.FreeKiB = f.FreeKiB
	if l.SameGeneration() {
		rc.resume(l)
		return
	}
	rc.on(l).rotation.deadline = rc.env.Now.Add(l.Timing.Stall)
}

// stopComparing aborts everything that depends on short ids.
func (rc *Reconciler) stopComparing(l *link.Link) {
	rc.dropSession(l)
	rc.on(l).symbols, rc.on(l).gather.sums = nil, nil
}

// resume continues reconciling once both ends are at the same generation.
func (rc *Reconciler) resume(l *link.Link) {
	ls := rc.on(l)
	for _, short := range ls.rotation.coming {
		if rc.idx.Lookup(short) == 0 {
			rc.claim(l, short)
		}
	}
	ls.rotation.deadline, ls.rotation.coming = step.Never, nil
	l.ResetBackoff()
	l.EndBackoffIn(0)
	l.Dirty = true
	rc.sendRoot(l)
	rc.compareRoots(l)
	rc.outbox.OfferRouted(l) // what came while its tags could not be read
	if !ls.rotation.compared {
		ls.rotation.compared = true
		rc.checkIn(l, 0)
	}
	apart := func(l *link.Link) bool { return l.Ready && !l.SameGeneration() }
	if !rc.links.Any(apart) {
		for i := range rc.formers {
			rc.formers[i].byShort = nil
		}
	}
}

// offerAll offers everything by its full id to a neighbour that stays at another
// generation, once on each link.
func (rc *Reconciler) offerAll(l *link.Link) {
	if rc.on(l).rotation.compared {
		return
	}
	rc.on(l).rotation.compared, l.Dirty = true, true
	for s := range routing.Scopes {
		rc.outbox.AddScan(l, &outbox.Scan{Kind: outbox.ScanList, Scope: s})
	}
}

// Translate converts a frame from a neighbour at another generation. It returns nil if nothing
// in it is usable.
func (rc *Reconciler) Translate(l *link.Link, f frame.Frame) frame.Frame {
	switch f := f.(type) {
	case frame.Scopes, frame.Differ, frame.Ask, frame.Symbols, frame.List, frame.Level, frame.Sums:
		return nil // of a comparison that has ended
	case frame.Sync:
		l.Remote.FreeKiB = f.FreeKiB
		return nil
	case frame.Offer:
		f.Shorts = rc.translateShorts(l, f.Shorts)
		return f
	case frame.Want:
		f.Shorts = rc.translateShorts(l, f.Shorts)
		return f
	}
	return f
}

// translateShorts replaces former short ids with current ones. Unknown ids stay as they are.
func (rc *Reconciler) translateShorts(l *link.Link, shorts []uint64) []uint64 {
	i := slices.IndexFunc(rc.formers, func(f former) bool { return f.Generation == l.Generation })
	if i < 0 || len(shorts) == 0 {
		return shorts
	}
	f, out := &rc.formers[i], slices.Clone(shorts)
	for k, short := range shorts {
		slot := f.byShort[short]
		if slot == 0 {
			continue
		}
		switch id := rc.idx.Entry(slot).ID; short { // the slot may be another's by now
		case f.salt.Short(id, false):
			out[k] = rc.idx.Short(id)
		case f.salt.Short(id, true):
			out[k] = rc.env.Config.Salt.Short(id, true)
		}
	}
	return out
}

// closeFormerRequests closes the requests for a bundle that were made under former generations.
func (rc *Reconciler) closeFormerRequests(id bundle.ID) {
	for i := range rc.formers {
		rc.closeRequest(rc.formers[i].salt.Short(id, false))
		rc.closeRequest(rc.formers[i].salt.Short(id, true))
	}
}

// Wake forgets the former generations that have timed out, and reassigns late requests.
func (rc *Reconciler) Wake() {
	if rc.env.Now < rc.NextAlarm() {
		return
	}
	rc.formers = slices.DeleteFunc(rc.formers, func(f former) bool { return rc.env.Now >= f.until })
	rc.ExpireRequests()
}

// NextAlarm returns when the next former generation times out.
func (rc *Reconciler) NextAlarm() step.Time {
	at := step.Never
	for i := range rc.formers {
		at = min(at, rc.formers[i].until)
	}
	return at
}
