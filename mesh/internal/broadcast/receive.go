package broadcast

import (
	"slices"
	"time"
)

// repairBurst is how much airtime a neighbour can ask for at once. Beyond it, and beyond a
// third of the channel, its requests are served last.
const repairBurst = time.Minute

// Receive takes an authenticated frame that arrived at a time no later than now. It fails
// for a malformed one, which changes nothing.
func (e *Engine) Receive(now, at Time, from Name, frame []byte) error {
	if e.cfg.Packet != nil {
		return e.receivePacket(now, from, frame)
	}
	h, records, err := parse(frame)
	if err != nil {
		return err
	}
	n := e.greet(now, from, h)
	if n == nil {
		return nil
	}
	e.measure(now, at, n, h, len(frame))
	e.near.loaded = e.backlogged(now) || e.meter.loadPercent(now) >= loadedFrom
	e.near.newFrom = now - newContactFor
	var payload usage
	var digest []uint32
	var grades []byte
	for i := range records {
		r := &records[i]
		payload.count(r)
		if r.to == e.cfg.Self {
			e.confirm(n, true)
		}
		switch r.kind {
		case kindDigest:
			digest = r.words // the rest of the frame may explain it
		case kindGrades:
			grades = r.data
		case kindNeighbours:
			e.onNeighbours(now, n, r, grades)
		case kindConfirm:
			e.onConfirm(now, n, r, h.flags&flagRedundant != 0)
		default:
			e.dispatch(now, n, r)
		}
	}
	for class, theirs := range digest {
		e.onDigest(now, n, Class(class), theirs)
	}
	if n.confirmed && now-at <= staleAfter {
		e.receiveTalk(now, n, records)
	}
	if len(records) > 0 && !slices.ContainsFunc(records, func(r record) bool { return r.kind < kindTalk }) {
		e.meter.usedFor(now, TalkUse, e.meter.air(len(frame)))
	} else {
		e.meter.used(now, len(frame), payload)
	}
	return nil
}

// greet updates the neighbour table from a header.
func (e *Engine) greet(now Time, from Name, h header) *neighbour {
	n, t := e.near.get(from), e.timing()
	interval := 2 * time.Second * time.Duration(max(h.interval, 1))
	if n != nil {
		e.gradeFrame(now, n, h.seq)
	}
	if n == nil {
		n = e.near.add(now, from)
		if n == nil {
			return nil
		}
		n.delivery = newDeliveryRatio(h.seq, e.missedBefore(now, h.seq, interval))
		e.listNeighbours(now + t.slot + e.within(2*e.Window()))
		e.in.seekAgain(now + t.rtt)
		e.active = now
	} else if n.silent(now) || int16(h.seq-n.seq) > 8 {
		n.since = now // back from out of range
		e.in.seekAgain(now + t.rtt)
	}
	if h.flags&flagArchive != 0 && !n.archive {
		e.kept.wake(now)
	}
	n.heard = now
	n.interval = interval
	n.grades = h.flags&flagGrades != 0
	n.archive = h.flags&flagArchive != 0
	n.patient = h.flags&flagPatient != 0
	n.talks = h.flags&flagTalks != 0
	n.fetching = h.fetching
	for class := range Classes {
		if h.busy&(1<<class) != 0 {
			n.busy[class] = now + t.busy
		} else {
			n.busy[class] = min(n.busy[class], now)
		}
	}
	return n
}

// listNeighbours has the list sent. In a crowd that starts together it changes with every
// frame, so all lists together are kept to about a quarter of the channel.
func (e *Engine) listNeighbours(at Time) {
	if n := len(e.near.all); n > crowd {
		at = max(at, e.near.told+4*time.Duration(n)*e.meter.air(50+4*n))
	}
	e.near.tell(at)
}

func (e *Engine) dispatch(now Time, n *neighbour, r *record) {
	switch r.kind {
	case kindWhole, kindSymbols:
		e.onContent(now, n, r)
	case kindHave:
		for _, key := range r.keys {
			e.notices.overheard(kindHave, key, e.near.within(n))
			e.onHave(now, n, key, r.class)
		}
	case kindWant:
		n.asked = now
		for _, q := range r.requests {
			e.onRequest(now, n, r, q)
		}
	case kindPurge:
		e.onPurge(now, n, r.key, Secret(r.data))
	case kindSums, kindList:
		n.asked = now
		e.onComparison(now, n, r)
	case kindEcho:
		e.onEcho(now, n, r)
	case kindKnown:
		for _, key := range r.keys {
			e.kept.confirm(key, n.name)
		}
	}
}

func (e *Engine) onNeighbours(now Time, n *neighbour, r *record, grades []byte) {
	n.listed(now, r, grades)
	i := slices.Index(r.words, uint32(e.cfg.Self))
	if i >= 0 || !r.partial {
		e.confirm(n, i >= 0)
	}
	if i >= 0 && i < int(r.unsure) && now-e.near.told > e.timing().rtt {
		e.listNeighbours(now + e.within(2*e.Window()))
	}
}

