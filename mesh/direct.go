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
func (rt *router) unawait(slot uint32) {
	if d := rt.direct.bySlot[slot]; d != nil {
		rt.idx.landed(d.seq)
		delete(rt.direct.bySlot, slot)
	}
}

func (rt *router) await(d *direct, wait time.Duration) {
	d.until = rt.env.now.Add(wait)
	rt.direct.next = min(rt.direct.next, d.until)
}

// takesDirect tells whether the node behind a link holds back what it is sent so. On
// radio everybody hears everything anyway, and waiting costs more than sending.
func takesDirect(l *link) bool {
	return l.ready && l.peerSupports(featureDirect) && l.info.Class != cla.Radio
}

// linkTo returns a link to a node, nil if there is none that is ready.
func (t *linkTable) linkTo(id identity.NodeID) *link {
	for l := range t.ready() {
		if l.peer.id == id {
			return l
		}
	}
	return nil
}

// archivedBy tells whether a compliance reader of a bundle is here or linked. It purges
// nothing, so nobody else would notice that it was sent to the wrong node.
func (rt *router) archivedBy(e *entry, d *direct) bool {
	hash := rt.tags.hash(e.tag)
	return rt.tags.archives(e) || slices.ContainsFunc(d.ends, func(end directEnd) bool {
		l := rt.links.linkTo(end.node)
		return l != nil && l.peer.archive && l.peer.serves(hash)
	})
}

// marked tells whether a neighbour holds back from others what it sends: the replica
// budget says so, which is 1 for what floods and 0 for what is sprayed, the other way
// round than with all others.
func (rt *router) marked(l *link, h transferHead) bool {
	if !takesDirect(l) || h.Header.Kind == bundle.KindControl {
		return false
	}
	sprayed := routing.ScopeOf(h.Header, h.Size, rt.env.cfg.Opsec) == routing.Spray
	return sprayed == (h.Hop.Budget == 0)
}

// mark is the budget that says it.
func (rt *router) mark(e *entry) uint8 {
	if rt.idx.scope(e) == routing.Spray {
		return 0
	}
	return 1
}

// tellDirect sends what is held back to those who are to have it and are linked.
func (rt *router) tellDirect(slot uint32) {
	d := rt.direct.bySlot[slot]
	if d == nil {
		return
	}
	for i := range d.ends {
		end := &d.ends[i]
		l := rt.links.linkTo(end.node)
		switch {
		case end.sent || l == nil:
		case !takesDirect(l):
			rt.release(slot)
			return
		default:
			end.sent = true
			rt.outbox.queueFor(l, slot)
		}
	}
}

// directUp serves a node that was dialled for what is held back.
func (rt *router) directUp(p *peer) {
	for _, slot := range rt.direct.slots() {
		if d := rt.direct.bySlot[slot]; d != nil && d.end(p.id) != nil && rt.idx.entry(slot).state != pending {
			rt.tellDirect(slot)
		}
	}
}

// directDown ends the holding back of what a node has or was sent: others carry it
// from now on.
func (rt *router) directDown(p *peer) {
	for _, slot := range rt.direct.slots() {
		if d := rt.direct.bySlot[slot]; d != nil {
			if end := d.end(p.id); end != nil && end.sent {
				rt.release(slot)
			}
		}
	}
}

// directAnswered takes a node's answer to what it was sent.
func (rt *router) directAnswered(l *link, at ref, isPurge bool, code Code) {
	d := rt.direct.bySlot[at.slot]
	if d == nil || d.at != at {
		return
	}
	end, gone := d.end(l.peer.id), rt.idx.entry(at.slot).state == purged
	if end == nil || gone && !isPurge {
		return // of the bundle, whose purge record is on its way
	}
	switch code {
	case CodeDurable, CodeDuplicate, CodePurged:
		if end.has = true; !gone && d.answered() {
			rt.await(d, farWait) // for the readers' purge record
		}
		rt.closeDirect(at.slot, d)
	case CodeRestart: // goes again
	default:
		rt.release(at.slot)
	}
}

// closeDirect ends the waiting for a purge record that all have who had the bundle. It
// stays held back for good.
func (rt *router) closeDirect(slot uint32, d *direct) {
	if rt.idx.entry(slot).state == purged && d.answered() {
		rt.unawait(slot)
	}
}

// purgedBack goes over from a bundle that is held back to its purge record: whoever had
// the bundle is to have that, but for who told it.
func (rt *router) purgedBack(slot uint32, teller *peer) {
	d := rt.direct.bySlot[slot]
	if d == nil {
		return
	}
	d.ends = slices.DeleteFunc(d.ends, func(end directEnd) bool { return !end.sent || teller != nil && end.node == teller.id })
	for i := range d.ends {
		d.ends[i].sent, d.ends[i].has = false, false
	}
	rt.idx.landed(d.seq)
	rt.await(d, farWait)
	rt.closeDirect(slot, d)
}

