// Package outbox queues bundles and offers for each link. Routing, custody and reconciliation
// fill it; transfer and reconciliation drain it as the send window allows.
package outbox

import (
	"iter"
	"math/bits"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/internal/index"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/internal/watch"
	"outrider/mesh/routing"
)

const maxQueued = 8192 // bundles per link and level, and offers per link

// An Outbox holds what waits to be sent or offered on each link.
type Outbox struct {
	env     *step.Env
	links   *link.Table
	idx     *index.Index
	tags    *watch.List
	perLink [link.Max]*linkState
}

// linkState is what waits for one link.
type linkState struct {
	queue   [routing.Levels]rankHeap
	backlog [routing.Levels]backlog
	offers  []index.Ref // to offer as soon as possible
	delayed []index.Ref // to offer together at offerAt
	offerAt step.Time
	scans   []*Scan
	respray bool                // sprayed bundles were skipped, so all must be offered again
	kept    map[index.Ref]uint8 // progress of purged bundles that are offered to an archive
}

// New returns an empty outbox.
func New(e *step.Env, links *link.Table, idx *index.Index, tags *watch.List) *Outbox {
	return &Outbox{env: e, links: links, idx: idx, tags: tags}
}

func (ob *Outbox) on(l *link.Link) *linkState { return ob.perLink[l.Slot] }

// LinkUp creates the queues of a new link.
func (ob *Outbox) LinkUp(l *link.Link) { ob.perLink[l.Slot] = &linkState{offerAt: step.Never} }

// LinkDown discards them.
func (ob *Outbox) LinkDown(l *link.Link) { ob.perLink[l.Slot] = nil }

// Empty reports whether nothing waits to be sent or offered on a link.
func (ob *Outbox) Empty(l *link.Link) bool {
	ls := ob.on(l)
	for level := range ls.queue {
		if len(ls.queue[level]) > 0 || ls.backlog[level] != nil {
			return false
		}
	}
	return len(ls.scans) == 0 && len(ls.offers) == 0 && len(ls.delayed) == 0
}

// Push queues a bundle or tombstone. A full queue drops it, and the next reconciliation finds
// it again.
func (ob *Outbox) Push(l *link.Link, slot uint32) {
	ls := ob.on(l)
	e := ob.idx.Entry(slot)
	level := routing.LevelOf(e.Served(), e.Is(index.FlagUrgent))
	if len(ls.queue[level]) >= maxQueued {
		ls.respray = ls.respray || ob.idx.Scope(e) == routing.Spray
		return
	}
	reads := l.Peer.Serves(ob.tags.Hash(e.Tag))
	left := time.Duration(e.Left(ob.env.Now)) * time.Second
	size := int(e.Size)
	if e.State != index.Purged && ob.idx.Flagged(slot, bundle.FlagReceipt) {
		reads, size = false, 2*routing.FloodMax // behind every text
	}
	ls.queue[level].push(ranked{routing.Rank(reads, e.State == index.Purged, size, left, e.Seq), ob.idx.Ref(slot)})
	l.Dirty = true
}

// PushMissing queues an entry that the neighbour is known to lack. Unlike Push it never drops it.
func (ob *Outbox) PushMissing(l *link.Link, slot uint32) {
	e := ob.idx.Entry(slot)
	e.Has &^= l.Bit
	if level := routing.LevelOf(e.Served(), e.Is(index.FlagUrgent)); len(ob.on(l).queue[level]) >= maxQueued {
		ob.on(l).backlog[level].add(slot)
		return
	}
	ob.Push(l, slot)
}

// Refill moves the backlog into an empty queue, and reports whether the queue has anything.
func (ob *Outbox) Refill(l *link.Link, level routing.Level) bool {
	ls := ob.on(l)
	if b := ls.backlog[level]; len(ls.queue[level]) == 0 && b != nil {
		ls.backlog[level] = nil
		for i, word := range b {
			for ; word != 0; word &= word - 1 {
				slot := uint32(64*i + bits.TrailingZeros64(word))
				// The slot may be another bundle's by now, which does no harm unless that one is direct.
				if e := ob.idx.Entry(slot); (e.State == index.Held || e.State == index.Purged) && e.Has&l.Bit == 0 && !e.Is(index.FlagDirect) {
					ob.PushMissing(l, slot)
				}
			}
		}
	}
	return len(ls.queue[level]) > 0
}

// Pop removes the first entry of a queue, which must not be empty.
func (ob *Outbox) Pop(l *link.Link, level routing.Level) index.Ref {
	ls := ob.on(l)
	at := ls.queue[level].pop().at
	if ls.kept[at] == keptPicked {
		ls.kept[at] = keptDone
	}
	return at
}

// Queued yields the entries of a queue in heap order.
func (ob *Outbox) Queued(l *link.Link, level routing.Level) iter.Seq[index.Ref] {
	return func(yield func(index.Ref) bool) {
		for _, q := range ob.on(l).queue[level] {
			if !yield(q.at) {
				return
			}
		}
	}
}

// Contains reports whether an entry is queued for a link.
func (ob *Outbox) Contains(l *link.Link, at index.Ref) bool {
	for _, q := range ob.on(l).queue {
		if slices.ContainsFunc(q, func(r ranked) bool { return r.at == at }) {
			return true
		}
	}
	return false
}

// Len returns the number of entries queued for a link.
func (ob *Outbox) Len(l *link.Link) (n int) {
	for _, q := range ob.on(l).queue {
		n += len(q)
	}
	return n
}

// A backlog is the overflow of a queue, with one bit per index slot. The neighbour is waiting
// for these entries and would not ask again for minutes.
type backlog []uint64

func (b *backlog) add(slot uint32) {
	if missing := int(slot/64) + 1 - len(*b); missing > 0 {
		*b = append(*b, make([]uint64, missing)...)
	}
	(*b)[slot/64] |= 1 << (slot % 64)
}
