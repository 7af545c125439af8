package mesh

import (
	"maps"
	"math/bits"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/routing"
)

// The bundle that names a blob floods, its leaves do not: they are most of what a
// network moves. Who made a blob or reads it has them, and who was invited to carry
// a replica. The budget of the blob bundle counts the replicas.
//
//	holder                       carrier
//	CARRY (invitation)       ->
//	                         <-  pulls the leaves, from whoever has them
//	                         <-  CARRY (here)
//	lowers its budget on disk
//	CARRY (replicas)         ->
//
// A neighbour of before this pulls every blob, and needs no invitation.

// How long a neighbour that has answered is not invited again.
const (
	inviteAgain = 10 * time.Minute
	refusedFor  = time.Hour // it has no room, or carries the same already
)

// fileBudget returns the default replica budget of a file, and 0 for nil.
func (rt *router) fileBudget(d *blob.Descriptor) uint8 {
	if d == nil || rt.env.config.Opsec {
		return 0
	}
	return routing.Copies(int(min(d.Length, 1<<30)))
}

// wanted reports whether this node should download a file.
func (fs *blobTable) wanted(st *blobState) bool {
	if st.own || fs.env.config.Opsec || fs.env.config.Blind || fs.env.config.ReadsAll || fs.links.isGateway() || len(st.inviters) > 0 || fs.env.now < st.channel.relay {
		return true
	}
	if st.desc.Length <= routing.FloodMax {
		return true // as a text of that size
	}
	return slices.ContainsFunc(st.refs, func(slot uint32) bool {
		e := fs.idx.entry(slot)
		return e.budget > 0 || fs.tags.watched(e.tag)
	})
}

// fetch looks for sources of the file in a slot, which may have become wanted.
func (fs *blobTable) fetch(slot uint32) {
	if st := fs.byRoot[fs.bySlot[slot]]; st != nil && st.have != nil && !st.have.Full() {
		fs.findSources(st)
	}
}

// inviteAll invites every neighbour to carry the bundles of which it may get a replica.
func (rt *router) inviteAll() {
	list := rt.carriedHere()
	for l := range rt.links.all() {
		maps.DeleteFunc(rt.on(l).invited, func(at ref, _ invitation) bool { return rt.idx.at(at) == nil })
		maps.DeleteFunc(rt.on(l).accepted, func(at ref, _ bool) bool { return rt.idx.at(at) == nil })
		rt.invite(l, list)
	}
}

// carriedHere lists the routed bundles that are complete on this node.
func (rt *router) carriedHere() (list []ref) {
	for slot, e := range rt.idx.allRouted() {
		if rt.isRouted(e) && rt.files.complete(slot) {
			list = append(list, rt.idx.ref(slot))
		}
	}
	return list
}

// complete reports whether a bundle names no file, or one whose leaves are all on disk.
func (fs *blobTable) complete(slot uint32) bool {
	if fs.idx.entry(slot).kind != uint8(bundle.KindBlob) {
		return true
	}
	st := fs.byRoot[fs.bySlot[slot]]
	return st != nil && st.have != nil && st.have.Full() && slices.Contains(st.refs, slot)
}

// invite asks a neighbour to carry bundles that it already knows: files, and sprayed bundles
// that it received earlier.
func (rt *router) invite(l *link, list []ref) {
	if !l.ready || !l.supports(featureRoute) {
		return
	}
	for _, at := range list {
		e := rt.idx.at(at)
		if e == nil {
			continue
		}
		sprayed := rt.idx.scope(e) == routing.Spray
		if sprayed && (e.has&l.bit == 0 || rt.freeCopy(l, e)) {
			continue // it is offered the bundle, or needs no replica to pass it on
		}
		if again := rt.on(l).invited[at].again; rt.env.now < again {
			if rt.onlyWay(l, e) {
				rt.queries.spread = min(rt.queries.spread, again)
			}
			continue
		}
		s := rt.standing(l, e)
		if _, _, ok := routing.Split(e.budget, s); !ok || s.Reads && !sprayed { // a reader helps itself to leaves
			continue
		}
		if s.Stuck || rt.openInvitations(at) < max(bits.Len8(e.budget)-1, 1) {
			rt.sendInvitation(l, at)
		}
	}
}

func (rt *router) sendInvitation(l *link, at ref) {
	e := rt.idx.at(at)
	leaves := uint64(0)
	if d := rt.files.descriptor(at.slot); d != nil {
		leaves = min(d.Length, 1<<40)
	}
	inv := rt.on(l).invited[at]
	// Four times what the leaves take: others may send over the link, too.
	takes := min(4*leaves/max(l.bytesPerSecond(), minRate), uint64(e.life))
	inv.until, inv.again = rt.env.now.Add(l.timing.stall+time.Duration(takes)*time.Second), never
	rt.on(l).invited[at] = inv
	l.send(carryFrame{e.id, carryInvite})
}

// inviteRecipients asks the recipients' nodes to carry a file after direct delivery failed, so
// that a user who logs in later finds it.
func (rt *router) inviteRecipients(slot uint32, ends []directEnd) {
	e, at := rt.idx.entry(slot), rt.idx.ref(slot)
	if !e.is(flagOwn) || e.kind != uint8(bundle.KindBlob) || !rt.hasReplicas(e) || !rt.files.complete(slot) {
		return
	}
	hash := rt.tags.hash(e.tag)
	for _, end := range ends {
		l := rt.links.to(end.node)
		if l != nil && end.has && l.supports(featureRoute) && !l.peer.serves(hash) && rt.env.now >= rt.on(l).invited[at].again {
			rt.sendInvitation(l, at)
		}
	}
}

