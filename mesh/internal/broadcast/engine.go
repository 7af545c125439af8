package broadcast

import (
	"math/rand/v2"
	"slices"
	"time"
)

// Config is what an engine is told once.
type Config struct {
	Self      Name
	FrameSize int   // largest frame, at least MinFrame
	Overhead  int   // bytes that authentication and the medium add to a frame
	Rate      int64 // first estimate, in bytes per second
	Rand      rand.Source
	Host      Host
	// ProbeAirtime is the least time that a short datagram has been seen to take, or 0. It stands for
	// the radio's keying until frames show that.
	ProbeAirtime time.Duration
	// Gate returns how long a frame has to wait. It may be nil.
	Gate   func(size int, urgent bool) time.Duration
	Packet *Packet // nil for an IP channel
	// Listener receives the neighbours' talk. It is nil if this node takes no part in talk.
	Listener Listener
	// MailWaits reports whether urgent mail waits for a contact. If it is nil, the node never searches.
	MailWaits func() bool
}

// An Engine is one node on one channel. It is not safe for concurrent use.
type Engine struct {
	cfg  Config
	host Host
	rand *rand.Rand

	meter   meter
	pacer   pacer
	spacer  spacer
	startup startup
	near    neighbours
	inventory
	talk  talker
	calls callMeter

	receipts promptReceipts

	gate, urgentGate gate
	budget           budget // of a packet radio
	polledUrgent     bool   // see PolledUrgent

	archive  bool // this node serves one
	seq      uint16
	started  Time
	active   Time // when an item came last
	beacon   Time // when the digest needs a frame
	probe    Time // when the rate needs a sample
	backlog  Time // until when our last frame says that messages wait
	queued   Time // until when the radios are believed to hold a standing queue
	handover Time // see Handover
	rekeyed  Time // when a secret last passed to or from a neighbour on a packet radio
	keyPart  Time // see KeyPartHeard
	relieved Time // when feedback about all classes last had room
	paired   bool // the next frame follows at once
	echoes   []echo

	redundant Copies // of the frame that was polled last
}

// inventory is all state that is keyed by items.
type inventory struct {
	sets      [setCount]set
	comparers [setCount]comparer
	out       outbox
	in        inbox
	notices   notices
	custody   custody
	confirms  confirmations
	unnamed   []Key      // see nameRiders
	withheld  []withheld // on a packet radio
	alerts    []alert    // the same
	kept      archiveFeed
	offers    offers
	search    search
	requested recent[struct{}] // by any neighbour on a packet radio

	positionsDue Time // see takePositionTurn
}

// New returns an engine without items.
func New(now Time, c Config) *Engine {
	e := &Engine{
		cfg: c, host: c.Host, rand: rand.New(c.Rand), started: now, active: now, rekeyed: -never,
		meter: newMeter(c.Rate, c.Overhead, c.FrameSize), pacer: pacer{share: maxShare}, near: neighbours{metric: metric{self: c.Self}, due: never},
		talk: newTalker(), calls: callMeter{since: -never},
	}
	e.meter.probed = c.ProbeAirtime
	if c.ProbeAirtime > 0 {
		e.meter.probedRate = e.meter.rate
	}
	e.meter.estimateEmpty()
	if c.Packet != nil {
		e.meter.known = c.Packet.Airtime
		e.meter.loss = 0
		e.meter.window = packetLoadWindow
		e.retune()
	}
	e.startup = newStartup(now, e.timing().frame)
	e.Reset(now, nil)
	e.probe = now + e.within(e.probePeriod())
	return e
}

// Reset replaces all items, at the start and when their keys change. Pushes that were
// under way begin again. Nothing else is pushed, except during a hold, and a few urgent messages that
// no neighbour is known to hold.
func (e *Engine) Reset(now Time, items []Item) {
	pushes := e.openPushes()
	e.inventory = inventory{out: outbox{load: e.host.Load}, kept: archiveFeed{known: map[Key][]Name{}, due: never}}
	for i := range e.comparers {
		e.comparers[i].last = -never
	}
	e.in.jitter = e.rand.Int64N(1024)
	for _, it := range items {
		e.hold(now, it)
	}
	e.receipts.rekey(items)
	e.requeue(now, items)
	e.repeatAlarms(now, items)
	e.pushAgain(now, items, pushes)
	e.beacon = now + e.within(e.timing().window)
	if e.cfg.Packet != nil {
		e.active, e.beacon = now, now+3*e.Window()+e.within(4*e.Window())
	}
}

