package coresync

import (
	"cmp"
	"encoding/hex"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
)

const (
	feedIdle    = 14 * 24 * time.Hour // without a poll, after which the node must open its feed again
	besideFlash = 4 << 10             // bytes of other mail in an answer with FLASH or keys
	offerShare  = 128                 // bytes of a poll's size for each name that it may offer
)

// An interest is what a feed delivers of a mailbox.
type interest uint8

const (
	followNone interest = iota
	followPurges
	followAll
	followUnknown // at a node: the request must be sent again
	followUrgent  // it comes last, because checkpoints store these numbers
)

// A feedState is what the mailbox service still has to deliver to one node. The index's
// lock guards it.
type feedState struct {
	handle string
	origin string // marks this node's uploads
	boxes  map[identity.Tag]interest
	polled time.Time
	wake   chan struct{} // of the newest poll, 1 deep

	followTurn, pollTurn uint32
	minimum              bundle.Precedence
	unasked              bool // new items are sent without an offer

	toOffer, toSend [classes][]*indexed
	offered, sent   []*indexed // in the answer to pollTurn; nil for those of a mailbox that has changed since
}

func (f *feedState) follows(e *indexed) bool {
	want := f.boxes[e.tag]
	return !e.hidden && (want == followAll || want == followPurges && e.purge || want == followUrgent && e.class <= classImmediate)
}

func (f *feedState) arrived(e *indexed, origin string) {
	if origin == f.origin || !f.follows(e) {
		return
	}
	queue := &f.toOffer[e.class]
	alone := f.unasked && f.boxes[e.tag] != followUrgent // another gateway follows all of such a mailbox
	if alone && e.class.passes(f.minimum) && len(*queue) == 0 && (len(f.offered) == 0 || e.class == classFlash) {
		queue = &f.toSend[e.class]
	}
	if len(*queue) == cap(*queue) { // the queue of an absent node must not collect dead entries
		*queue = slices.DeleteFunc(*queue, gone)
		*queue = slices.Grow(*queue, len(*queue))
	}
	*queue = append(*queue, e)
	signal(f.wake)
}

func gone(e *indexed) bool { return e == nil || e.hidden }

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// offer queues entries in the order of their arrival at the core.
func (f *feedState) offer(list []*indexed) {
	var changed [classes]bool
	for _, e := range list {
		if !gone(e) {
			f.toOffer[e.class] = append(f.toOffer[e.class], e)
			changed[e.class] = true
		}
	}
	for c := range classes {
		if changed[c] {
			slices.SortFunc(f.toOffer[c], func(a, b *indexed) int { return cmp.Compare(a.at.seq, b.at.seq) })
		}
	}
}

// forget drops all that is queued from some mailboxes.
func (f *feedState) forget(tags map[identity.Tag]interest) {
	among := func(e *indexed) bool {
		_, ok := tags[e.tag]
		return ok
	}
	for c := range classes {
		f.toOffer[c], f.toSend[c] = slices.DeleteFunc(f.toOffer[c], among), slices.DeleteFunc(f.toSend[c], among)
	}
	for _, list := range [][]*indexed{f.offered, f.sent} {
		for i, e := range list {
			if e != nil && among(e) {
				list[i] = nil
			}
		}
	}
}

// openFeed replaces a node's feed by an empty one.
func (x *index) openFeed(node string, handle, origin []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.closeFeed(node)
	x.feeds[node] = &feedState{handle: string(handle), origin: hex.EncodeToString(origin), boxes: map[identity.Tag]interest{}, polled: time.Now()}
}

func (x *index) closeFeed(node string) {
	if f := x.feeds[node]; f != nil {
		for tag := range f.boxes {
			removeFrom(x.followers, tag, f)
		}
		delete(x.feeds, node)
		signal(f.wake)
	}
}

func (x *index) feed(node string, q question) *feedState {
	if f := x.feeds[node]; f != nil && f.handle == string(q.Feed) {
		return f
	}
	return nil
}

