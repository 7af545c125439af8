// Package crossing decides when a bridge, a node with several media, lets bundles from elsewhere
// enter one of its channels. Mail with a reader behind the channel enters at once and needs no
// queue. Spare copies and live positions each wait for a share of the airtime.
//
// A Queue is deterministic: it is told the time and the state of the channel.
// mesh/routing/DESIGN.md has the reasons.
package crossing

import (
	"container/list"
	"time"

	"outrider/mesh/airtime"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/limit"
)

// Shares of a channel, per mille for integer arithmetic. Each is divided among its nodes, since any may be a bridge.
const (
	messageShare  = airtime.SpareMessages * 10 // for spare messages
	receiptShare  = airtime.SpareReceipts * 10 // for spare receipts
	positionShare = airtime.Positions * 10     // for positions
)

// Loads of a channel, in per cent.
const (
	spareLoad    = 50 // from which no spare copy enters
	positionLoad = 35 // below which one bridge may use all of positionShare
)

const (
	// SpareDelay is how long a spare copy waits at least. Its readers have usually confirmed it
	// by then, and it is purged without having used the channel.
	SpareDelay = 45 * time.Second
	// burst is the time for which an unused share accumulates.
	burst = 10 * time.Second
	// loadPause is how often a queue looks at a load that holds it up.
	loadPause = 2 * time.Second
	// itemOverhead is the bytes that frame, repair and purge add to an item.
	itemOverhead = 200
	// maxSpareParts bounds the division of the spare shares, which are too small for many parts.
	maxSpareParts = 8
	// maxWaiting bounds the items in a queue. Further ones enter at once.
	maxWaiting = 1 << 16

	never time.Duration = 1 << 62
)

// A Channel is the state of the channel that items wait for.
type Channel struct {
	Rate   int64 // bytes per second
	Keying time.Duration
	Load   int // per cent
	Nodes  int // including this one
}

// cost is the time in which a share of the channel pays for an item.
func (c Channel) cost(it broadcast.Item, perMille int) time.Duration {
	air := c.Keying + time.Duration(it.Size+itemOverhead)*time.Second/time.Duration(max(c.Rate, 1))
	return air * 1000 / time.Duration(perMille)
}

// A Series identifies live positions that replace each other. It is 0 for any other item.
type Series uint64

// An Entry is an item that may enter the channel now.
type Entry struct {
	broadcast.Item
	Spare bool // no reader is known behind the channel
	Known bool // a neighbour has named it, or may have it already
}

// A waiter is an item in a queue.
type waiter struct {
	Entry
	series Series
	due    time.Duration
	queue  *list.List
	place  *list.Element
}

// A track is what a queue knows of a series.
type track struct {
	next *waiter
	// entered is the last position that entered the channel. After the store has replaced it, it
	// stays in the engine's set until its successor enters, so that the neighbours' digests agree.
	entered  broadcast.Key
	replaced bool
}

// A spareQueue is spare copies in the order of their arrival, and their share of the channel.
type spareQueue struct {
	list.List
	airtime limit.Bucket
}

// A Queue holds the items that wait to enter one channel. The zero value is empty.
type Queue struct {
	waiting map[broadcast.Key]*waiter
	tracks  map[Series]*track
	entered map[broadcast.Key]Series

	messages  spareQueue
	receipts  spareQueue
	positions list.List // that have a reader behind the channel
	parked    list.List // positions that have none
	ready     list.List // that enter at the next Poll
	changed   []Series  // that have lost a position since the last Poll

	ownTurn, wholeShare limit.Bucket
}

// Holds reports whether an item waits.
func (q *Queue) Holds(key broadcast.Key) bool { return q.waiting[key] != nil }

// Idle reports whether Poll has nothing to do.
func (q *Queue) Idle() bool { return len(q.waiting)+len(q.changed) == 0 }

// Add queues a spare copy or a live position. It reports false if there is no room.
func (q *Queue) Add(now time.Duration, e Entry, series Series) bool {
	if q.Holds(e.Key) || q.entered[e.Key] != 0 {
		return true
	}
	if len(q.waiting) >= maxWaiting {
		return false
	}
	if q.waiting == nil {
		q.waiting, q.tracks, q.entered = map[broadcast.Key]*waiter{}, map[Series]*track{}, map[broadcast.Key]Series{}
	}
	w := &waiter{Entry: e, series: series, due: now + SpareDelay}
	q.waiting[e.Key] = w
	switch {
	case series != 0:
		q.addPosition(w)
	case e.Class == broadcast.Receipt:
		w.moveTo(&q.receipts.List)
	default:
		w.moveTo(&q.messages.List)
	}
	return true
}

// addPosition gives a position the place of its predecessor, so that every series gets its turn.
func (q *Queue) addPosition(w *waiter) {
	t := q.tracks[w.series]
	if t == nil {
		t = &track{}
		q.tracks[w.series] = t
	}
	queue := &q.positions
	if w.Spare {
		queue = &q.parked
	}
	w.moveTo(queue)
	if old := t.next; old != nil {
		if old.queue == queue {
			queue.MoveBefore(w.place, old.place)
		}
		q.drop(old)
	}
	t.next = w
}

func (w *waiter) moveTo(queue *list.List) {
	if w.queue != nil {
		w.queue.Remove(w.place)
	}
	w.queue = queue
	w.place = queue.PushBack(w)
}

