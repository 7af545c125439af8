package mesh

import (
	"iter"
	"maps"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/mesh/reconcile"
	"outrider/mesh/routing"
	"outrider/mesh/swarm"
)

// What we chose about links; other nodes may choose otherwise.
const (
	maxLinks     = 64              // links at once: an index entry has one bit for each
	maxQueued    = 8192            // bundles per link and level, and offers per link
	maxUnacked   = 4096            // unacknowledged transfers per link
	maxReserving = 16              // replicas per link whose budget is being written
	maxHints     = 64              // resume offsets per link
	rateKnown    = 6               // samples after which the measured rate is trusted
	alertFor     = 5 * time.Minute // after FLASH, during which files get no larger window
	lanChunk     = 32 << 10        // payload bytes of a frame on a LAN
	minChunk     = 512             // on the slowest link
	maxChunk     = 64 << 10
	smallFrame   = 256 // largest frame that is used to measure the round trip
	minRate      = 64  // bytes per second, whatever was measured
	frameGuess   = 64  // estimated bytes of a frame besides its payload
)

// A link is a connection to a neighbour. It implements flow control and acknowledgements.
// Each component keeps its own state for the link, indexed by the link's slot.
type link struct {
	id         LinkID
	slot       int    // position in the table; reused after the link ends
	bit        uint64 // 1 << Slot
	peer       *peer
	info       cla.Info
	timing     pace
	remote     stateFrame    // the neighbour's STATE, updated by later frames
	generation terms         // the neighbour's generation
	worth      routing.Worth // whether recent pushes over the link were new to the receiver
	ready      bool          // STATE has arrived, and the link is not closed
	closed     bool          // hung up; PeerDown will follow
	dirty      bool          // there may be something to send at the end of this step

	env    *env
	faults int

	// The send window.
	sent       uint64 // counted frames
	credited   uint64 // of these, how many the neighbour has received
	window     []inflight
	inflight   int  // bytes
	wideBytes  int  // of these, leaves in the larger window for files
	wide       bool // the link is fast enough for that window
	arq        bool // the transport retransmits by itself
	flashUntil Time // FLASH was seen: no larger window until then
	progress   Time // of the last credit, or when the window was last empty
	yield      yielding

	// The estimate of rate and round trip.
	rate       uint64        // bytes per second
	rtt        time.Duration // of a small frame on an idle link
	measured   int           // samples so far
	span       time.Duration // time under load since the last sample
	spanBytes  uint64        // bytes credited in that time
	creditedAt Time          // of the last credit
	fast       swarm.Fast

	// Acknowledgements that this node owes.
	got, gotTold uint64 // counted frames received, and credited
	heard        Time   // arrival of the last counted frame
	creditAt     Time
	acks         []answer
	ackNow       bool // do not delay the next ACK

	// The back-off between reconciliations. Any successful transfer resets it.
	backoff   time.Duration
	notBefore Time
}

// An inflight is a counted frame that the neighbour has not credited yet.
type inflight struct {
	bytes int
	at    Time
	first bool // the window was empty before it
	wide  bool
	load  loadOf
}

// A loadOf identifies the bundle transfer or run of leaves that a counted frame belongs to. It
// is zero for control frames.
type loadOf struct {
	leaves bool
	num    uint64
}

// An outgoing is the transfer of one bundle or purge record.
type outgoing struct {
	num    uint64
	at     ref
	id     bundle.ID
	level  routing.Level
	size   int
	next   int // first payload byte not yet sent
	give   uint8
	spray  bool
	purged bool
}

// pace holds the timeouts and initial estimates of a class of links.
type pace struct {
	settle     time.Duration // quiet time before roots are compared again
	stall      time.Duration // without progress, after which a link is closed
	credit     time.Duration // longest that received frames stay unacknowledged
	offerDelay time.Duration // for offers on a redundant link, so that pushed copies arrive first
	rate       uint64        // bytes per second assumed at first
	ackEvery   uint64        // frames
}