// follow changes a feed's mailboxes, and queues what they hold after the request's mark.
func (x *index) follow(node string, q question) (verdict uint8) {
	change := interests(Mailboxes{Tags: unpackTags(q.Tags), Purges: unpackTags(q.Purges), Urgent: unpackTags(q.Urgent)})
	for _, tag := range unpackTags(q.Left) {
		change[tag] = followNone
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	f := x.feed(node, q)
	if f == nil || q.Turn <= f.followTurn { // a cut connection may deliver its requests late
		return verdictAbsent
	}
	f.followTurn = q.Turn
	f.forget(change)
	var backlog []*indexed
	from := readMark(q.Mark)
	for tag, want := range change {
		if want == followNone {
			delete(f.boxes, tag)
			removeFrom(x.followers, tag, f)
			continue
		}
		f.boxes[tag] = want
		addTo(x.followers, tag, f)
		for e := range x.byTag[tag] {
			if f.follows(e) && !from.covers(e.at) {
				backlog = append(backlog, e)
			}
		}
	}
	if len(f.boxes) > maxFollowed {
		x.closeFeed(node)
		return verdictBad
	}
	f.offer(backlog)
	signal(f.wake)
	return verdictOK
}

// beginPoll settles the previous answer. It returns the channel that announces new items,
// or nil if there is no such feed.
func (x *index) beginPoll(node string, q question) <-chan struct{} {
	x.mu.Lock()
	defer x.mu.Unlock()
	f := x.feed(node, q)
	if f == nil || q.Turn <= f.pollTurn {
		return nil
	}
	if q.Seen == f.pollTurn {
		for i, e := range f.offered {
			if !gone(e) && hasChunk(q.Wanted, i) {
				f.toSend[e.class] = append(f.toSend[e.class], e)
			}
		}
	} else {
		f.offer(f.offered)
		for c := range classes {
			lost := slices.DeleteFunc(slices.Clone(f.sent), func(e *indexed) bool { return gone(e) || e.class != c })
			f.toSend[c] = append(lost, f.toSend[c]...)
		}
	}
	if q.Again { // while the link was down, the node may have got them another way
		queues := f.toSend[classImmediate:] // FLASH is worth the risk of a duplicate
		if q.Shared {
			queues = f.toSend[:]
		}
		f.offer(slices.Concat(queues...))
		clear(queues)
	}
	signal(f.wake) // ends an earlier poll
	f.offered = nil
	f.sent = nil
	f.wake = make(chan struct{}, 1)
	f.pollTurn = q.Turn
	f.polled = time.Now()
	f.minimum = bundle.Precedence(q.Minimum)
	f.unasked = !q.Shared
	return f.wake
}

// A delivery is the content of a poll's answer.
type delivery struct {
	items   []indexed // copies, to be read without the lock
	offers  []Name
	pending int
	now     time.Time // by the servers' clock
	mark    []byte    // if nothing else is queued
}

// next takes a poll's answer from the queues. It is false if the poll was superseded.
func (x *index) next(node string, q question) (d delivery, ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	f := x.feed(node, q)
	if f == nil || f.pollTurn != q.Turn {
		return d, false
	}
	f.fill(int(q.Size))
	d.now = x.now
	for _, e := range f.sent {
		d.items = append(d.items, *e)
	}
	for _, e := range f.offered {
		d.offers = append(d.offers, Name{Tag: e.tag, ID: e.id, Purge: e.purge})
	}
	for c := range classes {
		d.pending += len(f.toOffer[c]) + len(f.toSend[c])
	}
	d.pending += len(f.offered)
	if d.pending == 0 {
		d.mark = x.last.pack()
	}
	return d, true
}

// fill moves items of up to size bytes to f.sent, and the next names to f.offered. Nothing
// is sent while a more urgent class is still being offered.
func (f *feedState) fill(size int) {
	names := min(max(size/offerShare, 1), maxListed)
	for c := range classes {
		if c == classImmediate && len(f.sent)+len(f.offered) > 0 {
			size, names = min(size, besideFlash), 0 // a node can use an answer only when all of it has arrived
		}
		if !c.passes(f.minimum) {
			continue
		}
		for ; len(f.toSend[c]) > 0 && len(f.offered) == 0 && len(f.sent) < maxListed; f.toSend[c] = f.toSend[c][1:] {
			if e := f.toSend[c][0]; !e.hidden {
				size -= e.size
				if size < 0 && len(f.sent) > 0 {
					break
				}
				f.sent = append(f.sent, e)
			}
		}
		for ; len(f.toOffer[c]) > 0 && len(f.offered)+len(f.toSend[c]) < names; f.toOffer[c] = f.toOffer[c][1:] {
			if e := f.toOffer[c][0]; !e.hidden {
				f.offered = append(f.offered, e)
			}
		}
		if len(f.toSend[c])+len(f.toOffer[c]) > 0 {
			return
		}
	}
}
