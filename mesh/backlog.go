package mesh

import (
	"iter"
	"math/bits"
	"slices"

	"outrider/mesh/routing"
)

// A backlog is the overflow of a queue, with one bit per index slot. The neighbour is waiting
// for these entries and would not ask again for minutes.
type backlog []uint64

func (b *backlog) add(slot uint32) {
	if missing := int(slot/64) + 1 - len(*b); missing > 0 {
		*b = append(*b, make([]uint64, missing)...)
	}
	(*b)[slot/64] |= 1 << (slot % 64)
}

// pushMissing queues an entry that the neighbour is known to lack. Unlike Push it never drops
// it.
func (ob *outbox) pushMissing(l *link, slot uint32) {
	e := ob.idx.entry(slot)
	e.has &^= l.bit
	if level := routing.LevelOf(e.served(), e.is(flagUrgent)); len(ob.on(l).queue[level]) >= maxQueued {
		ob.on(l).backlog[level].add(slot)
		return
	}
	ob.push(l, slot)
}

// refill moves the backlog into an empty queue, and reports whether the queue has anything.
func (ob *outbox) refill(l *link, level routing.Level) bool {
	ls := ob.on(l)
	if b := ls.backlog[level]; len(ls.queue[level]) == 0 && b != nil {
		ls.backlog[level] = nil
		for i, word := range b {
			for ; word != 0; word &= word - 1 {
				slot := uint32(64*i + bits.TrailingZeros64(word))
				// The slot may be another bundle's by now, which does no harm unless that is held back.
				if e := ob.idx.entry(slot); (e.state == held || e.state == purged) && e.has&l.bit == 0 && !e.is(flagBack) {
					ob.pushMissing(l, slot)
				}
			}
		}
	}
	return len(ls.queue[level]) > 0
}

// An outbox holds what waits to be sent or offered on each link.
type outbox struct {
	env     *env
	links   *linkTable
	idx     *index
	tags    *served
	perLink [maxLinks]*outboxLink
}

// outboxLink is what waits for one link.
type outboxLink struct {
	queue   [routing.Levels]rankHeap
	backlog [routing.Levels]backlog
	offers  []ref // to offer as soon as possible
	delayed []ref // to offer together at offerAt
	offerAt Time
	scans   []*walk
	respray bool          // sprayed bundles were skipped, so all must be offered again
	kept    map[ref]uint8 // progress of purged bundles that are offered to an archive
}

// newOutbox returns an empty outbox.
func newOutbox(e *env, links *linkTable, idx *index, tags *served) *outbox {
	return &outbox{env: e, links: links, idx: idx, tags: tags}
}

func (ob *outbox) on(l *link) *outboxLink { return ob.perLink[l.slot] }

// linkUp creates the queues of a new link.
func (ob *outbox) linkUp(l *link) { ob.perLink[l.slot] = &outboxLink{offerAt: never} }

// linkDown discards them.
func (ob *outbox) linkDown(l *link) { ob.perLink[l.slot] = nil }

// empty reports whether nothing waits to be sent or offered on a link.
func (ob *outbox) empty(l *link) bool {
	ls := ob.on(l)
	for level := range ls.queue {
		if len(ls.queue[level]) > 0 || ls.backlog[level] != nil {
			return false
		}
	}
	return len(ls.scans) == 0 && len(ls.offers) == 0 && len(ls.delayed) == 0
}

// pop removes the first entry of a queue, which must not be empty.
func (ob *outbox) pop(l *link, level routing.Level) ref {
	ls := ob.on(l)
	at := ls.queue[level].pop().at
	if ls.kept[at] == keptPicked {
		ls.kept[at] = keptDone
	}
	return at
}

// queued yields the entries of a queue in heap order.
func (ob *outbox) queued(l *link, level routing.Level) iter.Seq[ref] {
	return func(yield func(ref) bool) {
		for _, q := range ob.on(l).queue[level] {
			if !yield(q.at) {
				return
			}
		}
	}
}

// contains reports whether an entry is queued for a link.
func (ob *outbox) contains(l *link, at ref) bool {
	for _, q := range ob.on(l).queue {
		if slices.ContainsFunc(q, func(r ranked) bool { return r.at == at }) {
			return true
		}
	}
	return false
}

// len returns the number of entries queued for a link.
func (ob *outbox) len(l *link) (n int) {
	for _, q := range ob.on(l).queue {
		n += len(q)
	}
	return n
}

// offersFull reports whether a further offer would be dropped.
func (ob *outbox) offersFull(l *link) bool { return len(ob.on(l).offers) >= maxQueued }

// linkAlarm returns when the delayed offers of a link are due.
func (ob *outbox) linkAlarm(l *link) Time { return ob.on(l).offerAt }

// wakeLink releases the delayed offers if they are due.
func (ob *outbox) wakeLink(l *link) {
	ls := ob.on(l)
	if ob.env.now >= ls.offerAt {
		ls.offers = append(ls.offers, ls.delayed...)
		ls.delayed, ls.offerAt, l.dirty = nil, never, true
	}
}

// currentScan returns the first scan of a link, or nil.
func (ob *outbox) currentScan(l *link) *walk {
	if len(ob.on(l).scans) == 0 {
		return nil
	}
	return ob.on(l).scans[0]
}

// finishScan removes the first scan.
func (ob *outbox) finishScan(l *link) { ob.on(l).scans = ob.on(l).scans[1:] }

// skipSprayed records that a sprayed bundle did not get through. It is in no set, so
// reconciliation would not notice.
func (ob *outbox) skipSprayed(l *link) { ob.on(l).respray = true }

// hasSkipped reports whether sprayed bundles must be offered again.
func (ob *outbox) hasSkipped(l *link) bool { return ob.on(l).respray }

// offerSkipped offers all sprayed bundles again if any were skipped.
func (ob *outbox) offerSkipped(l *link) {
	if ob.on(l).respray {
		ob.on(l).respray, l.dirty = false, true
		ob.addScan(l, &walk{kind: walkSpray})
	}
}

// pickKept records that the neighbour picked an entry, if that was offered as a kept bundle.
func (ob *outbox) pickKept(l *link, at ref) {
	if ob.on(l).kept[at] == keptOffered {
		ob.on(l).kept[at] = keptPicked
	}
}

// keptOffered reports whether an entry was offered as a kept bundle.
func (ob *outbox) keptOffered(l *link, at ref) bool { return ob.on(l).kept[at] != 0 }

// keptPicked reports whether the neighbour wants the kept bundle instead of its purge record.
func (ob *outbox) keptPicked(l *link, at ref) bool { return ob.on(l).kept[at] >= keptPicked }
