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

// How long a neighbour that has answered is left alone.
const (
	inviteAgain = 10 * time.Minute
	refusedFor  = time.Hour // it has no room, or carries the same already
)

// blobCopies is the usual budget of a blob.
func (rt *router) blobCopies(d *blob.Descriptor) uint8 {
	if d == nil || rt.env.cfg.Opsec {
		return 0
	}
	return routing.Copies(int(min(d.Length, 1<<30)))
}

// fetches reports whether the leaves of a blob are wanted here.
func (fs *blobTable) fetches(st *blobState) bool {
	if st.own || fs.env.cfg.Opsec || fs.env.cfg.Blind || fs.env.cfg.ReadsAll || fs.links.isGateway() || len(st.hosts) > 0 || fs.env.now < st.channel.relay {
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

// fetch asks for the leaves of a blob whose bundle begins to be of interest here.
func (fs *blobTable) fetch(slot uint32) {
	if st := fs.byRoot[fs.bySlot[slot]]; st != nil && st.have != nil && !st.have.Full() {
		fs.askAll(st)
	}
}

// inviteAll asks all neighbours to carry what they may have a replica of.
func (rt *router) inviteAll() {
	list := rt.carriedHere()
	for l := range rt.links.all() {
		maps.DeleteFunc(rt.on(l).invited, func(at ref, _ invitation) bool { return rt.idx.at(at) == nil })
		maps.DeleteFunc(rt.on(l).here, func(at ref, _ bool) bool { return rt.idx.at(at) == nil })
		rt.invite(l, list)
	}
}

// carriedHere lists what others may be invited to.
func (rt *router) carriedHere() (list []ref) {
	for slot, e := range rt.idx.allRouted() {
		if rt.travels(e) && rt.files.whole(slot) {
			list = append(list, rt.idx.ref(slot))
		}
	}
	return list
}

// whole reports whether all of a bundle is here, its leaves too.
func (fs *blobTable) whole(slot uint32) bool {
	if fs.idx.entry(slot).kind != uint8(bundle.KindBlob) {
		return true
	}
	st := fs.byRoot[fs.bySlot[slot]]
	return st != nil && st.have != nil && st.have.Full() && slices.Contains(st.refs, slot)
}

// invite asks a neighbour to carry what it knows: a blob, or a sprayed bundle that
// it has from before.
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
		if s.Stuck || rt.invited(at) < max(bits.Len8(e.budget)-1, 1) {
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
	inv.until, inv.again = rt.env.now.Add(l.pace.stall+time.Duration(takes)*time.Second), never
	rt.on(l).invited[at] = inv
	l.send(carryFrame{e.id, carryInvite})
}

// inviteReaders asks the nodes where a file's readers live to carry it, when it did not
// get to them straight: whoever logs in there later finds it.
func (rt *router) inviteReaders(slot uint32, ends []directEnd) {
	e, at := rt.idx.entry(slot), rt.idx.ref(slot)
	if !e.is(flagOwn) || e.kind != uint8(bundle.KindBlob) || !rt.carries(e) || !rt.files.whole(slot) {
		return
	}
	hash := rt.tags.hash(e.tag)
	for _, end := range ends {
		l := rt.links.linkTo(end.node)
		if l != nil && end.has && l.supports(featureRoute) && !l.peer.serves(hash) && rt.env.now >= rt.on(l).invited[at].again {
			rt.sendInvitation(l, at)
		}
	}
}

// invited counts the neighbours that may still answer.
func (rt *router) invited(at ref) (n int) {
	for l := range rt.links.all() {
		if inv := rt.on(l).invited[at]; inv.again == never && rt.env.now < inv.until {
			n++
		}
	}
	return n
}

func (rt *router) receivedCarry(l *link, f carryFrame) {
	slot := rt.idx.find(f.ID)
	if slot == 0 || rt.env.cfg.Opsec {
		if f.Word == carryInvite {
			l.send(carryFrame{f.ID, carryUnknown})
		}
		return
	}
	switch f.Word {
	case carryInvite:
		rt.takeInvitation(l, slot)
	case carryHere, carryNo, carryUnknown:
		rt.answeredCarry(l, slot, f.Word)
	default:
		rt.takeReplicas(l, slot, f.Word)
	}
}

// answeredCarry takes the answer to an invitation.
func (rt *router) answeredCarry(l *link, slot uint32, word uint8) {
	at := rt.idx.ref(slot)
	inv := rt.on(l).invited[at]
	if inv.again != never {
		rt.env.drop(DropUnexpected)
		return
	}
	inv.again = rt.env.now.Add(inviteAgain)
	switch {
	case word == carryHere:
		if rt.handOver(l, at); slices.Contains(rt.upstream, l.peer.id) {
			inv.again = rt.env.now.Add(refusedFor)
		}
	case word == carryUnknown && !inv.sent: // it gets the bundle first
		inv.sent, inv.again = true, rt.env.now.Add(rt.queryWait())
		rt.outbox.want(l, slot)
		rt.queries.await(inv.again)
	case rt.onlyWay(l, rt.idx.entry(slot)): // it may still be storing the bundle
		waited := rt.env.now.Sub(fromSecs(rt.idx.entry(slot).stored))
		inv.again = rt.env.now.Add(min(max(waited, rt.queryWait()), refusedFor))
		rt.queries.spread = min(rt.queries.spread, inv.again)
	default:
		inv.again = rt.env.now.Add(refusedFor)
		rt.spreadSoon() // to somebody else
	}
	rt.on(l).invited[at] = inv
}

// takeInvitation says that a bundle is here, fetches its leaves, or says no: it is
// gone, it is carried here already, or there is no room.
func (rt *router) takeInvitation(l *link, slot uint32) {
	e := rt.idx.entry(slot)
	answer := uint8(carryNo)
	switch {
	case e.state == purged:
		rt.outbox.want(l, slot) // it has not heard
	case e.state != held || e.budget > 0:
	case rt.files.whole(slot):
		answer = carryHere
		rt.on(l).here[rt.idx.ref(slot)] = true
	case rt.files.carry(l, slot):
		return // FileFetched answers
	}
	l.send(carryFrame{e.id, answer})
}

// A host is a neighbour that invited this node to carry a blob, and the bundle.
type host struct {
	link LinkID
	slot uint32
}

// handOver gives replicas to a neighbour that has the leaves. The budget is lowered
// on disk first: should the link end meanwhile, there is a replica too few.
func (rt *router) handOver(l *link, at ref) {
	e := rt.idx.at(at)
	if e == nil || !rt.carries(e) {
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
	rt.spreadSoon()
}

// takeReplicas is the end of an invitation.
func (rt *router) takeReplicas(l *link, slot uint32, n uint8) {
	e, at := rt.idx.entry(slot), rt.idx.ref(slot)
	if !rt.on(l).here[at] || e.state != held || rt.idx.scope(e) != routing.Spray && e.kind != uint8(bundle.KindBlob) {
		rt.env.drop(DropUnexpected)
		return
	}
	delete(rt.on(l).here, at)
	e.budget = max(e.budget, min(min(e.budget, bundle.MaxBudget)+n, bundle.MaxBudget))
	rt.idx.commit(func(error) {}, SetMeta{e.id, rt.idx.meta(slot)})
	rt.querySoon()
	rt.spreadSoon() // along a path that is known
}

// carryDown forgets what a link was used for.
func (fs *blobTable) carryDown(l *link) {
	for _, st := range fs.order {
		st.hosts = slices.DeleteFunc(st.hosts, func(h host) bool { return h.link == l.id })
	}
}
