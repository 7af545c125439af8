package broadcast

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

const (
	maxJobs     = 1024 // beyond it the least urgent is left to reconciliation
	allSymbols  = 255
	expressSize = 700
	fairTurn    = 5 // every fifth frame serves the waiting classes in turn

	// shortControl is the size of the certificates and prekeys of about two new devices.
	shortControl = 10 << 10
)

// A job is an item that waits to be sent.
type job struct {
	Item
	targets []Name // who is believed to lack it
	asker   Name   // who is charged for it; 0 if it is pushed
	since   Time
	ready   Time // from then on it may ride on any frame
	due     Time // from then on it causes one
	copies  int  // to follow, if it fits one frame
	parity  int  // symbols to send beyond each block, if it does not
	need    [maxBlocks]int

	requeued  bool // after a reset, so it may have been sent before
	requested bool
	overdue   bool // this node's urgent message, which has waited for a faster path in vain
	deferred  bool // it has waited for another holder's symbols
	standby   bool // on a packet radio, it is sent only if the elected relay is not heard
	begun     bool // some of its symbols have gone
	sent      int  // copies that have gone since it was pushed or requested
}

// alert reports whether the job is urgent and no neighbour has caused it.
func (j *job) alert() bool { return j.Queue == Urgent && j.Own && j.asker == 0 }

// express reports whether the job is a short message that somebody is waiting for.
func (j *job) express() bool { return j.Queue <= Mail && j.Size <= expressSize }

func (j *job) needAll() {
	for b := range j.need {
		j.need[b] = allSymbols
	}
}

// mostSymbols limits what is sent of one block of a body.
func (j *job) mostSymbols(size, block int) int {
	n := symbolsOf(size, block)
	return n + min(n, j.parity)
}

func (j *job) before(o *job) int {
	return cmp.Or(cmp.Compare(j.Queue, o.Queue), cmp.Compare(o.Rank, j.Rank))
}

// overtakes reports whether a new job goes ahead of a queued one.
func (j *job) overtakes(queued *job) bool {
	if order := j.before(queued); order != 0 {
		return order < 0
	}
	newBeforeBacklog := j.asker == 0 && queued.asker != 0
	// A file's rank is its place among the host's files, so another file of the same rank has lost that place.
	displaced := j.Class == File && queued.Class == File && j.Key>>PieceBits != queued.Key>>PieceBits
	return newBeforeBacklog || displaced
}

// A history is what was last on the air of an item.
type history struct {
	next   [maxBlocks]uint8 // the first symbol that nobody has sent
	bursts []burst
}

type burst struct {
	at       Time
	seq      uint16
	block, n int // n is allSymbols for a whole item
}

// An outbox is the send queue.
type outbox struct {
	load    func(Key, Class) (Content, bool)
	jobs    []*job // in the order of sending
	history recent[history]
	frames  int
	turn    Class

	current  *Content
	key      Key
	loadedAt Time
}

func (o *outbox) find(key Key) *job {
	for _, j := range o.jobs {
		if j.Key == key {
			return j
		}
	}
	return nil
}

// hasSent reports whether this node has lately sent some of an item.
func (o *outbox) hasSent(key Key) bool {
	h := o.history.get(key)
	return h != nil && len(h.bursts) > 0
}

func (o *outbox) insert(j *job) {
	i := len(o.jobs)
	for i > 0 && j.overtakes(o.jobs[i-1]) {
		i--
	}
	o.jobs = slices.Insert(o.jobs, i, j)
	o.jobs = o.jobs[:min(len(o.jobs), maxJobs)]
}

func (o *outbox) remove(key Key) {
	o.jobs = slices.DeleteFunc(o.jobs, func(j *job) bool { return j.Key == key })
}

// push queues all of an item that nobody has asked for.
func (o *outbox) push(j *job) {
	j.needAll()
	o.remove(j.Key)
	o.insert(j)
}

// request queues what a neighbour lacks, less what was sent within rtt and after the last
// frame that it had heard. Requests of several neighbours cost the largest, not the sum.
func (o *outbox) request(now Time, it Item, by Name, missing []byte, heard uint16, rtt time.Duration) {
	var need [maxBlocks]int
	for b := range need {
		if len(missing) == 0 {
			need[b] = allSymbols
		} else if b < len(missing) {
			need[b] = int(missing[b])
		}
	}
	if h := o.history.get(it.Key); h != nil {
		for _, s := range h.bursts {
			if now-s.at > rtt || int16(s.seq-heard) <= 0 {
				continue
			}
			if len(missing) == 0 || s.n == allSymbols {
				return
			}
			need[s.block] = max(need[s.block]-s.n, 0)
		}
	}
	j := o.find(it.Key)
	if j == nil {
		if need == [maxBlocks]int{} {
			return
		}
		j = &job{Item: it, asker: by, since: now}
		o.insert(j)
	} else if it.Queue < j.Queue {
		o.remove(j.Key)
		j.Queue, j.asker = it.Queue, by
		o.insert(j)
	}
	for b := range need {
		j.need[b] = max(j.need[b], need[b])
	}
	j.requested, j.sent = true, 0
	j.ready, j.due = now, now
	if !slices.Contains(j.targets, by) && len(j.targets) < maxNeighbours {
		j.targets = append(j.targets, by)
	}
}

// served takes nodes off the targets of some jobs, and drops those that have none left.
func (o *outbox) served(which func(*job) bool, who func(Name) bool) {
	o.jobs = slices.DeleteFunc(o.jobs, func(j *job) bool {
		if which(j) {
			j.targets = slices.DeleteFunc(j.targets, who)
		}
		return len(j.targets) == 0
	})
}

