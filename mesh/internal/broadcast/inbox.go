package broadcast

import (
	"slices"
	"time"
)

const (
	maxWants   = 1024
	maxWantsOf = 256     // that one neighbour has caused
	maxPartial = 4 << 20 // bytes of bodies that are being collected
	maxAsked   = 48      // items of a class that one holder is asked for at a time
	maxEager   = 8       // more than the certificates and prekeys of a new device
	maxTries   = 4       // unanswered requests, after which a holder is given up

	firstUrgentTries = 2 // see want.tryAnotherHolder
	// The last holder of an urgent item is asked more often, with pauses that stop growing. After that
	// the item is left to reconciliation, which can take a minute on a busy channel.
	lastUrgentTries    = 12
	longestUrgentPause = 4 // round trips
)

// A want is an item that is known to be missing here.
type want struct {
	key     Key
	class   Class
	holders []Name // the first is asked; with none, a holder is sought
	since   Time   // from when it counts as backlog
	ready   Time   // earliest time of the next request
	latest  Time   // until when that may wait for a busy holder
	tries   int
	passive bool // collected from what is heard, and never asked for
	prompt  bool // see prompt.go
	eager   bool // see inbox.roomForEager
	named   bool // all of it was asked for

	ahead    bool          // its request goes before those of the neighbours
	patience time.Duration // for which a request waits for a frame that is sent anyway

	urgent  bool // of the urgent class, on an IP channel
	rotated bool // see tryAnotherHolder

	part   *decoder
	source Name // of all its symbols; 0 if there were several
	begun  Time // the first symbol of this attempt; 0 before it
	known  int  // symbols that requests have brought in vain since the last useful one
}

// An arrival is an item that was handed to the host. If it is wanted again, the host has
// refused it or its bytes were false.
type arrival struct {
	from  Name
	retry Time
	count uint8
	asked bool // it was not pushed
}

// An inbox tracks what is missing, and collects its symbols.
type inbox struct {
	wants    []*want // by class, then age
	arrivals recent[arrival]
	sources  recent[Name] // who last sent a piece of a file
	files    []Key        // the files to fetch, the first one first; the keys lack PieceBits
	jitter   int64        // of 1024: where in the window our next request falls
}

func (in *inbox) find(key Key) *want {
	for _, w := range in.wants {
		if w.key == key {
			return w
		}
	}
	return nil
}

func (in *inbox) remove(key Key) {
	in.wants = slices.DeleteFunc(in.wants, func(w *want) bool { return w.key == key })
}

// resting reports whether an item arrived too recently to be fetched again.
func (in *inbox) resting(now Time, key Key) bool {
	a := in.arrivals.get(key)
	return a != nil && now < a.retry
}

// wasAsked reports whether an item arrived after a request for all of it.
func (in *inbox) wasAsked(key Key) bool {
	a := in.arrivals.get(key)
	return a != nil && a.asked
}

// add returns nil if there is no room. Less urgent wants do not count against it.
func (in *inbox) add(now Time, key Key, class Class, holder Name) *want {
	at, same := 0, 0
	for ; at < len(in.wants) && in.wants[at].class <= class; at++ {
		if in.wants[at].holder() == holder {
			same++
		}
	}
	if same >= maxWantsOf || at == maxWants {
		return nil
	}
	w := &want{key: key, class: class, since: now, ready: now, patience: class.patience()}
	in.wants = slices.Insert(in.wants[:min(len(in.wants), maxWants-1)], at, w)
	return w
}

func (w *want) holder() Name {
	if len(w.holders) == 0 {
		return 0
	}
	return w.holders[0]
}

func (w *want) heldBy(now Time, n Name) {
	if len(w.holders) == 0 {
		w.ready, w.tries = now, 0
	}
	if len(w.holders) < 4 && !slices.Contains(w.holders, n) {
		w.holders = append(w.holders, n)
	}
}

// prefer makes a node the holder to ask. If all ask the same one, one repair serves all.
func (w *want) prefer(n Name) {
	rest := slices.DeleteFunc(w.holders, func(h Name) bool { return h == n })
	w.holders = slices.Insert(rest[:min(len(rest), 3)], 0, n)
}