// want notes that a neighbour has an item. It returns nil if that is not to be fetched.
func (e *Engine) want(now Time, n *neighbour, key Key, class Class) *want {
	w := e.in.find(key)
	if w != nil && class < w.class && w.class != File { // whoever named it first may have understated it
		e.in.remove(key)
		w = nil
	}
	isNew := w == nil
	if isNew {
		if _, held := e.item(key); held || e.in.resting(now, key) || !e.host.Wants(key, class) {
			return nil
		}
		w = e.in.add(now, key, class, n.name)
		if w == nil {
			return nil
		}
		w.passive = e.cfg.Packet != nil
		w.urgent = class == Urgent && e.cfg.Packet == nil
		w.eager = class == Control && e.cfg.Packet == nil && e.in.roomForEager()
		w.prompt = e.asksPromptly(now, class)
		w.ahead = w.prompt && slices.ContainsFunc(e.freshMessages(now), urgentMessage.brought)
		w.patience = e.requestWait(now, class)
	}
	if class != Live && class != Large && (!n.covered || class == Urgent) && !e.barred(class) {
		w.passive = false
	}
	w.heldBy(now, n.name)
	if class == Live { // the next position may come sooner than the queue ends
		w.ready = max(w.ready, e.queued)
	}
	if class == Live && isNew {
		w.since = e.takePositionTurn(now)
		w.ready = max(w.ready, w.since)
	}
	return w
}

// smallestKey is a little less than the size of a bundle with one device's copy of a conversation key.
const smallestKey = 1400

// KeyPartHeard returns when a part of a message was last heard that is long enough to be a key, or 0.
func (e *Engine) KeyPartHeard() Time { return e.keyPart }

func (e *Engine) onContent(now Time, n *neighbour, r *record) {
	if r.kind == kindSymbols && r.class <= Mail && r.size >= smallestKey {
		e.keyPart = now
	}
	if j := e.out.find(r.key); j != nil && r.kind == kindSymbols && e.hurries(j) {
		e.shareSymbols(now, n, j, r)
	} else {
		e.out.overheard(r, e.near.within(n))
	}
	e.confirmedBy(n, func(key Key) bool { return key == r.key })
	if r.class == File && e.cfg.Packet == nil {
		e.in.overtake(n.name, r.key)
	}
	w := e.want(now, n, r.key, r.class)
	if w == nil {
		return
	}
	if w.class == File && n.confirmed {
		e.in.noteSource(now, r.key>>PieceBits, n.name, e.timing())
	}
	body := r.data
	if r.kind == kindSymbols {
		body = e.in.collect(now, w, n, r, e.timing())
		if body == nil {
			return
		}
	}
	good := e.host.Deliver(n.name, e.cfg.Packet == nil && (r.kind == kindWhole || w.source != 0), w.key, r.class, Content{r.note, body})
	e.in.arrived(now, w, n.name, good)
	switch {
	case good && r.class < setCount:
		e.sets[r.class].changed(now, w.key)
	case good && r.class == File:
		e.relay(now, Item{Key: w.key, Class: File}, n)
	}
}

func (e *Engine) onHave(now Time, n *neighbour, key Key, class Class) {
	if it, held := e.item(key); held && class != Kept {
		e.out.served(func(j *job) bool { return j.Key == key && !(n.unproven && j.requested) }, func(t Name) bool { return t == n.name })
		e.carried(n, it.Class, key)
		e.confirmedBy(n, func(k Key) bool { return k == key })
		return
	}
	switch {
	case e.want(now, n, key, class) != nil:
	case class < setCount:
		e.tellPurged(n, key, class, never)
	case class == Kept && e.archive && !e.host.Wants(key, Kept):
		e.notices.add(notice{kind: kindKnown, class: Kept, key: key, left: 1, due: now + Kept.patience()})
	}
}

func (e *Engine) carried(n *neighbour, class Class, key Key) {
	if n.confirmed && !n.unproven && e.custody.confirm(class, key, n.name) {
		e.host.Carried(key, n.name)
	}
}

// tellPurged sends a neighbour the purge key of an item, if there is one.
func (e *Engine) tellPurged(n *neighbour, key Key, class Class, due Time) {
	if secret, ok := e.host.PurgeKey(key); ok {
		e.notices.add(notice{kind: kindPurge, class: max(class, Mail), key: key, secret: secret, target: n.name, left: 1, due: due})
	}
}

