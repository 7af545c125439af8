package mesh

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

// A bundle whose readers' nodes are all in reach goes straight to them and is held
// back from everybody else: it is in no set, and nobody is offered it. Its purge
// record goes to those who had the bundle, and to nobody else either. So a text
// costs one delivery and one answer, whatever the number of nodes.
//
// Any doubt ends it, and the bundle or its purge record spreads like all others: a
// node that does not answer in time, a link that ends, a neighbour that knows of it.
// The last is what makes a crash harmless. What is held joins the sets at the next
// start; a purge record that was held back stays out of them, and whoever still has
// the bundle has it in a set by then, so the next comparison tells.

const (
	maxDirect  = 4096             // entries held back that somebody is still to answer for
	lanWait    = 2 * time.Second  // for a node on the same wire to take a bundle or its purge record
	farWait    = 5 * time.Second  // for one on Wi-Fi, or that is being dialled
	readerWait = 15 * time.Second // for a reader to open what is at the node
	// giverFirst is how much longer the reader's node waits than the author's, which
	// says when it gives up waiting.
	giverFirst = 2 * time.Second
)

// featureDirect is the feature bit of a node that holds back what comes straight.
const featureDirect = 1

// flagBack marks what is held back.
const flagBack = 1 << 7

// A direct is an entry that is held back and not yet answered for by all who are to.
type direct struct {
	at      ref
	until   Time
	seq     uint64 // of the bundle, which no neighbour takes for offered while it is held back
	arrived bool   // at all readers' nodes; what is awaited now is its purge record
	leaves  int    // of its file that were here when that was looked at last
	ends    []directEnd
}

// A directEnd is a node that is to have the bundle, or its purge record.
type directEnd struct {
	node identity.NodeID
	sent bool
	has  bool
}

type directTable struct {
	bySlot map[uint32]*direct
	next   Time
}

func newDirectTable() directTable { return directTable{bySlot: map[uint32]*direct{}, next: never} }

// slots lists the table in a fixed order; what is done may change it.
func (t *directTable) slots() []uint32 { return slices.Sorted(maps.Keys(t.bySlot)) }

func (d *direct) end(id identity.NodeID) *directEnd {
	for i := range d.ends {
		if d.ends[i].node == id {
			return &d.ends[i]
		}
	}
	return nil
}

func (d *direct) answered() bool {
	return !slices.ContainsFunc(d.ends, func(e directEnd) bool { return !e.has })
}

// unawait ends the waiting for answers about an entry.
func (m *Machine) unawait(slot uint32) {
	if d := m.direct.bySlot[slot]; d != nil {
		m.landed(d.seq)
		delete(m.direct.bySlot, slot)
	}
}

func (m *Machine) await(d *direct, wait time.Duration) {
	d.until = m.now.Add(wait)
	m.direct.next = min(m.direct.next, d.until)
}

// takesDirect tells whether the node behind a link holds back what it is sent so. On
// radio everybody hears everything anyway, and waiting costs more than sending.
func (l *link) takesDirect() bool {
	return l.ready && l.remote.Features&featureDirect != 0 && l.info.Class != cla.Radio
}

// linkTo returns a link to a node, nil if there is none that is ready.
func (m *Machine) linkTo(id identity.NodeID) *link {
	for _, l := range m.slots {
		if l != nil && l.ready && l.peer.id == id {
			return l
		}
	}
	return nil
}

// holdBack decides about a bundle on its way into the store whether it goes, or came,
// straight to its readers.
func (m *Machine) holdBack(slot uint32, a *arrival) {
	e := &m.idx.entries[slot]
	if m.cfg.Opsec || e.kind == uint8(bundle.KindControl) || len(m.direct.bySlot) >= maxDirect {
		return
	}
	d, wait := &direct{at: m.idx.ref(slot)}, lanWait
	if a.own() {
		if len(a.opts.Near) == 0 || (steering{m}).ruled(a.head.Blob) {
			return
		}
		for _, id := range a.opts.Near {
			if id == m.cfg.Self {
				continue
			}
			l := m.linkTo(id)
			if l == nil && !a.dialled || l != nil && !l.takesDirect() {
				return
			}
			if l == nil || l.info.Class != cla.LAN {
				wait = farWait
			}
			d.ends = append(d.ends, directEnd{node: id})
		}
		if e.is(flagArchive) && !m.archivedBy(e, d) {
			return
		}
	} else {
		l := m.links[a.link]
		if l == nil || !m.marked(l, a.head) {
			return
		}
		d.ends = []directEnd{{node: l.peer.id, sent: true, has: true}}
		wait = farWait + giverFirst
	}
	m.count.Direct++
	e.set(flagBack, true)
	m.direct.bySlot[slot] = d
	m.await(d, wait)
}