// missing is how many symbols to ask for in each block. The code has only 256, so a holder
// may come round to those that are here; the requests then grow until they get past them.
func (w *want) missing() []byte {
	if w.part == nil {
		return nil
	}
	counts := slices.Clone(w.part.missing)
	for block, n := range counts {
		if n > 0 {
			counts[block] = byte(min(int(n)+2*w.known, symbolsOf(w.part.size, block)))
		}
	}
	return counts
}

// coveredBy reports whether the answer to another node's request would complete it.
func (w *want) coveredBy(q request) bool {
	return len(q.missing) == 0 || slices.EqualFunc(w.missing(), q.missing, func(ours, theirs byte) bool { return ours <= theirs })
}

// incomplete reports whether the want is a bundle below the urgent class of which symbols have arrived.
func (w *want) incomplete() bool {
	return w.part != nil && !w.passive && w.class > Urgent && w.class < setCount
}

// repairRequestSize is what a request for one block takes in a frame.
const repairRequestSize = 10

// repairRequestBytes is what it takes to ask for all incomplete bundles.
func (in *inbox) repairRequestBytes() (size int) {
	for _, w := range in.wants {
		if w.incomplete() {
			size += repairRequestSize
		}
	}
	return size
}

// asked waits for the answer to a request, ours or an overheard one.
func (w *want) asked(now Time, t timing) {
	w.named = w.named || w.part == nil
	wait := t.rtt << max(w.tries-1, 0)
	if w.urgent {
		wait = min(wait, longestUrgentPause*t.rtt)
	}
	if w.class > Mail && !w.prompt && !w.eager {
		wait *= 2
	}
	if len(w.holders) == 0 {
		wait = min((t.rtt+t.window)<<min(w.tries, 6), t.seek)
	}
	if w.part != nil && (w.tries > 1 || len(w.holders) == 0) {
		wait = max(wait, t.refill)
	}
	if w.incomplete() {
		wait = max(wait, t.reask)
	}
	w.ready = now + wait
	w.latest = now + t.hold
	w.tries = min(w.tries+1, max(12, lastUrgentTries))
}

// readyAt holds a request back while the holder is still sending.
func (w *want) readyAt(near *neighbours) Time {
	n := near.get(w.holder())
	if n == nil {
		return w.ready
	}
	busy := n.busyUntil(w.class + 1)
	if w.eager {
		busy = n.busy[w.class]
	}
	return max(w.ready, min(busy, w.latest))
}

// roomForEager reports whether one more certificate or prekey may be requested eagerly. A holder sends a
// few of them between its long mail (see shortControlFirst), so those requests do not wait for the end of that mail.
func (in *inbox) roomForEager() bool {
	count := 0
	for _, w := range in.wants {
		if w.eager {
			count++
		}
	}
	return count < maxEager
}

// passedOver reports whether the holder of a file has gone on to other pieces and left this one
// incomplete. Its repair joins the next request, so that each piece does not need a frame of its own.
func (w *want) passedOver(now Time, t timing) bool {
	return w.class == File && w.part != nil && w.tries == 0 && now > w.ready+t.busy
}

// orderFiles takes the order of the files from the keys of their pieces. It ends the search for a
// holder of any other file.
func (in *inbox) orderFiles(pieces []Key) {
	in.files = in.files[:0]
	for _, key := range pieces {
		in.files = append(in.files, key>>PieceBits)
	}
	in.files = slices.Compact(in.files)
	in.wants = slices.DeleteFunc(in.wants, func(w *want) bool {
		return w.class == File && len(w.holders) == 0 && w.part == nil && !slices.Contains(in.files, w.key>>PieceBits)
	})
}

// noteSource records who has sent a piece of a file. The first such node is also asked for the pieces
// that were being sought: it may have answered that search with a frame that was lost.
func (in *inbox) noteSource(now Time, file Key, source Name, t timing) {
	first := in.sources.get(file) == nil
	*in.sources.use(file) = source
	if !first {
		return
	}
	for _, w := range in.wants {
		if w.class == File && w.key>>PieceBits == file && len(w.holders) == 0 && !in.suspect(w.key) {
			w.heldBy(now, source)
			w.latest = now + t.hold
		}
	}
}

// overtake ends the wait for a holder that is sending a piece of a later file. It serves files in the
// same order, so it has nothing of the earlier ones left to send, and puts a request for them first.
func (in *inbox) overtake(holder Name, piece Key) {
	earlier := in.files[:max(slices.Index(in.files, piece>>PieceBits), 0)]
	if len(earlier) == 0 {
		return
	}
	for _, w := range in.wants {
		if w.class == File && w.holder() == holder && slices.Contains(earlier, w.key>>PieceBits) {
			w.latest = min(w.latest, w.ready)
		}
	}
}