var paces = map[cla.Class]pace{
	cla.LAN:   {settle: time.Second, stall: 30 * time.Second, credit: 50 * time.Millisecond, rate: 12_500_000, ackEvery: 8},
	cla.WiFi:  {settle: 5 * time.Second, stall: time.Minute, credit: 100 * time.Millisecond, offerDelay: time.Second, rate: 25_000, ackEvery: 1},
	cla.Radio: {settle: time.Minute, stall: 5 * time.Minute, credit: 500 * time.Millisecond, offerDelay: 10 * time.Second, rate: 2_400, ackEvery: 1},
}

// chunk returns the payload limit of a frame. Outside a LAN it is 0.15 s of data, which bounds
// how long FLASH waits behind a frame.
func (l *link) chunk() int {
	if l.info.Class == cla.LAN {
		return lanChunk
	}
	return int(min(max(l.rate*15/100, minChunk), maxChunk))
}

// windowBytes returns the size of the send window. One chunk keeps the queueing delay low. If
// that would leave the link idle during a round trip, it is two on a radio and up to eight
// elsewhere.
func (l *link) windowBytes() int {
	if l.info.Class == cla.LAN {
		return l.fast.Bytes()
	}
	chunk, gap := l.chunk(), int(l.rate*uint64(l.rtt.Microseconds())/1_000_000)
	if gap <= chunk {
		return chunk
	}
	if l.info.Class == cla.Radio {
		return 2 * chunk
	}
	return chunk + min(gap, 7*chunk)
}

// hasRoom reports whether the send window is open.
func (l *link) hasRoom() bool { return l.inflight-l.wideBytes < l.windowBytes() }

func (l *link) widens(now Time) bool { return l.wide && now >= l.flashUntil && now >= l.yield.until }

// leafRoom returns the largest piece of a leaf, and whether one may be sent now. The small
// window wastes a third of a slow link, so files get a larger one until FLASH appears.
func (l *link) leafRoom(now Time) (piece int, room bool) {
	if !l.widens(now) {
		return l.yield.room(now, l.chunk(), l.inflight < l.windowBytes())
	}
	piece, window := swarm.Wide(l.rate, l.rtt)
	if l.arq {
		window += (hauledPieces - 2) * piece
	}
	return piece, l.inflight+piece <= window+len(l.window)*2*frameGuess
}

// prefetch returns how many requested leaves may be outstanding on a slow link when the next
// run is requested.
func (l *link) prefetch() int { return 2 + int(l.rate/8/blob.LeafSize) }

// hasFlashRoom reports whether FLASH may be sent. It may exceed the window by one chunk.
func (l *link) hasFlashRoom() bool { return l.inflight-l.wideBytes < l.windowBytes()+l.chunk() }

// send sends a frame immediately, outside the send window.
func (l *link) send(f Frame) {
	l.env.emit(Send{Link: l.id, Head: appendFrame(nil, f)})
}

// sendCounted sends a frame that occupies the send window until the neighbour credits it.
func (l *link) sendCounted(head []byte, load Load, payload int, of loadOf) {
	n := len(head) + payload
	if load != nil {
		n += frameGuess
	}
	if l.inflight == 0 {
		l.progress = l.env.now
	}
	l.sent++
	l.inflight += n
	if of.leaves {
		l.yield.sent(l.env.now, n)
	}
	wide := of.leaves && l.widens(l.env.now)
	if wide {
		l.wideBytes += n
	}
	l.window = append(l.window, inflight{n, l.env.now, len(l.window) == 0, wide, of})
	l.env.emit(Send{Link: l.id, Head: head, Load: load})
}

// uncount removes a frame that was never sent from the window. It would otherwise stay in
// flight until the link is closed as stalled.
func (l *link) uncount(of loadOf) {
	at := slices.IndexFunc(l.window, func(w inflight) bool { return w.load == of })
	if at < 0 {
		at = len(l.window) - 1 // a later frame was credited in its place
	}
	if at < 0 {
		return
	}
	l.release(l.window[at])
	l.window = slices.Delete(l.window, at, at+1)
	l.sent--
	l.progress, l.dirty = l.env.now, true
}

func (l *link) release(w inflight) {
	if l.inflight -= w.bytes; w.wide {
		l.wideBytes -= w.bytes
	}
}