// archivedBy tells whether a compliance reader of a bundle is here or linked. It purges
// nothing, so nobody else would notice that it was sent to the wrong node.
func (m *Machine) archivedBy(e *entry, d *direct) bool {
	hash := m.tags.hash(m, e.tag)
	return m.archives(e) || slices.ContainsFunc(d.ends, func(end directEnd) bool {
		l := m.linkTo(end.node)
		return l != nil && l.peer.archive && l.peer.serves(hash)
	})
}

// marked tells whether a neighbour holds back from others what it sends: the replica
// budget says so, which is 1 for what floods and 0 for what is sprayed, the other way
// round than with all others.
func (m *Machine) marked(l *link, h transferHead) bool {
	if !l.takesDirect() || h.Header.Kind == bundle.KindControl {
		return false
	}
	sprayed := routing.ScopeOf(h.Header, h.Size, m.idx.flood) == routing.Spray
	return sprayed == (h.Hop.Budget == 0)
}

// mark is the budget that says it.
func (m *Machine) mark(e *entry) uint8 {
	if m.idx.scope(e) == routing.Spray {
		return 0
	}
	return 1
}

// tellDirect sends what is held back to those who are to have it and are linked.
func (m *Machine) tellDirect(slot uint32) {
	d := m.direct.bySlot[slot]
	if d == nil {
		return
	}
	for i := range d.ends {
		end := &d.ends[i]
		l := m.linkTo(end.node)
		switch {
		case end.sent || l == nil:
		case !l.takesDirect():
			m.release(slot)
			return
		default:
			end.sent = true
			m.queueFor(l, slot)
		}
	}
}

// directUp serves a node that was dialled for what is held back.
func (m *Machine) directUp(p *peer) {
	for _, slot := range m.direct.slots() {
		if d := m.direct.bySlot[slot]; d != nil && d.end(p.id) != nil && m.idx.entries[slot].state != pending {
			m.tellDirect(slot)
		}
	}
}

// directDown ends the holding back of what a node has or was sent: others carry it
// from now on.
func (m *Machine) directDown(p *peer) {
	for _, slot := range m.direct.slots() {
		if d := m.direct.bySlot[slot]; d != nil {
			if end := d.end(p.id); end != nil && end.sent {
				m.release(slot)
			}
		}
	}
}

// directAnswered takes a node's answer to what it was sent.
func (m *Machine) directAnswered(l *link, o *outgoing, code Code) {
	d := m.direct.bySlot[o.at.slot]
	if d == nil || d.at != o.at {
		return
	}
	end, gone := d.end(l.peer.id), m.idx.entries[o.at.slot].state == purged
	if end == nil || gone && !o.purged {
		return // of the bundle, whose purge record is on its way
	}
	switch code {
	case CodeDurable, CodeDuplicate, CodePurged:
		if end.has = true; !gone && d.answered() {
			m.await(d, farWait) // for the readers' purge record
		}
		m.closeDirect(o.at.slot, d)
	case CodeRestart: // goes again
	default:
		m.release(o.at.slot)
	}
}

// closeDirect ends the waiting for a purge record that all have who had the bundle. It
// stays held back for good.
func (m *Machine) closeDirect(slot uint32, d *direct) {
	if m.idx.entries[slot].state == purged && d.answered() {
		m.unawait(slot)
	}
}

// purgedBack goes over from a bundle that is held back to its purge record: whoever had
// the bundle is to have that, but for who told it.
func (m *Machine) purgedBack(slot uint32, teller *peer) {
	d := m.direct.bySlot[slot]
	if d == nil {
		return
	}
	d.ends = slices.DeleteFunc(d.ends, func(end directEnd) bool { return !end.sent || teller != nil && end.node == teller.id })
	for i := range d.ends {
		d.ends[i].sent, d.ends[i].has = false, false
	}
	m.landed(d.seq)
	m.await(d, farWait)
	m.closeDirect(slot, d)
}