// openInvitations counts the neighbours that may still answer.
func (rt *router) openInvitations(at ref) (n int) {
	for l := range rt.links.all() {
		if inv := rt.on(l).invited[at]; inv.again == never && rt.env.now < inv.until {
			n++
		}
	}
	return n
}

func (rt *router) receivedCarry(l *link, f carryFrame) {
	slot := rt.idx.find(f.ID)
	if slot == 0 || rt.env.config.Opsec {
		if f.Word == carryInvite {
			l.send(carryFrame{f.ID, carryUnknown})
		}
		return
	}
	switch f.Word {
	case carryInvite:
		rt.answerInvitation(l, slot)
	case carryHere, carryNo, carryUnknown:
		rt.invitationAnswered(l, slot, f.Word)
	default:
		rt.takeReplicas(l, slot, f.Word)
	}
}

// invitationAnswered takes the answer to an invitation.
func (rt *router) invitationAnswered(l *link, slot uint32, word uint8) {
	at := rt.idx.ref(slot)
	inv := rt.on(l).invited[at]
	if inv.again != never {
		rt.env.drop(DropUnexpected)
		return
	}
	inv.again = rt.env.now.Add(inviteAgain)
	switch {
	case word == carryHere:
		if rt.giveReplicas(l, at); slices.Contains(rt.upstream, l.peer.id) {
			inv.again = rt.env.now.Add(refusedFor)
		}
	case word == carryUnknown && !inv.sent: // it gets the bundle first
		inv.sent, inv.again = true, rt.env.now.Add(rt.queryWait())
		rt.outbox.pushMissing(l, slot)
		rt.queries.await(inv.again)
	case rt.onlyWay(l, rt.idx.entry(slot)): // it may still be storing the bundle
		waited := rt.env.now.Sub(fromSecs(rt.idx.entry(slot).stored))
		inv.again = rt.env.now.Add(min(max(waited, rt.queryWait()), refusedFor))
		rt.queries.spread = min(rt.queries.spread, inv.again)
	default:
		inv.again = rt.env.now.Add(refusedFor)
		rt.spraySoon() // to somebody else
	}
	rt.on(l).invited[at] = inv
}

// answerInvitation accepts at once if the bundle is complete, or downloads its file first. It
// declines if the bundle is gone, already has replicas here, or does not fit.
func (rt *router) answerInvitation(l *link, slot uint32) {
	e := rt.idx.entry(slot)
	answer := uint8(carryNo)
	switch {
	case e.state == purged:
		rt.outbox.pushMissing(l, slot) // it has not heard
	case e.state != held || e.budget > 0:
	case rt.files.complete(slot):
		answer = carryHere
		rt.on(l).accepted[rt.idx.ref(slot)] = true
	case rt.files.carry(l, slot):
		return // FileFetched answers
	}
	l.send(carryFrame{e.id, answer})
}

// An host is a neighbour that invited this node to carry the file of a bundle.
type host struct {
	link LinkID
	slot uint32
}

// giveReplicas passes replicas to a neighbour that has the leaves. The budget is lowered on
// disk first, so a failure can lose a replica but never add one.
func (rt *router) giveReplicas(l *link, at ref) {
	e := rt.idx.at(at)
	if e == nil || !rt.hasReplicas(e) {
		return
	}
	give, keep, ok := routing.Split(e.budget, rt.standing(l, e))
	if !ok || keep == e.budget {
		if slices.Contains(rt.upstream, l.peer.id) { // the way to a reader in the unit may lead through it too
			l.send(carryFrame{e.id, 1})
		}
		return
	}
	e.budget = keep
	rt.idx.commit(func(err error) {
		e := rt.idx.at(at)
		switch {
		case e == nil || e.state != held:
		case err == nil && rt.links.get(l.id) == l && !l.closed:
			l.send(carryFrame{e.id, give})
		default:
			e.addReplicas(give)
			rt.idx.commit(func(error) {}, SetMeta{e.id, rt.idx.meta(at.slot)})
		}
	}, SetMeta{e.id, rt.idx.meta(at.slot)})
	rt.spraySoon()
}

// takeReplicas receives the replicas that complete an invitation.
func (rt *router) takeReplicas(l *link, slot uint32, n uint8) {
	e, at := rt.idx.entry(slot), rt.idx.ref(slot)
	if !rt.on(l).accepted[at] || e.state != held || rt.idx.scope(e) != routing.Spray && e.kind != uint8(bundle.KindBlob) {
		rt.env.drop(DropUnexpected)
		return
	}
	delete(rt.on(l).accepted, at)
	e.budget = max(e.budget, min(min(e.budget, bundle.MaxBudget)+n, bundle.MaxBudget))
	rt.idx.commit(func(error) {}, SetMeta{e.id, rt.idx.meta(slot)})
	rt.querySoon()
	rt.spraySoon() // along a path that is known
}

// forgetInviter cancels the invitations that came over a link.
func (fs *blobTable) forgetInviter(l *link) {
	for _, st := range fs.order {
		st.inviters = slices.DeleteFunc(st.inviters, func(h host) bool { return h.link == l.id })
	}
}
