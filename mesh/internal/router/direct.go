package router

import (
	"maps"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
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
	maxDirect     = 4096             // unfinished direct deliveries
	farWait       = 5 * time.Second  // for a node that is being dialled
	recipientWait = 15 * time.Second // for the recipient to decrypt a bundle that has arrived
	// giverFirst is how much longer the recipient's node waits than the author's, so that
	// the author decides when to fall back.
	giverFirst = 2 * time.Second
	// urgentShare divides the first wait of an urgent message, whose reader may just have left the link.
	urgentShare = 4
)

// A direct is an unfinished direct delivery.
type direct struct {
	at      index.Ref
	until   step.Time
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
	next   step.Time
}

func newDirectTable() directTable { return directTable{bySlot: map[uint32]*direct{}, next: step.Never} }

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

// Forget drops the record of a direct delivery and settles its arrival number.
func (rt *Router) Forget(slot uint32) {
	if d := rt.direct.bySlot[slot]; d != nil {
		rt.idx.Settle(d.seq)
		delete(rt.direct.bySlot, slot)
	}
}

func (rt *Router) await(d *direct, wait time.Duration) {
	d.until = rt.env.Now.Add(wait)
	rt.direct.next = min(rt.direct.next, d.until)
}

// takesDirect reports whether a link supports direct delivery. On a radio all nodes hear
// everything anyway, and waiting costs more than sending.
func takesDirect(l *link.Link) bool {
	return l.Ready && l.PeerSupports(frame.FeatureDirect) && l.Info.Class != cla.Radio
}

// SendDirect starts the direct delivery of a submitted bundle, if all of its recipients' nodes
// are linked or being dialled.
func (rt *Router) SendDirect(slot uint32, file *blob.Descriptor, nodes []identity.NodeID, dialled bool) {
	e := rt.idx.Entry(slot)
	if !rt.mayGoDirect(e) || len(nodes) == 0 || rt.files.Scheduled(file) {
		return
	}
	d, wait := &direct{at: rt.idx.Ref(slot)}, link.MinDirect
	for _, id := range nodes {
		if id == rt.env.Config.Self {
			continue
		}
		l := rt.links.To(id)
		if l == nil && !dialled || l != nil && !takesDirect(l) {
			return
		}
		if l == nil {
			wait = max(wait, farWait)
		} else {
			wait = max(wait, l.Timing.Direct)
		}
		d.ends = append(d.ends, directEnd{node: id})
	}
	if e.Precedence >= bundle.Immediate && file == nil {
		wait /= urgentShare
	}
	if !e.Is(index.FlagArchive) || rt.reachesArchive(e, d) {
		rt.beginDirect(d, wait)
	}
}

// ReceiveDirect withholds a received bundle from other neighbours if its sender does.
func (rt *Router) ReceiveDirect(slot uint32, l *link.Link, h frame.Head) {
	if rt.mayGoDirect(rt.idx.Entry(slot)) && rt.IsDirect(l, h) {
		rt.beginDirect(&direct{at: rt.idx.Ref(slot), ends: []directEnd{{node: l.Peer.ID, sent: true, has: true}}}, max(farWait, l.Timing.Direct)+giverFirst)
	}
}

func (rt *Router) mayGoDirect(e *index.Entry) bool {
	return !rt.env.Config.Opsec && e.Kind != uint8(bundle.KindControl) && len(rt.direct.bySlot) < maxDirect
}

func (rt *Router) beginDirect(d *direct, wait time.Duration) {
	rt.env.Count.Direct++
	rt.idx.Entry(d.at.Slot).Set(index.FlagDirect, true)
	rt.direct.bySlot[d.at.Slot] = d
	rt.await(d, wait)
}

// Stored settles the arrival number of a bundle that was just written. In a direct delivery
// that is deferred, so that no neighbour's cursor passes a bundle that it was not offered.
func (rt *Router) Stored(slot uint32) {
	e := rt.idx.Entry(slot)
	if d := rt.direct.bySlot[slot]; d != nil && e.State == index.Pending {
		d.seq = e.Seq
	} else {
		rt.idx.Settle(e.Seq)
	}
}

// AwaitedNode returns the first node that has not acknowledged a bundle in direct delivery.
func (rt *Router) AwaitedNode(slot uint32) (identity.NodeID, bool) {
	for _, end := range rt.direct.bySlot[slot].ends {
		if !end.has {
			return end.node, true
		}
	}
	return identity.NodeID{}, false
}