// directDue looks after what was not answered for in time.
func (m *Machine) directDue() {
	m.direct.next = never
	for _, slot := range m.direct.slots() {
		d := m.direct.bySlot[slot]
		if d == nil {
			continue
		}
		e := &m.idx.entries[slot]
		switch {
		case d.until > m.now:
			m.direct.next = min(m.direct.next, d.until)
		case e.state == pending || e.state == purging: // the disk is slow
			m.await(d, time.Second)
		case e.state == held && !d.arrived && m.atReaders(e, d):
			d.arrived = true
			wait := readerWait
			if !e.is(flagOwn) {
				wait += giverFirst
			}
			m.await(d, wait)
		case e.state == held && m.fetching(slot, d):
			m.await(d, readerWait)
		default:
			m.release(slot)
		}
	}
}

// atReaders tells whether all nodes that are to have a bundle have it and serve its
// tag. One that does not, or not yet, may be the wrong one, or its reader's keys are
// locked: others carry a copy then.
func (m *Machine) atReaders(e *entry, d *direct) bool {
	if !e.is(flagOwn) {
		return m.tags.watched(e.tag)
	}
	hash := m.tags.hash(m, e.tag)
	for _, end := range d.ends {
		if l := m.linkTo(end.node); !end.has || l == nil || !l.peer.serves(hash) {
			return false
		}
	}
	return true
}

// fetching tells whether the leaves of a file go from its author's node to its reader's.
func (m *Machine) fetching(slot uint32, d *direct) bool {
	root, names := m.blobs.bySlot[slot]
	st := m.blobs.byRoot[root]
	if !names || st.have == nil {
		return false
	}
	asked := func(s *serve) bool { return s.root == root }
	under := func(w inflight) bool { return w.load.leaves }
	for _, end := range d.ends {
		if l := m.linkTo(end.node); l != nil && (slices.ContainsFunc(l.blob.serves, asked) || slices.ContainsFunc(l.window, under)) {
			return true
		}
	}
	before := d.leaves
	d.leaves = st.have.Count()
	return d.leaves > before && !st.own
}

// heardOf ends the holding back of something that a neighbour knows otherwise than
// straight from here.
func (m *Machine) heardOf(slot uint32) {
	if m.idx.entries[slot].is(flagBack) {
		m.release(slot)
	}
}

// differs takes note of a neighbour's short id for something that is held back here, and so
// in no set: what it has as live may be purged.
func (m *Machine) differs(l *link, slot uint32, short uint64) {
	e := &m.idx.entries[slot]
	if !e.is(flagBack) {
		return
	}
	m.release(slot)
	if e.state == purged && short == m.idx.short(e.id) {
		m.want(l, slot)
	}
}

// purgeCame takes note of a purge record for what is held back here. One from a node that
// has the bundle goes no further than the bundle did.
func (m *Machine) purgeCame(slot uint32, from *peer) {
	e := &m.idx.entries[slot]
	if !e.is(flagBack) {
		return
	}
	var end *directEnd
	d := m.direct.bySlot[slot]
	if d != nil {
		end = d.end(from.id)
	}
	switch {
	case end == nil && e.state == purged:
		m.release(slot)
	case end == nil:
		m.unback(slot)
	case e.state == purged: // both tell each other
		end.has = true
		m.closeDirect(slot, d)
	}
}

// unback lets an entry be as any other, without telling anybody.
func (m *Machine) unback(slot uint32) {
	e := &m.idx.entries[slot]
	if !e.is(flagBack) {
		return
	}
	e.set(flagBack, false)
	m.channels.touch(e)
	m.unawait(slot)
	switch e.state {
	case purged:
		m.commit(func(error) {}, SetTombstone{ID: e.id, Stored: e.stored, Deadline: e.deadline, Spread: true})
		m.join(slot)
	case held:
		m.join(slot)
	}
}

// release spreads what was held back. Those who have it are offered it: they hold it
// back too, and are to hear that it is over.
func (m *Machine) release(slot uint32) {
	e := &m.idx.entries[slot]
	d := m.direct.bySlot[slot]
	m.unback(slot)
	if e.state != held && e.state != purged {
		return // who writes it spreads it
	}
	m.count.Released++
	m.spread(slot)
	if d == nil {
		return
	}
	for _, end := range d.ends {
		if l := m.linkTo(end.node); l != nil && end.has {
			e.has &^= l.bit
			m.offerLive(l, slot)
		}
	}
	m.inviteReaders(slot, d.ends)
}