func (e *Engine) onPurge(now Time, n *neighbour, key Key, secret Secret) {
	e.notices.overheard(kindPurge, key, e.near.within(n))
	if it, held := e.item(key); held {
		if now < n.purges.Ready(2*time.Second) {
			return // a later comparison brings it again
		}
		n.purges.Charge(now, time.Duration(1+it.Size/2048)*time.Millisecond) // the host reads the item to check the key
		e.in.arrivals.use(^key).from = n.name                                // apart from the item's own arrival
		e.sets[it.Class].changed(now, key)
		e.host.Purge(key, secret)
	} else if w := e.in.find(key); w != nil && w.class < setCount {
		// Without the item the key cannot be checked, so it speaks for its sender only.
		w.holders = slices.DeleteFunc(w.holders, func(h Name) bool { return h == n.name })
		if len(w.holders) == 0 {
			e.in.remove(key)
		}
	}
}

// offered returns an item that a neighbour asks for, if it can be sent.
func (e *Engine) offered(key Key, class Class, by Name) (Item, bool) {
	switch class {
	case File:
		return e.host.Piece(key, by)
	case Kept:
		_, ok := e.kept.known[key]
		return Item{Key: key, Class: Kept, Queue: Kept}, ok
	}
	return e.item(key)
}

func (e *Engine) onRequest(now Time, n *neighbour, r *record, q request) {
	if e.cfg.Packet != nil {
		e.requested.use(q.key)
	} else if !n.confirmed {
		return
	}
	t := e.timing()
	if r.to != e.cfg.Self {
		e.suppress(now, n, r.to, q)
		if r.to != 0 {
			return
		}
	}
	it, ok := e.offered(q.key, r.class, n.name)
	wait := e.answerWait(now, n, r.class, len(r.requests))
	onlyHolder := r.to == 0 && e.cfg.Packet == nil && n.hearsOnly(e.cfg.Self)
	sendsFile := func(j *job) bool { return j.Class == File && j.since < now } // a later file has to wait for its request
	switch {
	case ok && onlyHolder && (it.Class != File || !slices.ContainsFunc(e.out.jobs, sendsFile)):
		unheard := e.seq - uint16(len(e.pacer.sizes)) // a search does not say which frames have arrived
		e.queueRequested(now, n, it, q, unheard, 0)
	case ok && r.to == 0:
		e.notices.add(notice{kind: kindHave, class: it.Class, key: it.Key, target: n.name, left: 1, due: now + e.backoff(t)})
	case ok && e.cfg.Packet != nil: // only our last frame can have crossed the request
		if !e.barred(it.Class) {
			e.out.request(now, it, n.name, q.missing, e.seq-1, t.frame+t.slot)
		}
	case ok:
		e.queueRequested(now, n, it, q, r.seq, wait)
	case r.class == File:
		e.host.Relay(q.key, len(e.near.beyond(n)) > 0)
	case r.class < setCount:
		e.tellPurged(n, q.key, r.class, now+t.slot+e.backoff(t)+wait)
	}
}

// queueRequested serves a request on an IP channel. The neighbour made it after the frame heard.
// The answer may wait so long for a frame, unless it is due earlier for somebody else.
func (e *Engine) queueRequested(now Time, n *neighbour, it Item, q request, heard uint16, wait time.Duration) {
	due := now + wait
	if j := e.out.find(it.Key); j != nil {
		due = min(due, j.due)
	}
	if now < n.repair.Ready(3*repairBurst) {
		it.Queue = max(it.Queue, File)
	}
	rtt := e.timing().rtt
	inFlight := rtt + max(e.pacer.own-now, 0)
	if e.out.busy(now) != 0 { // more frames follow, and the next request shows what was lost
		inFlight = 4 * rtt
	}
	queued := e.out.find(it.Key) != nil
	e.out.request(now, it, n.name, q.missing, heard, inFlight)
	switch j := e.out.find(it.Key); {
	case j == nil:
	case wait > 0 && it.Class.rides():
		j.due = due
	case it.Confirm && it.Queue == Urgent && !queued && e.repeatsUrgentFreely():
		j.copies = 1
	}
}

// backoff is this node's place in the window until its next frame.
func (e *Engine) backoff(t timing) time.Duration { return t.window / 1024 * time.Duration(e.in.jitter) }

// suppress saves our request if we will hear the answer to a neighbour's.
func (e *Engine) suppress(now Time, n *neighbour, to Name, q request) {
	w, holder := e.in.find(q.key), e.near.get(to)
	switch {
	case w == nil || e.in.suspect(q.key):
	case to == 0:
		if len(w.holders) == 0 && w.ready <= now && len(e.near.beyond(n)) == 0 {
			w.asked(now, e.requestTiming(now))
		}
	case holder != nil && holder.confirmed && (w.tries < 2 || len(w.holders) == 0):
		w.heldBy(now, to)
		w.prefer(to)
		if w.coveredBy(q) && w.ready <= now {
			w.asked(now, e.requestTiming(now))
		}
	}
}