// ofHeldFile reports whether the want is a piece of a file, and a neighbour is believed to hold it.
func (w *want) ofHeldFile() bool { return w.class == File && !w.passive && len(w.holders) > 0 }

// soughtAnew reports whether the want is a piece of a file, and the first search for a holder is not over.
func (w *want) soughtAnew() bool {
	return w.class == File && !w.passive && len(w.holders) == 0 && w.tries < 2
}

// currentFile returns the first file in the order of which a neighbour holds a missing piece, or
// may be about to say so.
func (in *inbox) currentFile() (file Key) {
	first := len(in.files) + 1
	for _, w := range in.wants {
		if !w.ofHeldFile() && !w.soughtAnew() || w.key>>PieceBits == file && first <= len(in.files) {
			continue
		}
		place := slices.Index(in.files, w.key>>PieceBits)
		if place < 0 { // it was only overheard
			place = len(in.files)
		}
		if place < first {
			file, first = w.key>>PieceBits, place
		}
	}
	return file
}

// foremost lists the wants that may be requested. The rest would only wait at the holder, or
// belong to a later file: files that share the channel would all be late. A holder of a later
// file is still sought.
func (in *inbox) foremost() (list []*want) {
	file := in.currentFile()
	waits := func(w *want) bool { return w.passive || w.ofHeldFile() && w.key>>PieceBits != file }
	if len(in.wants) <= maxAsked && !slices.ContainsFunc(in.wants, waits) {
		return in.wants
	}
	counts := map[uint64]int{}
	for _, w := range in.wants {
		if waits(w) {
			continue
		}
		queue := uint64(w.holder())<<8 | uint64(w.class)
		counts[queue]++
		if counts[queue] <= maxAsked || w.holder() == 0 || w.part != nil {
			list = append(list, w)
		}
	}
	return list
}

// due is when a request needs a frame.
func (in *inbox) due(classes classSet, near *neighbours, t timing) Time {
	at := never
	for _, w := range in.foremost() {
		spread := t.window
		if w.ahead {
			spread = t.slot
		}
		if classes.has(w.class) {
			at = min(at, w.readyAt(near)+w.patience+spread/1024*time.Duration(in.jitter))
		}
	}
	return at
}

// suspect reports whether an item failed before. One false symbol spoils a body, so it
// is then taken from one holder alone.
func (in *inbox) suspect(key Key) bool {
	a := in.arrivals.get(key)
	return a != nil && a.count > 0
}

// collect adds symbols, and returns the body when it is complete.
func (in *inbox) collect(now Time, w *want, from *neighbour, r *record, t timing) []byte {
	strict := in.suspect(w.key)
	if w.part != nil && w.part.size != r.size {
		strict = true
	}
	if strict && from.name != w.holder() {
		return nil
	}
	if in.stalled(now, w, t) {
		in.arrived(now, w, from.name, false)
		return nil
	}
	if w.part == nil || w.part.size != r.size || strict && w.source != from.name {
		in.makeRoom(r.size)
		w.part = newDecoder(r.size)
		w.source = from.name
		w.known = 0
	}
	if !w.part.add(r.block, r.index, r.data) {
		if w.tries > 0 && w.part.missing[r.block] > 0 {
			w.known = min(w.known+len(r.data)/symbolSize, codeSymbols)
		}
		return nil
	}
	w.known = 0
	if w.source != from.name {
		w.source = 0
	}
	if from.confirmed {
		w.prefer(from.name)
	}
	w.ready = now
	w.latest = now + t.hold
	w.tries = 0
	if w.part.lacks() > 0 {
		return nil
	}
	return w.part.body()
}

// stalled reports whether an attempt has lasted so long that another holder gets its turn.
// A member could keep an item out by a false symbol now and then.
func (in *inbox) stalled(now Time, w *want, t timing) bool {
	if w.begun == 0 {
		w.begun = now
	}
	turn := t.attempt
	if a := in.arrivals.get(w.key); a != nil {
		turn <<= a.count // the channel may just be full
	}
	return len(w.holders) > 1 && now-w.begun > turn
}

