package coresync

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"outrider/mesh/bundle"
)

// Small items go up in batches, because a publish and its answer cost about 400 B, more
// than a typical text. Whatever a batch does not store is published by itself.

const (
	batchItems   = 64
	batchPayload = 4 << 10 // of the largest bundle in a batch
	itemOverhead = 80      // bytes of an item besides its payload, about

	// How many round trips an item waits for others. A fast link thus adds no delay.
	lingerMail         = 1
	lingerBackground   = 20                     // positions, receipts and purge records
	lingerFrom         = 200 * time.Millisecond // the round trip from which they wait longer than mail
	lingerRoundTripMax = time.Second            // a longer round trip counts as this
)

// errUnbatched: the item has to be published by itself.
var errUnbatched = errors.New("coresync: not stored by a batch")

type batch struct {
	items []Item
	size  int
	due   time.Time
	timer *time.Timer

	done  chan struct{} // closed when the following are set
	fates []byte
	err   error
}

// A batcher holds the batch of one connection that still takes items.
type batcher struct {
	mu   sync.Mutex
	open *batch
}

// add puts an item into the open batch, which is sent after linger at the latest.
func (c *batcher) add(it Item, linger time.Duration, room int, send func(*batch) ([]byte, error)) (b *batch, place int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b = c.open
	if b == nil {
		b = &batch{done: make(chan struct{}), due: time.Now().Add(linger)}
		b.timer = time.AfterFunc(linger, func() {
			c.close(b)
			b.fates, b.err = send(b)
			close(b.done)
		})
		c.open = b
	}
	b.items = append(b.items, it)
	b.size = b.size + it.payloadSize() + itemOverhead
	if len(b.items) == batchItems || b.size >= room {
		c.open, linger = nil, 0
	}
	if due := time.Now().Add(linger); due.Before(b.due) && b.timer.Stop() {
		b.due = due
		b.timer.Reset(linger)
	}
	return b, len(b.items) - 1
}

// flush sends the open batch now.
func (c *batcher) flush() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if b := c.open; b != nil && b.timer.Stop() {
		c.open = nil
		b.timer.Reset(0)
	}
}

func (c *batcher) close(b *batch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == b {
		c.open = nil
	}
}

func (it Item) payloadSize() int {
	if it.Bundle == nil {
		return 0
	}
	return len(it.Bundle.Payload)
}

func (it Item) linger(roundTrip time.Duration) time.Duration {
	switch h, _ := it.head(); {
	case it.class() == classFlash:
		return 0
	case it.Purge == nil && it.Precedence() >= bundle.Immediate:
		return min(roundTrip, pollGather)
	case roundTrip >= lingerFrom && (it.Purge != nil || h.Flags&(bundle.FlagLive|bundle.FlagReceipt) != 0):
		return lingerBackground * roundTrip
	}
	return lingerMail * roundTrip
}

// roundTrip is the shortest that was seen, since a busy core or node is no slow link.
func (s *session) roundTrip() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.quickest
}

func (s *session) answeredAfter(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.quickest = min(s.quickest, d)
}

// putBatched puts an item as part of a batch, or returns errUnbatched.
func (e *Edge) putBatched(ctx context.Context, it Item) (fate Fate, err error) {
	// On an idle link FLASH takes the open batch along.
	if it.urgentControl() || it.class() == classFlash && e.uploads.busy() || it.payloadSize() > batchPayload {
		return 0, errUnbatched
	}
	sent := false
	err = e.retry(ctx, func(s *session) error {
		if s.feeds.Load() && e.outdated(it) {
			fate = Present
			return nil
		}
		if !s.feeds.Load() || !e.TakesMail() {
			return errUnbatched
		}
		b, place := s.batches.add(it, it.linger(s.roundTrip()), max(e.uploads.size()/4, pieceSize), func(b *batch) ([]byte, error) { return e.sendBatch(s, b) })
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-b.done:
		}
		if !errors.Is(b.err, errUnsent) {
			if sent {
				e.updateStatus(func(st *Status) { st.Resent++ })
			}
			sent = true
		}
		if errors.Is(b.err, errCut) {
			return b.err
		}
		fate = Fate(b.fates[place])
		if fate != Stored && fate != Present {
			return errUnbatched
		}
		return nil
	})
	return e.countUpload(fate, err)
}

// outdated reports a position, or its purge record, that the core would give to nobody.
func (e *Edge) outdated(it Item) bool {
	h, _ := it.head()
	return isPosition(h) && (it.lifeLeft() <= 0 || e.series.note(h))
}

// sendBatch returns a fate for each item, 0 for those that are not stored.
func (e *Edge) sendBatch(s *session, b *batch) (fates []byte, err error) {
	p := &windowSlot{mustWait: true, size: b.size, extraItems: len(b.items) - 1}
	for _, it := range b.items {
		p.precedence, p.mustWait = max(p.precedence, it.Precedence()), p.mustWait && it.class() != classFlash
	}
	if e.uploads.acquire(s.ctx, p) != nil {
		return nil, errUnsent
	}
	var a answer
	defer func() { e.uploads.release(p, a.Verdict == verdictOK) }()
	if s.ctx.Err() != nil {
		return nil, errUnsent
	}
	fates = make([]byte, len(b.items))
	q, places := question{Ask: askStore, Origin: e.origin[:]}, []int{}
	for i, it := range b.items {
		if e.outdated(it) {
			fates[i] = byte(Present)
		} else if it.class().passes(e.meter.minimum()) && e.TakesMail() {
			q.Data = appendItem(q.Data, it)
			places = append(places, i)
		}
	}
	if len(places) == 0 {
		return fates, nil
	}
	if a, err = s.ask(s.ctx, q); err == nil && len(a.Data) == len(places) {
		for i, place := range places {
			fates[place] = a.Data[i]
		}
	}
	return fates, err
}

// Present tells which items need no upload: the core has them, or a purge record that
// deletes them. Only Tag, ID and Purge of the names are used.
func (e *Edge) Present(ctx context.Context, names []Name) (there []bool, err error) {
	for part := range slices.Chunk(names, maxListed) {
		var a answer
		err := e.retry(ctx, func(s *session) (err error) {
			a, err = s.ask(ctx, question{Ask: askPresent, Data: packShortNames(part)})
			return err
		})
		if errors.Is(err, ErrNoFeed) {
			return e.presentByList(ctx, names)
		}
		if err != nil {
			return nil, err
		}
		for i := range part {
			there = append(there, hasChunk(a.Data, i))
		}
	}
	return there, nil
}

// presentByList is Present for a core of an earlier release, which deletes nothing.
func (e *Edge) presentByList(ctx context.Context, names []Name) (there []bool, err error) {
	var m Mailboxes
	for _, n := range names {
		m.Tags = append(m.Tags, n.Tag)
	}
	listed, err := e.List(ctx, Mailboxes{Tags: unpackTags(packTags(m.Tags))})
	if err != nil {
		return nil, err
	}
	found := map[itemKey]bool{}
	for _, n := range listed {
		found[itemKey{n.ID, n.Purge}] = true
	}
	for _, n := range names {
		there = append(there, found[itemKey{n.ID, n.Purge}])
	}
	return there, nil
}
