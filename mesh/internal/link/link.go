// Package link holds the mesh machine's links and peers. A Link implements the send window,
// rate estimation and acknowledgements, whatever its frames carry.
package link

import (
	"slices"
	"time"

	"outrider/mesh/cla"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

const (
	maxBackoff = time.Hour // between reconciliations that change nothing
	Max        = 64        // links at once: an index entry has one bit for each
	maxFaults  = 64        // protocol violations after which a link is closed
)

// A Link is a connection to a neighbour. It implements flow control and acknowledgements.
// Each component keeps its own state for the link, indexed by the link's slot.
type Link struct {
	ID         step.LinkID
	Slot       int    // position in the table; reused after the link ends
	Bit        uint64 // 1 << Slot
	Peer       *Peer
	Info       cla.Info
	Timing     Timing
	Remote     frame.State     // the neighbour's STATE, updated by later frames
	Generation step.Generation // the neighbour's generation
	Worth      routing.Worth   // whether recent pushes over the link were new to the receiver
	Ready      bool            // STATE has arrived, and the link is not closed
	Closed     bool            // hung up; PeerDown will follow
	Dirty      bool            // there may be something to send at the end of this step

	env    *step.Env
	began  step.Time
	faults int

	// The send window.
	sent       uint64 // counted frames
	credited   uint64 // of these, how many the neighbour has received
	window     []inflight
	inflight   int       // bytes
	wideBytes  int       // of these, leaves in the larger window for files
	wide       bool      // the link is fast enough for that window
	arq        bool      // the transport retransmits by itself
	flashUntil step.Time // FLASH was seen: no larger window until then
	progress   step.Time // of the last credit, or when the window was last empty
	yield      filePacer
	limit      limit
	rate       rateMeter

	// Acknowledgements that this node owes.
	got, gotTold uint64    // counted frames received, and credited
	heard        step.Time // arrival of the last counted frame
	creditAt     step.Time
	untoldBytes  int // payload received since the last credit
	burstBytes   int // payload received since credit was last delayed, up to promptBytes
	acks         []answer
	ackNow       bool // do not delay the next ACK

	// The back-off between reconciliations. Any successful transfer resets it.
	backoff   time.Duration
	notBefore step.Time
}

// newLink returns a link that waits for the neighbour's STATE.
func newLink(e *step.Env, id step.LinkID, slot int, p *Peer, info cla.Info) *Link {
	timing := timingOf(info.Class, 0)
	rate := timing.rate
	if info.RateBps > 0 {
		rate = max(info.RateBps/8, MinRate)
	}
	return &Link{
		env: e, began: e.Now, ID: id, Slot: slot, Bit: 1 << slot, Peer: p, Info: info, Timing: timing,
		limit: newLimit(e.Now, min(rate, timing.rate)), rate: rateMeter{profile: rate, bytesPerSecond: rate},
		creditAt: step.Never, progress: e.Now, backoff: timing.Settle,
	}
}

// Open makes the link ready when the neighbour's STATE arrives. It hangs up and returns
// false if the two nodes share no protocol version.
func (l *Link) Open(f frame.State) bool {
	if f.Min > frame.ProtocolMax || f.Max < frame.ProtocolMin || f.Max == 0 {
		l.Hangup("no common protocol version")
		return false
	}
	f.Heads = slices.Clone(f.Heads)
	l.Remote, l.Generation = f, step.Generation{Number: f.Generation, Mark: f.Mark}
	l.Ready = true
	l.Dirty = true
	l.progress = l.env.Now
	l.env.Event(step.LinkUp{Peer: l.Peer.ID, Class: l.Info.Class})
	if len(f.Heads) > 0 {
		l.env.Event(step.PeerHeads{Peer: l.Peer.ID, Heads: f.Heads})
	}
	return true
}

// Supports reports whether both ends announced a feature.
func (l *Link) Supports(feature uint64) bool { return l.Remote.Features&l.env.Features()&feature != 0 }

// PeerSupports reports whether the neighbour announced a feature, whatever this node did.
func (l *Link) PeerSupports(feature uint64) bool { return l.Remote.Features&feature != 0 }

// SameGeneration reports whether both ends use the same network secret, so that their short
// ids and roots are comparable.
func (l *Link) SameGeneration() bool { return l.Generation == l.env.Generation }

// IsDecoder reports whether this node has the larger id. It then decodes in a reconciliation,
// and the neighbour streams.
func (l *Link) IsDecoder() bool { return l.Peer.ID.Compare(l.env.Config.Self) < 0 }

// Send sends a frame immediately, outside the send window.
func (l *Link) Send(f frame.Frame) {
	l.env.Emit(step.Send{Link: l.ID, Head: frame.Append(make([]byte, 0, 24), f)}) // most frames fit
}

// Penalize counts a protocol violation by the neighbour, and hangs up after too many.
func (l *Link) Penalize(r step.Reason) {
	l.env.Drop(r)
	l.faults++
	if l.faults == maxFaults {
		l.Hangup("too many faults: " + string(r))
	}
}

// Hangup asks the driver to close the link. Its state is released on PeerDown.
func (l *Link) Hangup(why string) {
	if l.Closed {
		return
	}
	l.Closed, l.Ready = true, false
	l.env.Emit(step.Hangup{Link: l.ID, Reason: why})
}

// NextAlarm returns when the link's earliest timer is due.
func (l *Link) NextAlarm() step.Time {
	return min(l.creditAt, l.yield.alarm(), l.stallsAt())
}

// longestStall, in multiples of Timing.Stall, is how long a neighbour may send without giving credit.
const longestStall = 10

// stallsAt returns when STATE or credit is overdue. Credit waits behind the neighbour's own frames,
// so their arrival counts as progress.
func (l *Link) stallsAt() step.Time {
	switch {
	case !l.Ready:
		return l.progress.Add(l.Timing.Stall)
	case l.inflight == 0:
		return step.Never
	}
	return min(max(l.progress, l.heard).Add(l.Timing.Stall), l.progress.Add(longestStall*l.Timing.Stall))
}

// Wake marks the link dirty if a delayed ACK or a paced leaf is due.
func (l *Link) Wake() {
	if l.env.Now >= l.creditAt {
		l.creditAt, l.Dirty = l.env.Now, true
	}
	l.Dirty = l.yield.wake(l.env.Now) || l.Dirty
}

// CloseIfStalled hangs up if STATE or credit is overdue.
func (l *Link) CloseIfStalled() {
	if l.env.Now >= l.stallsAt() {
		l.env.Count.Stalls++
		l.Hangup("stalled")
	}
}

// FaultCount returns the number of protocol violations on the link.
func (l *Link) FaultCount() int { return l.faults }

// Traffic returns the payload counters of the link's class.
func (l *Link) Traffic() *step.Traffic {
	return &l.env.Count.Payload[min(int(l.Info.Class), step.Classes-1)]
}

// BackOff postpones the next reconciliation, twice as long each time.
func (l *Link) BackOff() {
	l.notBefore = l.env.Now.Add(l.backoff)
	l.backoff = min(2*l.backoff, maxBackoff)
}

// ResetBackoff makes the next back-off the shortest.
func (l *Link) ResetBackoff() { l.backoff = l.Timing.Settle }

// EndBackoffIn shortens the current back-off to at most d.
func (l *Link) EndBackoffIn(d time.Duration) { l.notBefore = min(l.notBefore, l.env.Now.Add(d)) }

// BackoffEnd returns the earliest time of the next reconciliation.
func (l *Link) BackoffEnd() step.Time { return l.notBefore }
