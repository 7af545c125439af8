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
func (m *Machine) blobCopies(d *blob.Descriptor) uint8 {
	if d == nil || m.cfg.Opsec {
		return 0
	}
	return routing.Copies(int(min(d.Length, 1<<30)))
}

// fetches reports whether the leaves of a blob are wanted here.
func (m *Machine) fetches(st *blobState) bool {
	if st.own || m.cfg.Opsec || m.cfg.Blind || m.cfg.ReadsAll || m.idx.core != 0 || len(st.hosts) > 0 || m.now < st.channel.relay {
		return true
	}
	if st.desc.Length <= routing.FloodMax {
		return true // as a text of that size
	}
	return slices.ContainsFunc(st.refs, func(slot uint32) bool {
		e := &m.idx.entries[slot]
		return e.budget > 0 || m.tags.watched(e.tag)
	})
}

// fetch asks for the leaves of a blob whose bundle begins to be of interest here.
func (m *Machine) fetch(slot uint32) {
	if st := m.blobs.byRoot[m.blobs.bySlot[slot]]; st != nil && st.have != nil && !st.have.Full() {
		m.askAll(st)
	}
}

// inviteAll asks all neighbours to carry what they may have a replica of.
func (m *Machine) inviteAll() {
	list := m.carriedHere()
	for _, l := range m.slots {
		if l != nil {
			maps.DeleteFunc(l.carry.invited, func(at ref, _ invitation) bool { return m.idx.at(at) == nil })
			maps.DeleteFunc(l.carry.here, func(at ref, _ bool) bool { return m.idx.at(at) == nil })
			m.invite(l, list)
		}
	}
}

// carriedHere lists what others may be invited to.
func (m *Machine) carriedHere() (list []ref) {
	for slot, e := range m.idx.allRouted() {
		if m.travels(e) && m.whole(slot) {
			list = append(list, m.idx.ref(slot))
		}
	}
	return list
}

// whole reports whether all of a bundle is here, its leaves too.
func (m *Machine) whole(slot uint32) bool {
	if m.idx.entries[slot].kind != uint8(bundle.KindBlob) {
		return true
	}
	st := m.blobs.byRoot[m.blobs.bySlot[slot]]
	return st != nil && st.have != nil && st.have.Full() && slices.Contains(st.refs, slot)
}

// invite asks a neighbour to carry what it knows: a blob, or a sprayed bundle that
// it has from before.
func (m *Machine) invite(l *link, list []ref) {
	if !l.ready || !m.routes(l) {
		return
	}
	for _, at := range list {
		e := m.idx.at(at)
		if e == nil {
			continue
		}
		sprayed := m.idx.scope(e) == routing.Spray
		if sprayed && (e.has&l.bit == 0 || m.freeCopy(l, e)) {
			continue // it is offered the bundle, or needs no replica to pass it on
		}
		if again := l.carry.invited[at].again; m.now < again {
			if m.onlyWay(l, e) {
				m.queries.spread = min(m.queries.spread, again)
			}
			continue
		}
		s := m.standing(l, e)
		if _, _, ok := routing.Split(e.budget, s); !ok || s.Reads && !sprayed { // a reader helps itself to leaves
			continue
		}
		if s.Stuck || m.invited(at) < max(bits.Len8(e.budget)-1, 1) {
			m.sendInvitation(l, at)
		}
	}
}

func (m *Machine) sendInvitation(l *link, at ref) {
	e := m.idx.at(at)
	leaves := uint64(0)
	if st := m.blobs.byRoot[m.blobs.bySlot[at.slot]]; st != nil {
		leaves = min(st.desc.Length, 1<<40)
	}
	inv := l.carry.invited[at]
	// Four times what the leaves take: others may send over the link, too.
	takes := min(4*leaves/max(l.rate, minRate), uint64(e.life))
	inv.until, inv.again = m.now.Add(l.pace.stall+time.Duration(takes)*time.Second), never
	l.carry.invited[at] = inv
	m.send(l, carryFrame{e.id, carryInvite})
}

// inviteReaders asks the nodes where a file's readers live to carry it, when it did not
// get to them straight: whoever logs in there later finds it.
func (m *Machine) inviteReaders(slot uint32, ends []directEnd) {
	e, at := &m.idx.entries[slot], m.idx.ref(slot)
	if !e.is(flagOwn) || e.kind != uint8(bundle.KindBlob) || !m.carries(e) || !m.whole(slot) {
		return
	}
	hash := m.tags.hash(m, e.tag)
	for _, end := range ends {
		l := m.linkTo(end.node)
		if l != nil && end.has && m.routes(l) && !l.peer.serves(hash) && m.now >= l.carry.invited[at].again {
			m.sendInvitation(l, at)
		}
	}
}

// invited counts the neighbours that may still answer.
func (m *Machine) invited(at ref) (n int) {
	for _, l := range m.slots {
		if l == nil {
			continue
		}
		if inv := l.carry.invited[at]; inv.again == never && m.now < inv.until {
			n++
		}
	}
	return n
}

func (m *Machine) receivedCarry(l *link, f carryFrame) {
	slot := m.idx.find(f.ID)
	if slot == 0 || m.cfg.Opsec {
		if f.Word == carryInvite {
			m.send(l, carryFrame{f.ID, carryUnknown})
		}
		return
	}
	switch f.Word {
	case carryInvite:
		m.takeInvitation(l, slot)
	case carryHere, carryNo, carryUnknown:
		m.answeredCarry(l, slot, f.Word)
	default:
		m.takeReplicas(l, slot, f.Word)
	}
}

