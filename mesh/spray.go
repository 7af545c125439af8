package mesh

import (
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/routing"
)

const (
	spreadGap = 100 * time.Millisecond // between two looks at all that is carried
	pathTrust = 10 * time.Minute       // that a copy waits for who is said to read it or to know the way
)

// copies is the replica budget of so many bytes that are written here now.
func (m *Machine) copies(size uint64) uint8 {
	around := 0
	for _, p := range m.peers[1:] {
		around += int(p.together.Lead(m.now.secs()))
	}
	if routing.Lonely(m.readyLinks(), around) {
		return routing.LonelyCopies(int(min(size, 1<<30)))
	}
	return routing.Copies(int(min(size, 1<<30)))
}

// addReplicas raises a budget, as far as it can count.
func (e *entry) addReplicas(n uint8) { e.budget += min(n, ^e.budget) }

// spreadSpray offers a large bundle to every neighbour that may get a
// replica, and looks for its reader if none of them is it.
func (m *Machine) spreadSpray(slot uint32) {
	e := &m.idx.entries[slot]
	m.queries.soon(m) // first: copies wait for it
	for _, l := range m.slots {
		if l == nil || !l.ready || e.has&l.bit != 0 {
			continue
		}
		st := m.standing(l, e)
		if _, _, ok := routing.Split(e.budget, st); !ok {
			continue
		}
		if st.Reads && e.served() >= bundle.Immediate {
			m.queueFor(l, slot)
		} else {
			m.offerLive(l, slot)
		}
	}
}

// reserve takes a replica out of the budget, on disk, before it is sent:
// after a crash there may be a replica too few or a bundle
// twice, but never a replica too many and never none.
func (m *Machine) reserve(l *link, o *outgoing, e *entry) {
	give, keep, ok := routing.Split(e.budget, m.standing(l, e))
	if !ok {
		return
	}
	o.give = give
	e.has |= l.bit // it may be picked once more before it goes
	if keep == e.budget {
		l.reserved[o.level] = append(l.reserved[o.level], o) // it costs no replica
		return
	}
	e.budget = keep
	o.spray = true
	l.pledged++
	m.commit(func(err error) { m.pledged(l, o, err) }, SetMeta{e.id, m.meta(o.at.slot)})
}

func (m *Machine) pledged(l *link, o *outgoing, err error) {
	l.pledged--
	l.dirty = true
	if err != nil || m.links[l.id] != l {
		if e := m.idx.at(o.at); e != nil && m.links[l.id] == l {
			e.has &^= l.bit
		}
		m.refund(o)
		return
	}
	l.reserved[o.level] = append(l.reserved[o.level], o)
}

// refund puts back a replica that did not reach the neighbour.
func (m *Machine) refund(o *outgoing) {
	e := m.idx.at(o.at)
	if !o.spray || e == nil || e.state != held {
		return
	}
	o.spray = false
	e.addReplicas(o.give)
	m.commit(func(error) {}, SetMeta{e.id, m.meta(o.at.slot)})
}

// await lets copies go at a time, whatever else lets some go before.
func (q *queryTable) await(at Time) {
	q.waits = max(q.waits, at)
	q.spread = min(q.spread, at)
}

// carries reports whether there are replicas of a bundle here to give away.
func (m *Machine) carries(e *entry) bool { return e.budget > 0 && m.travels(e) }

// travels reports whether a bundle, or the leaves it names, goes to a few only.
func (m *Machine) travels(e *entry) bool {
	return e.state == held && !e.is(flagBack) && !m.cfg.Opsec && (m.idx.scope(e) == routing.Spray || e.kind == uint8(bundle.KindBlob))
}

// spreadSoon lets copies go that waited for an answer.
func (q *queryTable) spreadSoon(m *Machine) {
	q.spread = min(q.spread, max(m.now, q.spreadAt.Add(spreadGap)))
}

// spreadCopies offers every neighbour what it may have now.
func (m *Machine) spreadCopies() {
	q := &m.queries
	q.spread, q.spreadAt = never, m.now
	if m.now < q.waits {
		q.spread = q.waits
	}
	for _, l := range m.slots {
		if l != nil {
			m.offerReaders(l)
		}
	}
	m.inviteAll()
}

// standing is what is known of a neighbour that may get a copy.
func (m *Machine) standing(l *link, e *entry) routing.Standing {
	hash := m.tags.hash(m, e.tag)
	s := routing.Standing{Reads: l.peer.serves(hash), OnPath: m.queries.way(m.now, e) == l.id, Stuck: m.freeCopy(l, e)}
	if s.Reads || s.OnPath || e.budget == 0 {
		return s
	}
	if !m.routes(l) {
		return s // as between nodes of the first release: to whoever is met
	}
	s.Alone = m.alone(e)
	s.With = l.peer.together.Lead(m.now.secs())
	// What is dear to find out is left out where it would change nothing.
	if s.Peer = l.carry.leads[hash]; s.Peer > 0 {
		s.Own = m.leadTo(hash)
	}
	if _, _, ok := routing.Split(e.budget, s); ok {
		s.Wait = m.awaits(e)
	}
	return s
}

// alone reports whether a bundle was written here and no other node has a copy. Of a
// file, who has taken the bundle has no leaves yet.
func (m *Machine) alone(e *entry) bool {
	if !e.is(flagOwn) || e.kind != uint8(bundle.KindBlob) {
		return e.is(flagOwn) && e.replicas == 0
	}
	st := m.blobs.byRoot[m.blobs.bySlot[m.idx.find(e.id)]]
	return st != nil && e.budget >= m.blobCopies(&st.desc)
}

// awaits reports whether a copy should wait: for the answer to a query that was sent or
// goes in a moment, or since a neighbour reads it or knows the way. Who only says so
// cannot hold it up for long.
func (m *Machine) awaits(e *entry) bool {
	q := &m.queries
	known := q.way(m.now, e) != 0
	switch {
	case q.askedLately(m.now, e.flow()):
		if m.now < q.asked[e.flow()].at.Add(m.queryWait()) {
			return true
		}
	case !known && q.next <= m.now.Add(queryDelay):
		return true
	}
	return m.now.secs()-e.stored < uint32(pathTrust/time.Second) && (known || m.readByPeer(e))
}

// stuck reports whether a bundle does not get to a reader who is in reach.
func (m *Machine) stuck(e *entry) bool { return lately(m.queries.stuck, e.errand(), m.now, stuckLife) }

func (m *Machine) readByPeer(e *entry) bool {
	hash := m.tags.hash(m, e.tag)
	for _, l := range m.slots {
		// Who takes everything may be a gateway with no reader behind it, and whom it
		// came from reads it as its author.
		if l != nil && l.ready && !l.peer.allTags && (e.ingress == 0 || l.peer.index != e.ingress) && l.peer.serves(hash) && !m.writes(l.peer, hash) {
			return true
		}
	}
	return false
}