// hold reports whether the item is new in a set.
func (e *Engine) hold(now Time, it Item) bool {
	if _, known := e.kept.known[it.Key]; it.Class == Kept && !known {
		e.kept.known[it.Key] = nil
		e.kept.wake(now)
	}
	if it.Class >= setCount || e.sets[it.Class].has(it.Key) {
		return false
	}
	e.sets[it.Class].add(it)
	if it.Confirm {
		e.search.review = now
	}
	if it.Own {
		e.custody.follow(it)
	}
	return true
}

func (e *Engine) item(key Key) (Item, bool) {
	for i := range e.sets {
		if it, ok := e.sets[i].items[key]; ok {
			return it, true
		}
	}
	return Item{}, false
}

// Add takes an item that the host has newly written to disk.
func (e *Engine) Add(now Time, it Item) {
	if !e.hold(now, it) {
		return
	}
	e.sets[it.Class].changed(now, it.Key)
	e.in.remove(it.Key)
	if e.cfg.Packet != nil {
		e.weighCover(now, it)
		e.noteAlert(now, it)
		e.spread(now, it)
		return
	}
	e.active = now
	if it.Confirm && it.Queue == Urgent {
		e.yieldToUrgent(now)
		e.expectReceipts(now, it)
	}
	// Whoever is there after a hold, or has been switched on and not been heard yet.
	if e.gate.held && it.Own && it.Class <= Mail || len(e.near.all) == 0 && it.alarming() {
		e.push(now, it, []Name{anybody}, 0)
		return
	}
	if len(e.near.all) == 0 {
		return
	}
	everybody, t := e.near.names(func(*neighbour) bool { return true }), e.timing()
	switch from := e.senderOf(it.Key); {
	case from != nil:
		e.relay(now, it, from)
	case it.Own && it.Class == Live:
		e.push(now, it, everybody, 200*time.Millisecond) // for the purge of the one before, if it needs one
	case it.Own:
		e.push(now, it, everybody, e.pushWait(now, it))
	case it.Queue == Urgent:
		e.push(now, it, everybody, e.within(t.window))
	default: // it came over a link, which the neighbours may share
		e.notices.add(notice{kind: kindHave, class: it.Class, key: it.Key, left: 3, due: now + e.patience(now, it.Class) + e.within(t.window)})
	}
}

// senderOf returns the neighbour from which an item or its purge key came, if any.
func (e *Engine) senderOf(key Key) *neighbour {
	if a := e.in.arrivals.get(key); a != nil {
		return e.near.get(a.from)
	}
	return nil
}

// parityFromLoss is the loss, in per cent, from which an urgent item of several frames gets one more.
const parityFromLoss = 5

func (e *Engine) push(now Time, it Item, targets []Name, wait time.Duration) {
	copies := e.copies(now, it, len(targets))
	if it.alarming() && len(e.near.all) == 0 && !e.gate.held && len(e.out.jobs) < blindAlarms {
		copies = blindCopies
	}
	j := &job{Item: it, targets: targets, since: now, ready: now, due: now + wait, copies: copies}
	switch {
	case e.prompt(now, it.Queue):
		e.receipts.pushed(it.Key)
	case (it.Class.rides() || it.Class == Control) && copies == 0 && len(e.unnamed) < maxUnlisted:
		e.unnamed = append(e.unnamed, it.Key)
	}
	if it.Queue == Urgent && e.meter.lossPercent() >= parityFromLoss {
		j.parity = e.frameSize() / symbolSize
	}
	e.out.push(j)
	e.follow(now, it, targets)
}

// copies is how often a small item is repeated unasked. That saves the delay of a request and its
// answer, and is worth the airtime only if a person may be waiting for the item.
func (e *Engine) copies(now Time, it Item, targets int) int {
	class := it.Queue
	loss, crowded := e.meter.lossPercent(), e.queuesAreLong()
	if class == Urgent { // worth a copy on less evidence
		loss = e.meter.latestLossPercent()
	}
	switch {
	case class <= Mail && loss >= heavyLoss && !crowded:
		return 2
	case class == Urgent && loss >= 5 && e.othersSending(now): // a repair would take many seconds
		return 2
	case class == Urgent:
		return 1
	case crowded || loss < 1:
		return 0
	case class == Mail:
		return 1
	}
	// The neighbours do not expect the late receipt of an urgent message, and would be slow to ask for it.
	lateReceipt := class == Receipt && e.lateReceipt(now, it)
	// A node in radio silence cannot ask, and no later comparison brings it a position.
	unaskable := class == Live && e.near.mayListenSilently(now)
	if (class == Control || lateReceipt || unaskable) && loss*targets >= likelyLoss && e.spare(now) {
		return 1
	}
	return 0
}

