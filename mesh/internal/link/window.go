package link

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/cla"
	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
	"outrider/mesh/swarm"
)

const (
	rateKnown     = 6               // samples after which the measured rate is trusted
	flashHold     = 5 * time.Minute // after FLASH, during which files get no larger window
	lanChunk      = 32 << 10        // payload bytes of a frame on a LAN
	minChunk      = 512             // on the slowest link
	maxChunk      = 64 << 10
	smallFrame    = 256 // largest frame that is used to measure the round trip
	MinRate       = 64  // bytes per second, whatever was measured
	FrameOverhead = 64  // estimated bytes of a frame besides its payload
)

// arqPieces may be in flight on a transport that retransmits, where one lost packet delays
// the credit for later pieces.
const arqPieces = 7

// An inflight is a counted frame that the neighbour has not credited yet.
type inflight struct {
	bytes int
	at    step.Time
	first bool // the window was empty before it
	wide  bool
	load  Stream
}

// A Stream identifies the bundle transfer or run of leaves that a counted frame belongs to. It
// is zero for control frames.
type Stream struct {
	Leaves bool
	Num    uint64
}

// Chunk returns the payload limit of a frame. Outside a LAN it is 0.15 s of data, which bounds
// how long FLASH waits behind a frame.
func (l *Link) Chunk() int {
	if l.Info.Class == cla.LAN {
		return lanChunk
	}
	return int(min(max(l.rate*15/100, minChunk), maxChunk))
}

// PerFrame returns how many items of n bytes fit into one counted frame.
func (l *Link) PerFrame(n int) int { return min(max(l.Chunk()/n, 16), frame.MaxBatch) }

// windowBytes returns the size of the send window. One chunk keeps the queueing delay low. If
// that would leave the link idle during a round trip, it is two on a radio and up to eight elsewhere.
func (l *Link) windowBytes() int {
	if l.Info.Class == cla.LAN {
		return l.fast.Bytes()
	}
	chunk, gap := l.Chunk(), int(l.rate*uint64(l.rtt.Microseconds())/1_000_000)
	if gap <= chunk {
		return chunk
	}
	if l.Info.Class == cla.Radio {
		return 2 * chunk
	}
	return chunk + min(gap, 7*chunk)
}

// HasRoom reports whether the send window is open.
func (l *Link) HasRoom() bool { return l.inflight-l.wideBytes < l.windowBytes() }

// HasFlashRoom reports whether FLASH may be sent. It may exceed the window by one chunk.
func (l *Link) HasFlashRoom() bool { return l.inflight-l.wideBytes < l.windowBytes()+l.Chunk() }

func (l *Link) widens(now step.Time) bool {
	return l.wide && now >= l.flashUntil && now >= l.yield.until
}

// LeafRoom returns the largest piece of a leaf, and whether one may be sent now. The small
// window wastes a third of a slow link, so files get a larger one until FLASH appears.
func (l *Link) LeafRoom(now step.Time) (piece int, room bool) {
	if !l.widens(now) {
		return l.yield.room(now, l.Chunk(), l.inflight < l.windowBytes())
	}
	piece, window := swarm.Wide(l.rate, l.rtt)
	if l.arq {
		window += (arqPieces - 2) * piece
	}
	return piece, l.inflight+piece <= window+len(l.window)*2*FrameOverhead
}

// Prefetch returns how many requested leaves may be outstanding on a slow link when the next
// run is requested.
func (l *Link) Prefetch() int { return 2 + int(l.rate/8/blob.LeafSize) }

// SendCounted sends a frame that occupies the send window until the neighbour credits it.
func (l *Link) SendCounted(head []byte, load step.Load, payload int, of Stream) {
	n := len(head) + payload
	if load != nil {
		n += FrameOverhead
	}
	if l.inflight == 0 {
		l.progress = l.env.Now
	}
	l.sent++
	l.inflight += n
	if of.Leaves {
		l.yield.sent(l.env.Now, n)
	}
	wide := of.Leaves && l.widens(l.env.Now)
	if wide {
		l.wideBytes += n
	}
	l.window = append(l.window, inflight{n, l.env.Now, len(l.window) == 0, wide, of})
	l.env.Emit(step.Send{Link: l.ID, Head: head, Load: load})
}

// Uncount removes a frame that was never sent from the window. It would otherwise stay in
// flight until the link is closed as stalled.
func (l *Link) Uncount(of Stream) {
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
	l.progress, l.Dirty = l.env.Now, true
}

func (l *Link) release(w inflight) {
	l.inflight -= w.bytes
	if w.wide {
		l.wideBytes -= w.bytes
	}
}

// Credit reopens the window for frames that the neighbour has received. got is their total.
func (l *Link) Credit(got uint64) {
	if got > l.sent {
		l.Penalize(step.DropUnexpected)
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
	l.creditedAt = l.env.Now
	l.progress = l.env.Now
	l.Dirty = true
}

// measure estimates the round trip from small frames on an idle link, and the rate from all others.
func (l *Link) measure(list []inflight, bytes int) {
	if l.Info.Class == cla.LAN {
		l.fast.Acknowledged(bytes, l.inflight, l.env.Now.Sub(list[len(list)-1].at))
		return
	}
	took := l.env.Now.Sub(max(list[0].at, l.creditedAt))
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
		l.rate = max((7*l.rate+l.spanBytes*1_000_000/uint64(l.span.Microseconds()))/8, MinRate)
		l.span, l.spanBytes = 0, 0
		l.measured++
		l.wide = l.measured >= rateKnown && l.rate >= swarm.MinWide || l.wide && l.rate >= swarm.MinWide/2
	}
}

// rateSpan is the least time under load that a rate is measured over.
const rateSpan = 100 * time.Millisecond

// NoteFlash suspends the larger window for files, because FLASH has crossed the link.
func (l *Link) NoteFlash() { l.flashUntil = l.env.Now.Add(flashHold) }

// SetARQ records whether the transport retransmits lost packets by itself.
func (l *Link) SetARQ(on bool) { l.arq, l.Dirty = on, true }

// BytesPerSecond returns the estimated rate.
func (l *Link) BytesPerSecond() uint64 { return l.rate }

// BytesInFlight returns how much of the send window is in use.
func (l *Link) BytesInFlight() int { return l.inflight }

// FramesSent returns the number of counted frames sent.
func (l *Link) FramesSent() uint64 { return l.sent }

// LeavesInFlight reports whether the window holds a part of a file.
func (l *Link) LeavesInFlight() bool {
	return slices.ContainsFunc(l.window, func(w inflight) bool { return w.load.Leaves })
}