// makeRoom drops the symbols of the least urgent items.
func (in *inbox) makeRoom(size int) {
	for _, w := range in.wants {
		if w.part != nil {
			size += w.part.size
			if size > maxPartial {
				w.part = nil
			}
		}
	}
}

// arrived ends a want, or starts it again with the next holder if the bytes were false.
func (in *inbox) arrived(now Time, w *want, from Name, good bool) {
	a := in.arrivals.use(w.key)
	if good {
		a.from = from
		a.retry = now + 5*time.Second<<a.count
		a.asked = w.named
		in.remove(w.key)
	} else {
		w.part, w.begun = nil, 0
		if len(w.holders) > 1 {
			w.holders = append(w.holders[1:], w.holders[0])
		}
	}
	a.count = min(a.count+1, 8)
}

// tryAnotherHolder puts the first holder of an urgent item last, once, if it does not answer. The
// pauses double, so its remaining tries over a weak link would take most of the time.
func (w *want) tryAnotherHolder(near *neighbours) {
	if !w.urgent || w.rotated || w.tries < firstUrgentTries || len(w.holders) < 2 {
		return
	}
	if next := near.get(w.holders[1]); next == nil || !next.confirmed { // it would ignore the request
		return
	}
	w.holders = append(w.holders[1:], w.holders[0])
	w.tries = 0
	w.rotated = true
}

// exhausted reports whether the first holder has left so many requests unanswered that it is given up.
func (w *want) exhausted(holder *neighbour) bool {
	if w.urgent && len(w.holders) == 1 && holder.confirmed {
		return w.tries >= lastUrgentTries
	}
	return w.tries >= maxTries
}

// review gives up holders that are gone or silent, and wants that are of no more use. A
// bundle without a holder is left to reconciliation.
func (in *inbox) review(now Time, near *neighbours, wanted func(Key, Class) bool) {
	for _, w := range slices.Clone(in.foremost()) {
		if w.readyAt(near) > now {
			continue
		}
		w.tryAnotherHolder(near)
		for len(w.holders) > 0 && (near.get(w.holder()) == nil || w.exhausted(near.get(w.holder()))) {
			w.holders = w.holders[1:]
			w.tries = 0
			w.begun = 0
		}
		abandoned := len(w.holders) == 0 && w.class < setCount && (w.part == nil || w.tries > 10)
		if abandoned || !wanted(w.key, w.class) {
			in.remove(w.key)
		}
	}
}

// fill adds the requests that are ready.
func (in *inbox) fill(now Time, b *builder, wants []*want, classes classSet, near *neighbours, t timing) {
	for i, first := range wants {
		if !classes.has(first.class) || first.readyAt(near) > now {
			continue
		}
		r, room := record{kind: kindWant, class: first.class, to: first.holder()}, b.room()-6
		if n := near.get(r.to); n != nil {
			r.seq = n.seq
		}
		for _, w := range wants[i:] {
			ready := w.readyAt(near) <= now || w.passedOver(now, t)
			if size := 9 + len(w.missing()); size <= room && w.class == r.class && w.holder() == r.to && ready {
				r.requests = append(r.requests, request{w.key, w.missing()})
				room -= size
				w.asked(now, t)
			}
		}
		if len(r.requests) == 0 {
			return
		}
		b.add(r)
		for _, w := range in.wants { // the next batch follows when this one is through
			if w.class == r.class && w.holder() == r.to && w.tries == 0 && len(r.requests) > 8 {
				w.latest = now + t.hold
			}
		}
	}
}

// seekAgain asks soon for what had no holder: there is a new neighbour.
func (in *inbox) seekAgain(at Time) {
	for _, w := range in.wants {
		if len(w.holders) == 0 {
			w.ready, w.tries = min(w.ready, at), min(w.tries, 2)
		}
	}
}

// fetching has a bit for each class of which a holder is being asked for something.
func (in *inbox) fetching() (mask uint8) {
	for _, w := range in.wants {
		if len(w.holders) > 0 && !w.passive {
			mask |= 1 << w.class
		}
	}
	return mask
}

// keysOf lists the first few of them.
func (in *inbox) keysOf(class Class) (keys []Key) {
	for _, w := range in.wants {
		if w.class == class && !w.passive && len(w.holders) > 0 && len(keys) < maxChanges {
			keys = append(keys, w.key)
		}
	}
	return keys
}
