package uplink

import (
	"cmp"
	"context"
	"crypto/sha256"
	"slices"
	"sync"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/base/sleep"
	"outrider/offline/coresync"
)

// Gateways of one unit divide the tags. Each still keeps track of what the others are to
// upload, asks the core whether it has arrived, and otherwise uploads it itself.

const (
	shareTick   = 250 * time.Millisecond
	maxDeferred = 65_536 // more are uploaded without asking
	checkBatch  = 256
	checkUrgent = 5 * time.Second  // until the first check for FLASH, keys and this node's own bundles
	checkFirst  = 30 * time.Second // for all else; then twice as long each time
	// Another gateway gets leastPatience for an item, and mostPatience while it uploads others.
	leastPatience = time.Minute
	mostPatience  = 16 * time.Minute
	// An item older than this may have passed another gateway before it came here.
	newsAge = time.Minute
	// Another gateway may fail to move a file for as long as it takes at fileStallRate, within these limits.
	minFileStall  = 30 * time.Second
	maxFileStall  = 10 * time.Minute
	fileStallRate = 1000 // bytes per second
)

// fileStall returns how long to wait for another gateway to move some of a file. It may never do
// so, as when only a packet radio joins the two, and a small file costs little if both move it.
func fileStall(d blob.Descriptor) time.Duration {
	seconds := min(d.Length/fileStallRate, uint64(maxFileStall/time.Second))
	return max(minFileStall, time.Duration(seconds)*time.Second)
}

// A plan says what this gateway is to do: a *gateway.Plan.
type plan interface {
	Handles(identity.Tag) bool
	Shared() (since time.Time, others bool)
}

// A deferred item has not been uploaded, because another gateway may have done that.
type deferred struct {
	name       coresync.Name
	purge      *bundle.PurgeRecord // a bundle is loaded from the node's store when needed
	precedence bundle.Precedence
	urgent     bool // as in coresync.Item
	hurried    bool // a FLASH, or keys that one may need
	began, due time.Time
	ours       bool
	going      bool
}

func (d *deferred) key() parcelKey { return parcelKey{ID: d.name.ID, Purge: d.name.Purge} }

// A share holds back the uploads that another gateway may make.
type share struct {
	plan    func() plan
	own     func(bundle.ID) bool // submitted on this node
	present func(context.Context, []coresync.Name) ([]bool, error)
	found   func(coresync.Name)
	upload  func(d *deferred, done func())
	idler   idler

	mu       sync.Mutex
	items    map[parcelKey]*deferred
	since    time.Time // of the plan by which items are marked as ours
	next     time.Time // nothing is due before
	progress time.Time // when a check last found something
}

// defers takes over an item unless it should be uploaded now.
func (s *share) defers(it coresync.Item) bool {
	p, now := s.plan(), time.Now()
	since, others := p.Shared()
	// All units hold the same certificates and prekeys.
	common := it.Bundle != nil && it.Bundle.Header.Kind == bundle.KindControl && !it.Urgent
	if !others && (!common || s.own(it.ID())) {
		return false
	}
	d := &deferred{name: coresync.Name{ID: it.ID(), Purge: it.Purge != nil}, purge: it.Purge, precedence: it.Precedence(), urgent: it.Urgent, began: now, due: now}
	var h bundle.Header
	var news bool // it was made while this gateway had its present share
	if it.Purge != nil {
		h, news = it.Purge.Header, now.Sub(since) > newsAge
	} else {
		h, news = it.Bundle.Header, time.Duration(it.Bundle.Hop.Age)*time.Second+checkUrgent < min(newsAge, now.Sub(since))
	}
	d.name.Tag = h.Tag
	d.hurried = d.purge == nil && (d.precedence == bundle.Flash || h.Kind == bundle.KindEpoch)
	live := h.Flags&bundle.FlagLive != 0
	switch d.ours = p.Handles(h.Tag); {
	case d.ours && news, d.ours && live && d.purge != nil:
		return false
	case d.ours:
	case live && d.purge != nil:
		return true // the position expires by itself
	case live && d.precedence < bundle.Immediate:
		d.due = now.Add(4 * checkFirst) // the next position is likely to come first
	case d.hurried, d.purge == nil && s.own(d.name.ID):
		d.due = now.Add(checkUrgent)
	default:
		d.due = now.Add(checkFirst)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.items) >= maxDeferred {
		return false
	}
	s.items[d.key()] = d
	s.idler.wake()
	if d.due.Before(s.next) {
		s.next = d.due
	}
	if !since.Equal(s.since) {
		s.since = time.Time{}
	}
	return true
}