// answeredCarry takes the answer to an invitation.
func (m *Machine) answeredCarry(l *link, slot uint32, word uint8) {
	at := m.idx.ref(slot)
	inv := l.carry.invited[at]
	if inv.again != never {
		m.drop(DropUnexpected)
		return
	}
	inv.again = m.now.Add(inviteAgain)
	switch {
	case word == carryHere:
		if m.handOver(l, at); slices.Contains(m.upstream, l.peer.id) {
			inv.again = m.now.Add(refusedFor)
		}
	case word == carryUnknown && !inv.sent: // it gets the bundle first
		inv.sent, inv.again = true, m.now.Add(m.queryWait())
		m.want(l, slot)
		m.queries.await(inv.again)
	case m.onlyWay(l, &m.idx.entries[slot]): // it may still be storing the bundle
		waited := m.now.Sub(fromSecs(m.idx.entries[slot].stored))
		inv.again = m.now.Add(min(max(waited, m.queryWait()), refusedFor))
		m.queries.spread = min(m.queries.spread, inv.again)
	default:
		inv.again = m.now.Add(refusedFor)
		m.queries.spreadSoon(m) // to somebody else
	}
	l.carry.invited[at] = inv
}

// takeInvitation says that a bundle is here, fetches its leaves, or says no: it is
// gone, it is carried here already, or there is no room.
func (m *Machine) takeInvitation(l *link, slot uint32) {
	e := &m.idx.entries[slot]
	st := m.blobs.byRoot[m.blobs.bySlot[slot]]
	answer := uint8(carryNo)
	switch {
	case e.state == purged:
		m.want(l, slot) // it has not heard
	case e.state != held || e.budget > 0:
	case m.whole(slot):
		answer = carryHere
		l.carry.here[m.idx.ref(slot)] = true
	case st == nil || st.have == nil:
	case m.blobs.used-st.bytes+int64(min(st.claimed(slot), 1<<40)) > m.lim.BlobBytes:
		m.drop(DropBlobSpace)
	default:
		fetched := m.fetches(st)
		if h := (host{l.id, slot}); !slices.Contains(st.hosts, h) {
			st.hosts = append(st.hosts, h)
		}
		if !fetched {
			m.askAll(st)
		}
		return
	}
	m.send(l, carryFrame{e.id, answer})
}

// A host is a neighbour that invited this node to carry a blob, and the bundle.
type host struct {
	link LinkID
	slot uint32
}

// carriedBlob tells the hosts of a blob that it is here.
func (m *Machine) carriedBlob(st *blobState) {
	for _, h := range st.hosts {
		if l := m.links[h.link]; l != nil && l.ready && slices.Contains(st.refs, h.slot) {
			l.carry.here[m.idx.ref(h.slot)] = true
			m.send(l, carryFrame{m.idx.entries[h.slot].id, carryHere})
		}
	}
	st.hosts = nil
	for _, slot := range st.refs {
		if m.carries(&m.idx.entries[slot]) {
			m.queries.soon(m)
		}
		if m.stuck(&m.idx.entries[slot]) || len(m.upstream) > 0 {
			m.queries.spreadSoon(m)
		}
	}
}

// handOver gives replicas to a neighbour that has the leaves. The budget is lowered
// on disk first: should the link end meanwhile, there is a replica too few.
func (m *Machine) handOver(l *link, at ref) {
	e := m.idx.at(at)
	if e == nil || !m.carries(e) {
		return
	}
	give, keep, ok := routing.Split(e.budget, m.standing(l, e))
	if !ok || keep == e.budget {
		if slices.Contains(m.upstream, l.peer.id) { // the way to a reader in the unit may lead through it too
			m.send(l, carryFrame{e.id, 1})
		}
		return
	}
	e.budget = keep
	m.commit(func(err error) {
		e := m.idx.at(at)
		switch {
		case e == nil || e.state != held:
		case err == nil && m.links[l.id] == l && !l.closed:
			m.send(l, carryFrame{e.id, give})
		default:
			e.addReplicas(give)
			m.commit(func(error) {}, SetMeta{e.id, m.meta(at.slot)})
		}
	}, SetMeta{e.id, m.meta(at.slot)})
	m.queries.spreadSoon(m)
}

// takeReplicas is the end of an invitation.
func (m *Machine) takeReplicas(l *link, slot uint32, n uint8) {
	e, at := &m.idx.entries[slot], m.idx.ref(slot)
	if !l.carry.here[at] || e.state != held || m.idx.scope(e) != routing.Spray && e.kind != uint8(bundle.KindBlob) {
		m.drop(DropUnexpected)
		return
	}
	delete(l.carry.here, at)
	e.budget = max(e.budget, min(min(e.budget, bundle.MaxBudget)+n, bundle.MaxBudget))
	m.commit(func(error) {}, SetMeta{e.id, m.meta(slot)})
	m.queries.soon(m)
	m.queries.spreadSoon(m) // along a path that is known
}

// carryDown forgets what a link was used for.
func (m *Machine) carryDown(l *link) {
	for _, st := range m.blobs.order {
		st.hosts = slices.DeleteFunc(st.hosts, func(h host) bool { return h.link == l.id })
	}
}