// overheard counts what another holder sent to the nodes in its range.
func (o *outbox) overheard(r *record, inRange func(Name) bool) {
	if r.kind == kindWhole {
		o.served(func(j *job) bool { return j.Key == r.key }, inRange)
		return
	}
	n := len(r.data) / symbolSize
	o.history.use(r.key).next[r.block] = r.index + uint8(n)
	if j := o.find(r.key); j != nil && !slices.ContainsFunc(j.targets, func(t Name) bool { return !inRange(t) }) {
		j.need[r.block] = max(min(j.need[r.block], symbolsOf(r.size, int(r.block)))-n, 0)
	}
}

// busy has a bit for each class with a job that is due.
func (o *outbox) busy(now Time) (mask uint8) {
	for _, j := range o.jobs {
		if j.due <= now {
			mask |= 1 << j.Queue
		}
	}
	return mask
}

// order lists the jobs for the next frame. Only urgent traffic may starve the lower classes.
func (o *outbox) order(now Time, paced bool) []*job {
	busy := o.busy(now)
	o.frames++
	if !paced || o.frames%fairTurn != 0 || busy&(1<<Urgent) != 0 || busy&(busy-1) == 0 {
		if o.frames%2 == 0 {
			return shortControlFirst(o.repetitionsLast())
		}
		return o.repetitionsLast()
	}
	for o.turn = (o.turn + 1) % Classes; busy&(busy-1)&(1<<o.turn) == 0; {
		o.turn = (o.turn + 1) % Classes
	}
	i := slices.IndexFunc(o.jobs, func(j *job) bool { return j.Queue == o.turn })
	return slices.Concat(o.jobs[i:], o.jobs[:i])
}

// shortControlFirst moves a short queue of certificates and prekeys ahead of long mail, such as room
// keys, and ahead of a long queue of urgent ones. Without them nobody can write to a new device or read
// its messages, not even FLASH. A whole roster keeps its place.
func shortControlFirst(jobs []*job) []*job {
	start := func(class Class) int {
		return sort.Search(len(jobs), func(i int) bool { return jobs[i].Queue >= class })
	}
	from, to := start(Control), start(Control+1)
	if from == to || sizeOf(jobs[from:to]) > shortControl {
		return jobs
	}
	longUrgentQueue := sizeOf(jobs[:start(Mail)]) > shortControl
	long := slices.IndexFunc(jobs[:from], func(j *job) bool {
		return !j.express() && (j.Queue == Mail || j.Queue == Urgent && longUrgentQueue)
	})
	if long < 0 {
		return jobs
	}
	return slices.Concat(jobs[:long], jobs[from:to], jobs[long:from], jobs[to:])
}

func sizeOf(jobs []*job) (bytes int) {
	for _, j := range jobs {
		bytes += int(j.Size)
	}
	return bytes
}

// repetitionsLast lists the jobs, with the repetitions of urgent ones behind those that have not been sent.
func (o *outbox) repetitionsLast() []*job {
	jobs := slices.Clone(o.jobs)
	urgent := sort.Search(len(jobs), func(i int) bool { return jobs[i].Queue > Urgent })
	slices.SortStableFunc(jobs[:urgent], func(a, b *job) int { return cmp.Or(a.before(b), cmp.Compare(min(a.sent, 1), min(b.sent, 1))) })
	return jobs
}

func (o *outbox) contentOf(now Time, j *job) *Content {
	if o.current == nil || o.key != j.Key || now-o.loadedAt > time.Second { // the note has the item's age
		c, ok := o.load(j.Key, j.Class)
		if !ok {
			return nil
		}
		o.current = &c
		o.key = j.Key
		o.loadedAt = now
	}
	return o.current
}

// fill adds as much of a job as fits, and reports whether the frame has room for more. A
// further copy follows after gap, since losses come in bursts.
func (o *outbox) fill(now Time, b *builder, j *job, seq uint16, gap time.Duration) bool {
	c := o.contentOf(now, j)
	const symbolsHead = 8 + 1 + 3 + 2
	largest := b.limit - b.head() - recordOverhead
	if c == nil || symbolsHead+len(c.Note)+symbolSize > largest {
		o.remove(j.Key)
		return true
	}
	h := o.history.use(j.Key)
	note := func(block, n int) { h.bursts = append(h.bursts[max(0, len(h.bursts)-7):], burst{now, seq, block, n}) }
	whole, head := kindWhole, 9
	if b.packet && j.Class != File {
		whole, head = kindBundle, 1
	}
	if head+len(c.Note)+len(c.Body) <= largest {
		if !b.add(record{kind: whole, class: j.Class, key: j.Key, note: c.Note, data: c.Body}) {
			return false
		}
		note(0, allSymbols)
		j.ready, j.due = now+gap, now+gap+j.Queue.patience()
		j.sent++
		j.copies--
		answered := b.packet && j.requested && !j.alert() // an alert keeps its copies for the others
		if j.copies < 0 || answered {
			o.remove(j.Key)
		}
		return true
	}
	for block := range j.need {
		j.need[block] = min(j.need[block], j.mostSymbols(len(c.Body), block))
		if n := min(j.need[block], (b.room()-symbolsHead-len(c.Note))/symbolSize); n > 0 {
			b.add(record{
				kind: kindSymbols, class: j.Class, key: j.Key, note: c.Note, size: len(c.Body),
				block: uint8(block), index: h.next[block], data: encode(c.Body, block, h.next[block], n),
			})
			note(block, n)
			h.next[block] += uint8(n)
			j.need[block] -= n
			j.due, j.begun = min(j.due, now), true
		}
		if j.need[block] > 0 {
			return false
		}
	}
	o.remove(j.Key)
	return true
}