// credit reopens the window for frames that the neighbour has received. got is their total.
func (l *link) credit(got uint64) {
	if got > l.sent {
		l.penalize(DropUnexpected)
		got = l.sent
	}
	if got <= l.credited {
		return
	}
	list := l.window[:got-l.credited]
	bytes := 0
	for _, w := range list {
		bytes += w.bytes
	}
	l.measure(list, bytes)
	l.window, l.credited = l.window[len(list):], got
	for _, w := range list {
		l.release(w)
	}
	l.creditedAt, l.progress, l.dirty = l.env.now, l.env.now, true
}

// measure estimates the round trip from small frames on an idle link, and the rate from all
// others.
func (l *link) measure(list []inflight, bytes int) {
	if l.info.Class == cla.LAN {
		l.fast.Acknowledged(bytes, l.inflight, l.env.now.Sub(list[len(list)-1].at))
		return
	}
	took := l.env.now.Sub(max(list[0].at, l.creditedAt))
	if list[0].first && len(list) == 1 && bytes <= smallFrame {
		if l.rtt == 0 || took < l.rtt {
			l.rtt = took
		} else {
			l.rtt += (took - l.rtt) / 16
		}
		return
	}
	if list[0].first {
		took = max(took-l.rtt, took/8)
	}
	// Acknowledgements come in bursts, which alone would look like a link as
	// fast as the processor: only a stretch of time has a rate.
	l.span, l.spanBytes = l.span+took, l.spanBytes+uint64(bytes)
	if l.span >= rateSpan {
		l.rate = max((7*l.rate+l.spanBytes*1_000_000/uint64(l.span.Microseconds()))/8, minRate)
		l.span, l.spanBytes = 0, 0
		l.measured++
		l.wide = l.measured >= rateKnown && l.rate >= swarm.MinWide || l.wide && l.rate >= swarm.MinWide/2
	}
}

// rateSpan is the least time under load that a rate is measured over.
const rateSpan = 100 * time.Millisecond

// nextAlarm returns when the link's earliest timer is due.
func (l *link) nextAlarm() Time {
	at := min(l.creditAt, l.yield.alarm())
	if l.inflight > 0 || !l.ready {
		at = min(at, l.progress.Add(l.timing.stall))
	}
	return at
}

// hangup asks the driver to close the link. Its state is released on PeerDown.
func (l *link) hangup(why string) {
	if l.closed {
		return
	}
	l.closed, l.ready = true, false
	l.env.emit(Hangup{l.id, why})
}

// A decoding is the reconciliation of one scope at the decoding side.
type decoding struct {
	snap *snapshot
	dec  *reconcile.Decoder
	max  int // symbols, known once the streamer's count is
}

// newLink returns a link that waits for the neighbour's STATE.
func newLink(e *env, id LinkID, slot int, p *peer, info cla.Info) *link {
	pc, ok := paces[info.Class]
	if !ok {
		pc = paces[cla.WiFi]
	}
	l := &link{
		env: e, id: id, slot: slot, bit: 1 << slot, peer: p, info: info, timing: pc,
		rate: pc.rate, creditAt: never, progress: e.now, backoff: pc.settle,
	}
	if info.RateBps > 0 && info.Class != cla.LAN {
		l.rate = info.RateBps / 8
	}
	return l
}

// open makes the link ready when the neighbour's STATE arrives. It hangs up and returns
// false if the two nodes share no protocol version.
func (l *link) open(f stateFrame) bool {
	if f.Min > protocolMax || f.Max < protocolMin || f.Max == 0 {
		l.hangup("no common protocol version")
		return false
	}
	f.Heads = slices.Clone(f.Heads)
	l.remote, l.generation = f, terms{f.Generation, f.Mark}
	l.ready, l.dirty, l.progress = true, true, l.env.now
	l.env.event(LinkUp{Peer: l.peer.id, Class: l.info.Class})
	if len(f.Heads) > 0 {
		l.env.event(PeerHeads{Peer: l.peer.id, Heads: f.Heads})
	}
	return true
}

// supports reports whether both ends announced a feature.
func (l *link) supports(feature uint64) bool { return l.remote.Features&l.env.features()&feature != 0 }

// peerSupports reports whether the neighbour announced a feature, whatever this node did.
func (l *link) peerSupports(feature uint64) bool { return l.remote.Features&feature != 0 }