// likelyLoss is the sum of the targets' losses, in per cent, from which one of them is likely to miss a frame.
const likelyLoss = 30

// spare reports whether there is airtime for repeating what others said about positions and receipts.
func (e *Engine) spare(now Time) bool { return now >= e.pressed() && e.meter.loadPercent(now) < 60 }

// settled reports whether there was time to learn who else hears a neighbour.
func (e *Engine) settled(now Time, n *neighbour) bool {
	return n.confirmed && now-n.since > e.settlingTime()
}

func (e *Engine) settlingTime() time.Duration { return 3*time.Second + 8*e.timing().window }

// relay passes on what a neighbour sent. The elected relay pushes it; others name it, so
// that whoever has missed it asks.
func (e *Engine) relay(now Time, it Item, from *neighbour) {
	have, t := notice{kind: kindHave, class: it.Class, key: it.Key, left: 2, due: never}, e.timing()
	var targets []Name
	for _, name := range e.near.beyond(from) {
		have.target = name
		switch to := e.near.get(name); {
		case !e.near.relays(0, from, to):
		case it.Class < Large && e.settled(now, from) && e.settled(now, to):
			targets = append(targets, name)
		default:
			have.due = now + t.slot + e.within(t.window)
		}
	}
	if len(targets) > 0 {
		e.push(now, it, targets, e.patience(now, it.Queue)/8+e.within(t.slot))
	}
	last := it.Class < Large && from.busyUntil(Large) <= now // otherwise the sender's later frames show a loss
	requested := it.Class.rides() && e.in.wasAsked(it.Key)   // it has been named, and asked for aloud
	worthNaming := it.Class <= Mail || e.spare(now) && !requested
	writersWait := it.Class == Control // nobody can write to a new device without it
	if have.target != 0 || last && worthNaming || writersWait {
		e.notices.add(have)
	}
}

// Remove forgets an item that the host no longer has.
func (e *Engine) Remove(now Time, key Key) {
	if it, ok := e.item(key); ok {
		e.sets[it.Class].remove(key)
		e.sets[it.Class].changed(now, key)
		e.custody.forget(it)
	}
	delete(e.kept.known, key)
	e.out.remove(key)
	e.notices.withdraw(key)
	e.confirms.remove(key)
}

// Purged removes an item and passes on its purge key. No record of it is reconciled: a
// neighbour that is later seen to hold the item is told then.
func (e *Engine) Purged(now Time, key Key) {
	it, held := e.item(key)
	if !held {
		return
	}
	e.Remove(now, key)
	if len(e.near.all) == 0 {
		return
	}
	secret, ok := e.host.PurgeKey(key)
	if !ok {
		return
	}
	if e.cfg.Packet != nil {
		e.spreadPurge(now, it, secret)
		return
	}
	n := notice{kind: kindPurge, class: max(it.Class, Mail), key: key, secret: secret, left: 2, due: never}
	from := e.senderOf(^key)
	if from != nil {
		for _, name := range e.near.beyond(from) {
			n.target = name
		}
	}
	switch ours := from == nil || n.target != 0; {
	case ours && it.Class.patience() == 0: // it is the author's delivery receipt
		n.due = now + e.timing().rtt + e.within(4*e.timing().window)
	case ours:
		n.class = Mail // it goes with the item that replaces it
	case it.Class.rides(), it.Class > Mail && !e.spare(now): // whoever has missed it only holds the item longer
		return
	}
	e.notices.add(n)
}

// Fetch asks for items of class File or Kept, for as long as the host wants them. Files are
// fetched one after another, in the order of their first keys.
func (e *Engine) Fetch(now Time, class Class, keys []Key) {
	if class == File {
		e.in.orderFiles(keys)
	}
	for _, key := range keys {
		if e.in.find(key) != nil || e.in.resting(now, key) || e.barred(class) {
			continue
		}
		w := e.in.add(now, key, class, 0)
		if source := e.in.sources.get(key >> PieceBits); w != nil && source != nil && !e.in.suspect(key) {
			w.heldBy(now, *source)
			w.latest = now + e.timing().hold
		}
	}
}

