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

// Direct delivery: if all recipients' nodes are neighbours, a bundle goes to them alone. It is
// in no set and is offered to nobody else, and its purge record goes only to the nodes that
// had it. A text then costs one transfer and one answer, however large the network is.
//
// A timeout, a lost link, or another neighbour that knows the bundle makes it fall back to
// normal forwarding. The last case makes a crash harmless. After a restart bundles join the
// sets while direct purge records stay out, so the next reconciliation exposes any copy that
// is left.

const (
	maxDirect  = 4096             // unfinished direct deliveries
	lanWait    = 2 * time.Second  // for a node on a LAN to acknowledge
	farWait    = 5 * time.Second  // for one on Wi-Fi, or that is being dialled
	readerWait = 15 * time.Second // for the recipient to decrypt a bundle that has arrived
	// giverFirst is how much longer the reader's node waits than the author's, which
	// says when it gives up waiting.
	giverFirst = 2 * time.Second
)

// flagBack marks an entry in direct delivery: it is in no set, and only its recipients get it.
const flagBack = 1 << 7

// A direct is an unfinished direct delivery.
type direct struct {
	at      ref
	until   Time
	seq     uint64 // the bundle's arrival number, which stays unsettled meanwhile
	arrived bool   // all recipients' nodes have it; its purge record is awaited
	leaves  int    // downloaded at the last check
	ends    []directEnd
}

// A directEnd is a node that must get the bundle or its purge record.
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

// slots returns a sorted copy of the keys, so that callers may change the table.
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

// forget drops the record of a direct delivery and settles its arrival number.
func (rt *router) forget(slot uint32) {
	if d := rt.direct.bySlot[slot]; d != nil {
		rt.idx.settle(d.seq)
		delete(rt.direct.bySlot, slot)
	}
}

func (rt *router) await(d *direct, wait time.Duration) {
	d.until = rt.env.now.Add(wait)
	rt.direct.next = min(rt.direct.next, d.until)
}

// takesDirect reports whether a link supports direct delivery. On a radio all nodes hear
// everything anyway, and waiting costs more than sending.
func takesDirect(l *link) bool {
	return l.ready && l.peerSupports(featureDirect) && l.info.Class != cla.Radio
}

// to returns a ready link to a node, or nil.
func (t *linkTable) to(id identity.NodeID) *link {
	for l := range t.ready() {
		if l.peer.id == id {
			return l
		}
	}
	return nil
}

// reachesArchive reports whether the archive user is on this node or one of the ends. It sends
// no purge, so nobody would notice a delivery to the wrong node.
func (rt *router) reachesArchive(e *entry, d *direct) bool {
	hash := rt.tags.hash(e.tag)
	return rt.tags.archives(e) || slices.ContainsFunc(d.ends, func(end directEnd) bool {
		l := rt.links.to(end.node)
		return l != nil && l.peer.archive && l.peer.serves(hash)
	})
}

// isDirect reports whether a neighbour marked a bundle as direct. The mark is an otherwise
// impossible budget: 1 for a flooded bundle, 0 for a sprayed one.
func (rt *router) isDirect(l *link, h transferHead) bool {
	if !takesDirect(l) || h.Header.Kind == bundle.KindControl {
		return false
	}
	sprayed := routing.ScopeOf(h.Header, h.Size, rt.env.config.Opsec) == routing.Spray
	return sprayed == (h.Hop.Budget == 0)
}

// directMark returns the budget that marks a bundle as direct.
func (rt *router) directMark(e *entry) uint8 {
	if rt.idx.scope(e) == routing.Spray {
		return 0
	}
	return 1
}

// pushDirect queues an entry for the ends that are linked and have not been sent it.
func (rt *router) pushDirect(slot uint32) {
	d := rt.direct.bySlot[slot]
	if d == nil {
		return
	}
	for i := range d.ends {
		end := &d.ends[i]
		l := rt.links.to(end.node)
		switch {
		case end.sent || l == nil:
		case !takesDirect(l):
			rt.fallBack(slot)
			return
		default:
			end.sent = true
			rt.outbox.push(l, slot)
		}
	}
}

// directUp continues the direct deliveries that waited for a node to be dialled.
func (rt *router) directUp(p *peer) {
	for _, slot := range rt.direct.slots() {
		if d := rt.direct.bySlot[slot]; d != nil && d.end(p.id) != nil && rt.idx.entry(slot).state != pending {
			rt.pushDirect(slot)
		}
	}
}

// directDown falls back to normal forwarding for everything that was sent to a node.
func (rt *router) directDown(p *peer) {
	for _, slot := range rt.direct.slots() {
		if d := rt.direct.bySlot[slot]; d != nil {
			if end := d.end(p.id); end != nil && end.sent {
				rt.fallBack(slot)
			}
		}
	}
}