func (s *share) forget(k parcelKey) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.items, k)
}

func (s *share) holds(id bundle.ID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.items[parcelKey{ID: id}] != nil
}

// waiting counts the items that this gateway is to upload.
func (s *share) waiting() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.items {
		if d.ours || d.going {
			n++
		}
	}
	return n
}

// pause waits for the next tick at which an item may be due.
func (s *share) pause(ctx context.Context) {
	s.mu.Lock()
	idle := len(s.items) == 0
	s.mu.Unlock()
	if idle {
		s.idler.wait(ctx, shareTick)
	} else {
		sleep.For(ctx, shareTick)
	}
}

func (s *share) run(ctx context.Context) {
	for ctx.Err() == nil {
		batch := s.due()
		if len(batch) == 0 {
			s.pause(ctx)
			continue
		}
		names := make([]coresync.Name, len(batch))
		for i, d := range batch {
			names[i] = d.name
		}
		there, err := s.present(ctx, names)
		if ctx.Err() != nil {
			return
		}
		if err != nil { // a second upload is better than none
			there = make([]bool, len(batch))
		}
		for i, n := range names {
			if there[i] {
				s.found(n)
			}
		}
		for _, d := range s.judge(batch, there) {
			s.upload(d, func() { s.forget(d.key()) })
		}
	}
}

// due returns the next items to ask the core about, the most urgent first.
func (s *share) due() (batch []*deferred) {
	p, now := s.plan(), time.Now()
	since, _ := p.Shared()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !since.Equal(s.since) {
		s.since, s.next = since, now
		for _, d := range s.items {
			d.ours = p.Handles(d.name.Tag)
			if d.ours {
				d.due = now
			}
		}
	}
	if now.Before(s.next) {
		return nil
	}
	s.next = now.Add(time.Hour)
	for _, d := range s.items {
		if d.going {
			continue
		}
		if d.due.Before(s.next) {
			s.next = d.due
		}
		if d.due.Sub(now) <= d.due.Sub(d.began)/3 { // what is nearly due shares the request
			batch = append(batch, d)
		}
	}
	if now.Before(s.next) {
		return nil
	}
	slices.SortFunc(batch, func(a, b *deferred) int {
		return cmp.Or(cmp.Compare(b.precedence, a.precedence), a.began.Compare(b.began))
	})
	return batch[:min(len(batch), checkBatch)]
}

// judge returns the items to upload. A gateway that works off a backlog gets more time.
func (s *share) judge(batch []*deferred, there []bool) (upload []*deferred) {
	p, now := s.plan(), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	if slices.Contains(there, true) {
		s.progress = now
	}
	for i, d := range batch {
		waited := now.Sub(d.began)
		stalled := waited >= mostPatience || min(waited, now.Sub(s.progress)) >= leastPatience
		switch {
		case there[i]:
			delete(s.items, d.key())
		case p.Handles(d.name.Tag), d.hurried, stalled:
			d.going, upload = true, append(upload, d)
		default:
			d.ours, d.due = false, d.began.Add(min(max(2*waited, leastPatience), mostPatience))
		}
	}
	return upload
}

// foreignKey is the ledger's entry of a file that another gateway has announced to the core.
// Others' chunks of it count as uploaded.
func foreignKey(root blob.Root) [16]byte {
	sum := sha256.Sum256(root[:])
	return [16]byte(sum[:16])
}