// reachesArchive reports whether the archive user is on this node or one of the ends. It sends
// no purge, so nobody would notice a delivery to the wrong node.
func (rt *Router) reachesArchive(e *index.Entry, d *direct) bool {
	hash := rt.tags.Hash(e.Tag)
	return rt.tags.Archives(e) || slices.ContainsFunc(d.ends, func(end directEnd) bool {
		l := rt.links.To(end.node)
		return l != nil && l.Peer.Archive && l.Peer.Serves(hash)
	})
}

// IsDirect reports whether a neighbour marked a bundle as direct. The mark is an otherwise
// impossible budget: 1 for a flooded bundle, 0 for a sprayed one.
func (rt *Router) IsDirect(l *link.Link, h frame.Head) bool {
	if !takesDirect(l) || h.Header.Kind == bundle.KindControl {
		return false
	}
	sprayed := routing.ScopeOf(h.Header, h.Size, rt.env.Config.Opsec) == routing.Spray
	return sprayed == (h.Hop.Budget == 0)
}

// DirectMark returns the budget that marks a bundle as direct.
func (rt *Router) DirectMark(e *index.Entry) uint8 {
	if rt.idx.Scope(e) == routing.Spray {
		return 0
	}
	return 1
}

// pushDirect queues an entry for the ends that are linked and have not been sent it.
func (rt *Router) pushDirect(slot uint32) {
	d := rt.direct.bySlot[slot]
	if d == nil {
		return
	}
	for i := range d.ends {
		end := &d.ends[i]
		l := rt.links.To(end.node)
		switch {
		case end.sent || l == nil:
		case !takesDirect(l):
			rt.fallBack(slot)
			return
		default:
			end.sent = true
			rt.outbox.Push(l, slot)
		}
	}
}

// directUp continues the direct deliveries that waited for a node to be dialled.
func (rt *Router) directUp(p *link.Peer) {
	for _, slot := range rt.direct.slots() {
		if d := rt.direct.bySlot[slot]; d != nil && d.end(p.ID) != nil && rt.idx.Entry(slot).State != index.Pending {
			rt.pushDirect(slot)
		}
	}
}

// directDown falls back to normal forwarding for everything that was sent to a node.
func (rt *Router) directDown(p *link.Peer) {
	for _, slot := range rt.direct.slots() {
		if d := rt.direct.bySlot[slot]; d != nil {
			if end := d.end(p.ID); end != nil && end.sent {
				rt.fallBack(slot)
			}
		}
	}
}

// Acknowledged handles a neighbour's answer to a bundle or purge record.
func (rt *Router) Acknowledged(l *link.Link, at index.Ref, isPurge bool, code frame.Code) {
	d := rt.direct.bySlot[at.Slot]
	if d == nil || d.at != at {
		return
	}
	end, gone := d.end(l.Peer.ID), rt.idx.Entry(at.Slot).State == index.Purged
	if end == nil || gone && !isPurge {
		return // of the bundle, whose purge record is on its way
	}
	switch code {
	case frame.CodeDurable, frame.CodeDuplicate, frame.CodePurged:
		end.has = true
		if !gone && d.answered() {
			rt.await(d, farWait) // for the readers' purge record
		}
		rt.closeDirect(at.Slot, d)
	case frame.CodeRestart: // goes again
	default:
		rt.fallBack(at.Slot)
	}
}

// closeDirect finishes a delivery once all ends have the purge record. The tombstone stays out
// of the sets.
func (rt *Router) closeDirect(slot uint32, d *direct) {
	if rt.idx.Entry(slot).State == index.Purged && d.answered() {
		rt.Forget(slot)
	}
}

// directPurged continues a delivery with its purge record, for all ends that had the bundle
// except the record's sender.
func (rt *Router) directPurged(slot uint32, teller *link.Peer) {
	d := rt.direct.bySlot[slot]
	if d == nil {
		return
	}
	d.ends = slices.DeleteFunc(d.ends, func(end directEnd) bool { return !end.sent || teller != nil && end.node == teller.ID })
	for i := range d.ends {
		d.ends[i].sent, d.ends[i].has = false, false
	}
	rt.idx.Settle(d.seq)
	rt.await(d, farWait)
	rt.closeDirect(slot, d)
}