// acknowledged handles a neighbour's answer to a bundle or purge record.
func (rt *router) acknowledged(l *link, at ref, isPurge bool, code Code) {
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
		rt.fallBack(at.slot)
	}
}

// closeDirect finishes a delivery once all ends have the purge record. The tombstone stays out
// of the sets.
func (rt *router) closeDirect(slot uint32, d *direct) {
	if rt.idx.entry(slot).state == purged && d.answered() {
		rt.forget(slot)
	}
}

// directPurged continues a delivery with its purge record, for all ends that had the bundle
// except the record's sender.
func (rt *router) directPurged(slot uint32, teller *peer) {
	d := rt.direct.bySlot[slot]
	if d == nil {
		return
	}
	d.ends = slices.DeleteFunc(d.ends, func(end directEnd) bool { return !end.sent || teller != nil && end.node == teller.id })
	for i := range d.ends {
		d.ends[i].sent, d.ends[i].has = false, false
	}
	rt.idx.settle(d.seq)
	rt.await(d, farWait)
	rt.closeDirect(slot, d)
}

// expireDirect extends or ends the direct deliveries that have timed out.
func (rt *router) expireDirect() {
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
		case e.state == held && !d.arrived && rt.atRecipients(e, d):
			d.arrived = true
			wait := readerWait
			if !e.is(flagOwn) {
				wait += giverFirst
			}
			rt.await(d, wait)
		case e.state == held && rt.fetching(slot, d):
			rt.await(d, readerWait)
		default:
			rt.fallBack(slot)
		}
	}
}

// atRecipients reports whether all ends have a bundle and serve its tag. If one does not, it
// may be the wrong node or its user may be locked.
func (rt *router) atRecipients(e *entry, d *direct) bool {
	if !e.is(flagOwn) {
		return rt.tags.watched(e.tag)
	}
	hash := rt.tags.hash(e.tag)
	for _, end := range d.ends {
		if l := rt.links.to(end.node); !end.has || l == nil || !l.peer.serves(hash) {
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
		if l := rt.links.to(end.node); l != nil && (rt.files.uploading(l, slot) || l.leavesInFlight()) {
			return true
		}
	}
	before := d.leaves
	d.leaves = leaves
	return leaves > before
}

// seenElsewhere ends a direct delivery, because a neighbour knows the bundle by another route.
func (rt *router) seenElsewhere(slot uint32) {
	if rt.idx.entry(slot).is(flagBack) {
		rt.fallBack(slot)
	}
}

// seenInSet ends a direct delivery that reconciliation found in a neighbour's set. If the
// bundle is purged here but not there, the purge record is sent.
func (rt *router) seenInSet(l *link, slot uint32, short uint64) {
	e := rt.idx.entry(slot)
	if !e.is(flagBack) {
		return
	}
	rt.fallBack(slot)
	if e.state == purged && short == rt.idx.short(e.id) {
		rt.outbox.pushMissing(l, slot)
	}
}

// purgeReceived handles a purge record for a direct bundle. It stays direct only if it came
// from one of the ends.
func (rt *router) purgeReceived(slot uint32, from *peer) {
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
		rt.fallBack(slot)
	case end == nil:
		rt.cancelDirect(slot)
	case e.state == purged: // both tell each other
		end.has = true
		rt.closeDirect(slot, d)
	}
}

// cancelDirect makes an entry an ordinary one, without forwarding it.
func (rt *router) cancelDirect(slot uint32) {
	e := rt.idx.entry(slot)
	if !e.is(flagBack) {
		return
	}
	e.set(flagBack, false)
	rt.idx.touch(e)
	rt.forget(slot)
	switch e.state {
	case purged:
		rt.idx.commit(func(error) {}, SetTombstone{ID: e.id, Stored: e.stored, Deadline: e.deadline, Spread: true})
		rt.idx.addToSet(slot)
	case held:
		rt.idx.addToSet(slot)
	}
}

// fallBack cancels a direct delivery and forwards the entry normally. The ends that have it
// get an offer, which makes them fall back too.
func (rt *router) fallBack(slot uint32) {
	e := rt.idx.entry(slot)
	d := rt.direct.bySlot[slot]
	rt.cancelDirect(slot)
	if e.state != held && e.state != purged {
		return // who writes it spreads it
	}
	rt.env.count.Released++
	rt.forward(slot)
	if d == nil {
		return
	}
	for _, end := range d.ends {
		if l := rt.links.to(end.node); l != nil && end.has {
			e.has &^= l.bit
			rt.outbox.offer(l, slot)
		}
	}
	rt.inviteRecipients(slot, d.ends)
}