// directDue looks after what was not answered for in time.
func (rt *router) directDue() {
	if rt.env.now < rt.direct.next {
		return
	}
	rt.direct.next = never
	for _, slot := range rt.direct.slots() {
		d := rt.direct.bySlot[slot]
		if d == nil {
			continue
		}
		e := rt.idx.entry(slot)
		switch {
		case d.until > rt.env.now:
			rt.direct.next = min(rt.direct.next, d.until)
		case e.state == pending || e.state == purging: // the disk is slow
			rt.await(d, time.Second)
		case e.state == held && !d.arrived && rt.atReaders(e, d):
			d.arrived = true
			wait := readerWait
			if !e.is(flagOwn) {
				wait += giverFirst
			}
			rt.await(d, wait)
		case e.state == held && rt.fetching(slot, d):
			rt.await(d, readerWait)
		default:
			rt.release(slot)
		}
	}
}

// atReaders tells whether all nodes that are to have a bundle have it and serve its
// tag. One that does not, or not yet, may be the wrong one, or its reader's keys are
// locked: others carry a copy then.
func (rt *router) atReaders(e *entry, d *direct) bool {
	if !e.is(flagOwn) {
		return rt.tags.watched(e.tag)
	}
	hash := rt.tags.hash(e.tag)
	for _, end := range d.ends {
		if l := rt.links.linkTo(end.node); !end.has || l == nil || !l.peer.serves(hash) {
			return false
		}
	}
	return true
}

// fetching reports whether the file of a direct delivery is making progress.
func (rt *router) fetching(slot uint32, d *direct) bool {
	leaves, open := rt.files.downloaded(slot)
	if !open {
		return false
	}
	for _, end := range d.ends {
		if l := rt.links.linkTo(end.node); l != nil && (rt.files.uploading(l, slot) || l.leavesInFlight()) {
			return true
		}
	}
	before := d.leaves
	d.leaves = leaves
	return leaves > before
}

// heardOf ends the holding back of something that a neighbour knows otherwise than
// straight from here.
func (rt *router) heardOf(slot uint32) {
	if rt.idx.entry(slot).is(flagBack) {
		rt.release(slot)
	}
}

// differs takes note of a neighbour's short id for something that is held back here, and so
// in no set: what it has as live may be purged.
func (rt *router) differs(l *link, slot uint32, short uint64) {
	e := rt.idx.entry(slot)
	if !e.is(flagBack) {
		return
	}
	rt.release(slot)
	if e.state == purged && short == rt.idx.short(e.id) {
		rt.outbox.want(l, slot)
	}
}

// purgeCame takes note of a purge record for what is held back here. One from a node that
// has the bundle goes no further than the bundle did.
func (rt *router) purgeCame(slot uint32, from *peer) {
	e := rt.idx.entry(slot)
	if !e.is(flagBack) {
		return
	}
	var end *directEnd
	d := rt.direct.bySlot[slot]
	if d != nil {
		end = d.end(from.id)
	}
	switch {
	case end == nil && e.state == purged:
		rt.release(slot)
	case end == nil:
		rt.unback(slot)
	case e.state == purged: // both tell each other
		end.has = true
		rt.closeDirect(slot, d)
	}
}

// unback lets an entry be as any other, without telling anybody.
func (rt *router) unback(slot uint32) {
	e := rt.idx.entry(slot)
	if !e.is(flagBack) {
		return
	}
	e.set(flagBack, false)
	rt.idx.touch(e)
	rt.unawait(slot)
	switch e.state {
	case purged:
		rt.idx.commit(func(error) {}, SetTombstone{ID: e.id, Stored: e.stored, Deadline: e.deadline, Spread: true})
		rt.idx.join(slot)
	case held:
		rt.idx.join(slot)
	}
}

// release spreads what was held back. Those who have it are offered it: they hold it
// back too, and are to hear that it is over.
func (rt *router) release(slot uint32) {
	e := rt.idx.entry(slot)
	d := rt.direct.bySlot[slot]
	rt.unback(slot)
	if e.state != held && e.state != purged {
		return // who writes it spreads it
	}
	rt.env.count.Released++
	rt.spread(slot)
	if d == nil {
		return
	}
	for _, end := range d.ends {
		if l := rt.links.linkTo(end.node); l != nil && end.has {
			e.has &^= l.bit
			rt.outbox.offerLive(l, slot)
		}
	}
	rt.inviteReaders(slot, d.ends)
}