// wake marks the link dirty if a delayed ACK or a paced leaf is due.
func (l *link) wake() {
	if l.env.now >= l.creditAt {
		l.creditAt, l.dirty = l.env.now, true
	}
	l.dirty = l.yield.wake(l.env.now) || l.dirty
}

// closeIfStalled hangs up if STATE or credit is overdue.
func (l *link) closeIfStalled() {
	if (l.inflight > 0 || !l.ready) && l.env.now >= l.progress.Add(l.timing.stall) {
		l.env.count.Stalls++
		l.hangup("stalled")
	}
}

// faultCount returns the number of protocol violations on the link.
func (l *link) faultCount() int { return l.faults }

// traffic returns the payload counters of the link's class.
func (l *link) traffic() *Traffic { return &l.env.count.Payload[min(int(l.info.Class), classes-1)] }

// backOff postpones the next reconciliation, twice as long each time.
func (l *link) backOff() {
	l.notBefore = l.env.now.Add(l.backoff)
	l.backoff = min(2*l.backoff, maxBackoff)
}

// resetBackoff makes the next back-off the shortest.
func (l *link) resetBackoff() { l.backoff = l.timing.settle }

// endBackoffIn shortens the current back-off to at most d.
func (l *link) endBackoffIn(d time.Duration) { l.notBefore = min(l.notBefore, l.env.now.Add(d)) }

// backoffEnd returns the earliest time of the next reconciliation.
func (l *link) backoffEnd() Time { return l.notBefore }

// noteFlash suspends the larger window for files, because FLASH has crossed the link.
func (l *link) noteFlash() { l.flashUntil = l.env.now.Add(alertFor) }

// setARQ records whether the transport retransmits lost packets by itself.
func (l *link) setARQ(on bool) { l.arq, l.dirty = on, true }

// bytesPerSecond returns the estimated rate.
func (l *link) bytesPerSecond() uint64 { return l.rate }

// bytesInFlight returns how much of the send window is in use.
func (l *link) bytesInFlight() int { return l.inflight }

// framesSent returns the number of counted frames sent.
func (l *link) framesSent() uint64 { return l.sent }

// leavesInFlight reports whether the window holds a part of a file.
func (l *link) leavesInFlight() bool {
	return slices.ContainsFunc(l.window, func(w inflight) bool { return w.load.leaves })
}

// countReceived counts a frame that occupies the neighbour's send window. A malformed one does
// too, but is no sign of progress.
func (l *link) countReceived(kind byte, valid bool) {
	if kind < countedFrames {
		return
	}
	l.got++
	l.dirty = true
	if valid {
		l.heard = l.env.now
	}
}

// lastHeard returns when the last counted frame arrived.
func (l *link) lastHeard() Time { return l.heard }

// receivedFlash makes the acknowledgement of a FLASH bundle go out without delay.
func (l *link) receivedFlash() {
	l.ackNow = true
	l.noteFlash()
}

// piggybackAcks sends waiting acknowledgements in this step, since other frames go out anyway.
func (l *link) piggybackAcks() { l.ackNow = l.ackNow || len(l.acks) > 0 }

// resumeCredit sends the credit that was withheld while the store was backlogged.
func (t *linkTable) resumeCredit() {
	for l := range t.all() {
		if l.got != l.gotTold {
			l.dirty = true
		}
	}
}

// limitFiles caps files at a rate in bits per second for the next few seconds.
func (l *link) limitFiles(rateBps uint64) {
	l.yield.until, l.yield.rate = l.env.now.Add(yieldFor), rateBps/8
	if l.yield.rate < minRate {
		l.yield.next = l.yield.until
	} else {
		l.yield.next = min(l.yield.next, l.env.now.Add(time.Second))
	}
	l.dirty = true
}

// A linkTable holds the current links, and the neighbours that this node remembers.
type linkTable struct {
	env     *env
	byID    map[LinkID]*link
	slots   []*link // nil where a link has ended
	peers   []*peer // 0 is this node
	byPeer  map[identity.NodeID]*peer
	core    uint16                  // on a gateway, the peer that stands for the core; otherwise 0
	heard   map[identity.NodeID]int // on how many shared channels a node is in contact
	overdue Time                    // when to check for requests that timed out
}