// SetArchive says whether this node serves a compliance archive.
func (e *Engine) SetArchive(on bool) { e.archive = on }

// Yield limits bulk traffic to so many bytes a second until a time, for the sake of speech or a call.
func (e *Engine) Yield(until Time, rate int64) { e.pacer.call, e.pacer.callRate = until, rate }

// Forget drops a neighbour at once.
func (e *Engine) Forget(name Name) {
	if n := e.near.get(name); n != nil {
		e.confirm(n, false)
		e.near.remove(n)
		e.out.served(func(*job) bool { return true }, func(t Name) bool { return t == name })
	}
}

func (e *Engine) confirm(n *neighbour, on bool) {
	if n.confirmed != on {
		n.confirmed = on
		e.endStream(n)
		e.host.Contact(n.name, on)
	}
}

func (e *Engine) frameSize() int {
	if e.cfg.Packet != nil {
		return e.cfg.FrameSize
	}
	return e.meter.frameSize()
}

func (e *Engine) timing() timing {
	if e.cfg.Packet != nil {
		return e.budget.timing()
	}
	return timingOf(&e.meter, e.frameSize(), len(e.near.all))
}

// Window is the time over which nodes spread answers that compete.
func (e *Engine) Window() time.Duration { return max(e.timing().window, 6*e.timing().slot) }

// QuietWindow is what Window would be if no frame waited in a radio.
func (e *Engine) QuietWindow() time.Duration {
	if e.cfg.Packet != nil {
		return e.Window()
	}
	t := e.timingWithin(0)
	return max(t.window, 6*t.slot)
}

// timingWithin returns the timers of an IP channel with a limit on the queueing delay.
func (e *Engine) timingWithin(queue time.Duration) timing {
	m := e.meter
	m.queue = min(m.queue, queue)
	return timingOf(&m, e.frameSize(), len(e.near.all))
}

func (e *Engine) within(d time.Duration) time.Duration {
	return time.Duration(e.rand.Int64N(int64(d) + 1))
}

// Paired reports whether the next frame is to be sent together with the last.
func (e *Engine) Paired() bool { return e.paired }

// Stats are an engine's measurements.
type Stats struct {
	Rate         int64 // bytes per second
	Load, Loss   int   // per cent
	QueueDelay   time.Duration
	Keying       time.Duration
	Airtime      [Uses]time.Duration
	Backlog      int
	BacklogBytes int64
	BacklogAge   time.Duration
	MessageAge   time.Duration // BacklogAge of Urgent and Mail alone
	LoadByClass  [Uses]int
	Calls        int           // per cent that calls take now
	Waiting      [Classes]int  // to be sent
	Wait         time.Duration // see expectedWait
}

// Stats returns the measurements.
func (e *Engine) Stats(now Time) Stats {
	s := Stats{Rate: e.meter.rate, Load: e.meter.loadPercent(now), Loss: e.meter.lossPercent(), QueueDelay: e.meter.queue, Keying: e.meter.keyingTime(), Airtime: e.meter.airtime}
	s.LoadByClass, s.Calls = e.meter.loadByClass(now), e.CallShare(now)
	s.Wait = e.expectedWait(now)
	count := func(class Class, since Time, size int) {
		if class <= Mail {
			s.MessageAge = max(s.MessageAge, now-since)
		}
		s.Backlog++
		s.BacklogBytes += int64(size)
		s.BacklogAge = max(s.BacklogAge, now-since)
	}
	for _, j := range e.out.jobs {
		if j.sent == 0 || e.cfg.Packet == nil {
			s.Waiting[j.Class]++
			count(j.Class, j.since, int(j.Size))
		}
	}
	for _, w := range e.in.wants {
		switch {
		case w.passive, w.since > now:
		case !slices.ContainsFunc(w.holders, func(h Name) bool { return e.near.get(h) != nil }): // it waits for a contact
		case w.part != nil:
			count(w.class, w.since, w.part.lacks()*symbolSize)
		default:
			count(w.class, w.since, 0)
		}
	}
	return s
}