func (q *Queue) drop(w *waiter) {
	w.queue.Remove(w.place)
	delete(q.waiting, w.Key)
}

// Remove forgets an item that the store no longer has. It reports whether the engine is to forget
// it now; otherwise a later Poll says when. Add the successor of a position first.
func (q *Queue) Remove(key broadcast.Key) (now bool) {
	if w := q.waiting[key]; w != nil {
		q.drop(w)
		if w.series != 0 {
			q.tracks[w.series].next = nil
			q.changed = append(q.changed, w.series)
		}
		return true
	}
	series := q.entered[key]
	if series == 0 {
		return true
	}
	q.tracks[series].replaced = true
	q.changed = append(q.changed, series)
	return false
}

// Purged forgets an item that the engine has removed itself.
func (q *Queue) Purged(key broadcast.Key) {
	if q.Remove(key) {
		return
	}
	t := q.tracks[q.entered[key]]
	delete(q.entered, key)
	*t = track{next: t.next}
}

// Named lets an item enter because a neighbour holds it, and reports whether it was waiting.
// The sets of the two would otherwise stay different.
func (q *Queue) Named(key broadcast.Key) bool {
	w := q.waiting[key]
	if w != nil {
		w.Known = true
		w.moveTo(&q.ready)
	}
	return w != nil
}

// Release lets all spare copies enter, because their readers may have moved behind the channel.
func (q *Queue) Release() {
	for _, queue := range []*list.List{&q.messages.List, &q.receipts.List, &q.parked} {
		for queue.Len() > 0 {
			w := front(queue)
			w.Known = true
			w.moveTo(&q.ready)
		}
	}
}

// Rekey takes all stored items under new keys, as after a new network secret. Those that were waiting
// keep their places. It returns the others, which the engine is to hold.
func (q *Queue) Rekey(items []broadcast.Item) (entered []broadcast.Item) {
	if len(q.tracks)+len(q.waiting) == 0 {
		return items
	}
	byOrder := make(map[uint64]*waiter, len(q.waiting))
	for _, w := range q.waiting {
		byOrder[w.Order] = w
	}
	clear(q.waiting)
	clear(q.tracks)
	clear(q.entered)
	q.changed = nil
	for _, it := range items {
		w := byOrder[it.Order]
		if w == nil {
			entered = append(entered, it)
			continue
		}
		delete(byOrder, it.Order)
		w.Key = it.Key
		q.waiting[w.Key] = w
		if w.series != 0 {
			q.tracks[w.series] = &track{next: w}
		}
	}
	for _, gone := range byOrder {
		gone.queue.Remove(gone.place)
	}
	return entered
}

func front(queue *list.List) *waiter { return queue.Front().Value.(*waiter) }

// Poll returns the items that enter now, the replaced positions that the engine is to forget,
// and when to poll again.
func (q *Queue) Poll(now time.Duration, c Channel) (enter []Entry, forget []broadcast.Key, next time.Duration) {
	next = min(q.admitSpares(now, c, &q.messages, messageShare), q.admitSpares(now, c, &q.receipts, receiptShare), q.admitPositions(now, c))
	for q.ready.Len() > 0 {
		w := front(&q.ready)
		q.drop(w)
		enter = append(enter, w.Entry)
		if w.series == 0 {
			continue
		}
		t := q.tracks[w.series]
		forget = q.endEntered(t, forget)
		*t = track{entered: w.Key}
		q.entered[w.Key] = w.series
	}
	for _, series := range q.changed {
		if t := q.tracks[series]; t != nil && t.next == nil && (t.replaced || t.entered == 0) {
			forget = q.endEntered(t, forget)
			delete(q.tracks, series)
		}
	}
	q.changed = nil
	return enter, forget, next
}

// endEntered stops tracking the position of a series that entered last.
func (q *Queue) endEntered(t *track, forget []broadcast.Key) []broadcast.Key {
	delete(q.entered, t.entered)
	if t.replaced {
		return append(forget, t.entered)
	}
	return forget
}

// admitSpares moves the spare copies that a share allows to ready, and returns when it allows more.
func (q *Queue) admitSpares(now time.Duration, c Channel, spares *spareQueue, perMille int) time.Duration {
	for spares.Len() > 0 {
		w := front(&spares.List)
		if at := max(w.due, spares.airtime.Ready(0)); at > now {
			return at
		}
		if c.Load >= spareLoad {
			return now + loadPause
		}
		spares.airtime.Charge(now, c.cost(w.Item, perMille)*time.Duration(min(max(c.Nodes, 2), maxSpareParts)))
		w.moveTo(&q.ready)
	}
	return never
}

// admitPositions does the same for positions. Each node on the channel has an equal part of their
// share, and a bridge uses the parts of the others while the load is low.
func (q *Queue) admitPositions(now time.Duration, c Channel) time.Duration {
	for q.positions.Len() > 0 {
		w := front(&q.positions)
		cost := c.cost(w.Item, positionShare)
		switch own, whole := q.ownTurn.Ready(burst), q.wholeShare.Ready(burst); {
		case own <= now:
			q.ownTurn.Charge(now, cost*time.Duration(max(c.Nodes, 1)))
		case c.Load >= positionLoad:
			return min(own, now+loadPause)
		case whole > now:
			return min(own, whole)
		}
		q.wholeShare.Charge(now, cost)
		w.moveTo(&q.ready)
	}
	return never
}