// ExpireDirect extends or ends the direct deliveries that have timed out.
func (rt *Router) ExpireDirect() {
	if rt.env.Now < rt.direct.next {
		return
	}
	rt.direct.next = step.Never
	for _, slot := range rt.direct.slots() {
		d := rt.direct.bySlot[slot]
		if d == nil {
			continue
		}
		e := rt.idx.Entry(slot)
		switch {
		case d.until > rt.env.Now:
			rt.direct.next = min(rt.direct.next, d.until)
		case e.State == index.Pending || e.State == index.Purging: // the disk is slow
			rt.await(d, time.Second)
		case e.State == index.Held && !d.arrived && rt.atRecipients(e, d):
			d.arrived = true
			wait := recipientWait
			if !e.Is(index.FlagOwn) {
				wait += giverFirst
			}
			rt.await(d, wait)
		case e.State == index.Held && rt.fetching(slot, d):
			rt.await(d, recipientWait)
		default:
			rt.fallBack(slot)
		}
	}
}

// atRecipients reports whether all ends have a bundle and serve its tag. If one does not, it
// may be the wrong node or its user may be locked.
func (rt *Router) atRecipients(e *index.Entry, d *direct) bool {
	if !e.Is(index.FlagOwn) {
		return rt.tags.Watched(e.Tag)
	}
	hash := rt.tags.Hash(e.Tag)
	for _, end := range d.ends {
		if l := rt.links.To(end.node); !end.has || l == nil || !l.Peer.Serves(hash) {
			return false
		}
	}
	return true
}

// fetching reports whether the file of a direct delivery is making progress.
func (rt *Router) fetching(slot uint32, d *direct) bool {
	leaves, open := rt.files.Downloaded(slot)
	if !open {
		return false
	}
	for _, end := range d.ends {
		if l := rt.links.To(end.node); l != nil && (rt.files.Uploading(l, slot) || l.LeavesInFlight()) {
			return true
		}
	}
	before := d.leaves
	d.leaves = leaves
	return leaves > before
}

// SeenElsewhere ends a direct delivery, because a neighbour knows the bundle by another route.
func (rt *Router) SeenElsewhere(slot uint32) {
	if rt.idx.Entry(slot).Is(index.FlagDirect) {
		rt.fallBack(slot)
	}
}

// SeenInSet ends a direct delivery that reconciliation found in a neighbour's set. If the
// bundle is purged here but not there, the purge record is sent.
func (rt *Router) SeenInSet(l *link.Link, slot uint32, short uint64) {
	e := rt.idx.Entry(slot)
	if !e.Is(index.FlagDirect) {
		return
	}
	rt.fallBack(slot)
	if e.State == index.Purged && short == rt.idx.Short(e.ID) {
		rt.outbox.PushMissing(l, slot)
	}
}

// PurgeReceived handles a purge record for a direct bundle. It stays direct only if it came
// from one of the ends.
func (rt *Router) PurgeReceived(slot uint32, from *link.Peer) {
	e := rt.idx.Entry(slot)
	if !e.Is(index.FlagDirect) {
		return
	}
	var end *directEnd
	d := rt.direct.bySlot[slot]
	if d != nil {
		end = d.end(from.ID)
	}
	switch {
	case end == nil && e.State == index.Purged:
		rt.fallBack(slot)
	case end == nil:
		rt.CancelDirect(slot)
	case e.State == index.Purged: // both tell each other
		end.has = true
		rt.closeDirect(slot, d)
	}
}

// CancelDirect makes an entry an ordinary one, without forwarding it.
func (rt *Router) CancelDirect(slot uint32) {
	e := rt.idx.Entry(slot)
	if !e.Is(index.FlagDirect) {
		return
	}
	e.Set(index.FlagDirect, false)
	rt.idx.Touch(e)
	rt.Forget(slot)
	switch e.State {
	case index.Purged:
		rt.idx.Commit(func(error) {}, step.SetTombstone{ID: e.ID, Stored: e.Stored, Deadline: e.Deadline, Spread: true})
		rt.idx.AddToSet(slot)
	case index.Held:
		rt.idx.AddToSet(slot)
	}
}

// fallBack cancels a direct delivery and forwards the entry normally. The ends that have it
// get an offer, which makes them fall back too.
func (rt *Router) fallBack(slot uint32) {
	e := rt.idx.Entry(slot)
	d := rt.direct.bySlot[slot]
	rt.CancelDirect(slot)
	if e.State != index.Held && e.State != index.Purged {
		return // it is forwarded when its commit is done
	}
	rt.env.Count.Released++
	rt.Forward(slot)
	if d == nil {
		return
	}
	for _, end := range d.ends {
		if l := rt.links.To(end.node); l != nil && end.has {
			e.Has &^= l.Bit
			rt.outbox.Offer(l, slot)
		}
	}
	rt.inviteRecipients(slot, d.ends)
}