// newLinkTable returns a table without links.
func newLinkTable(e *env) *linkTable {
	return &linkTable{
		env: e, byID: map[LinkID]*link{}, peers: []*peer{{id: e.config.Self}}, byPeer: map[identity.NodeID]*peer{},
		heard: map[identity.NodeID]int{}, overdue: never,
	}
}

// add registers a new link. If the table is full it hangs up and returns nil.
func (t *linkTable) add(id LinkID, node identity.NodeID, info cla.Info) *link {
	slot := slices.Index(t.slots, nil)
	if slot < 0 && len(t.slots) < maxLinks {
		slot, t.slots = len(t.slots), append(t.slots, nil)
	}
	p := t.peerOf(node)
	if slot < 0 || p == nil || t.byID[id] != nil {
		t.env.emit(Hangup{id, "too many links"})
		return nil
	}
	l := newLink(t.env, id, slot, p, info)
	t.byID[id], t.slots[slot] = l, l
	if p.links++; p.links == 1 {
		p.together.Turn(t.env.now.secs(), true)
	}
	return l
}

// remove frees the slot of a link that has ended.
func (t *linkTable) remove(l *link) {
	l.closed, l.ready = true, false
	delete(t.byID, l.id)
	t.slots[l.slot] = nil
	if l.peer.links--; l.peer.links == 0 {
		l.peer.together.Turn(t.env.now.secs(), false)
	}
}

// get returns a link, or nil if it has ended.
func (t *linkTable) get(id LinkID) *link { return t.byID[id] }

// all yields every link in slot order.
func (t *linkTable) all() iter.Seq[*link] {
	return func(yield func(*link) bool) {
		for _, l := range t.slots {
			if l != nil && !yield(l) {
				return
			}
		}
	}
}

// ready yields the links that are ready, in slot order.
func (t *linkTable) ready() iter.Seq[*link] {
	return func(yield func(*link) bool) {
		for _, l := range t.slots {
			if l != nil && l.ready && !yield(l) {
				return
			}
		}
	}
}

// any reports whether some link satisfies f.
func (t *linkTable) any(f func(*link) bool) bool {
	return slices.ContainsFunc(t.slots, func(l *link) bool { return l != nil && f(l) })
}

// nextAlarm returns the time of the next timeout check.
func (t *linkTable) nextAlarm() Time { return t.overdue }

// timeoutsDue reports whether the timeout check is due, and if so clears the timer.
func (t *linkTable) timeoutsDue() bool {
	if t.env.now < t.overdue {
		return false
	}
	t.overdue = never
	return true
}

// channelContact records that a node appeared on a shared channel, or left it.
func (t *linkTable) channelContact(id identity.NodeID, up bool) {
	if up {
		t.heard[id]++
		t.env.event(LinkUp{Peer: id, Class: cla.Radio})
		return
	}
	if t.heard[id]--; t.heard[id] == 0 {
		delete(t.heard, id)
	}
	t.env.event(LinkDown{Peer: id, Class: cla.Radio})
}

// onChannel reports whether a node is in contact on a shared channel.
func (t *linkTable) onChannel(id identity.NodeID) bool { return t.heard[id] > 0 }

// anyOnChannel reports whether any node is in contact on a shared channel.
func (t *linkTable) anyOnChannel() bool { return len(t.heard) > 0 }

// channelNeighbours returns the nodes on shared channels, sorted.
func (t *linkTable) channelNeighbours() []identity.NodeID {
	return slices.SortedFunc(maps.Keys(t.heard), identity.NodeID.Compare)
}

// peer returns the peer with an index. Index 0 is this node.
func (t *linkTable) peer(index uint16) *peer { return t.peers[index] }

// others returns all remembered neighbours.
func (t *linkTable) others() []*peer { return t.peers[1:] }

// setCore makes this node a gateway, with the given neighbour standing for the core.
func (t *linkTable) setCore(id identity.NodeID) {
	if p := t.peerOf(id); p != nil {
		t.core = p.index
	}
}

// isGateway reports whether a neighbour stands for the core.
func (t *linkTable) isGateway() bool { return t.core != 0 }

// isCore reports whether the peer with an index stands for the core.
func (t *linkTable) isCore(index uint16) bool { return t.core != 0 && index == t.core }

// clearAvoided allows every id to be requested from the neighbour again.
func (p *peer) clearAvoided() { p.avoided = nil }
