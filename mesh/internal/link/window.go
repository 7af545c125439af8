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
	flashHold     = 5 * time.Minute // after FLASH, during which files get no larger window
	FrameOverhead = 64              // estimated bytes of a frame besides its payload
)

// maxWideRate is the rate in bytes per second from which the measured window has large pieces itself.
const maxWideRate = 125_000

// arqPieces may be in flight on a transport that retransmits, where one lost packet delays
// the credit for later pieces.
const arqPieces = 7

// An inflight is a counted frame that the neighbour has not credited yet.
type inflight struct {
	bytes  int
	at     step.Time
	behind int  // bytes that were in flight before it
	busy   bool // the window was at least half full with it
	probe  bool // it measures the round trip
	wide   bool
	load   Stream
}

// A Stream identifies the bundle transfer or run of leaves that a counted frame belongs to. It
// is zero for control frames.
type Stream struct {
	Leaves bool
	Num    uint64
}

// Chunk returns the payload limit of a frame.
func (l *Link) Chunk() int { return l.limit.chunk() }

// FitsOneFrame reports whether a payload need not be split: it is a chunk at most, or fits the window.
func (l *Link) FitsOneFrame(n int) bool {
	return n <= max(l.Chunk(), min(l.limit.current()-l.inflight, maxChunk))
}

// PerFrame returns how many items of n bytes fit into one counted frame.
func (l *Link) PerFrame(n int) int {
	return min(max(min(l.limit.bytes, maxChunk)/n, 16), frame.MaxBatch)
}

// DecayWindow shrinks a window that was not used for a while. Call it before sending.
func (l *Link) DecayWindow() { l.limit.decay(l.env.Now) }

// HasRoom reports whether the send window is open.
func (l *Link) HasRoom() bool { return l.inflight-l.wideBytes < l.limit.current() }

// HasFlashRoom reports whether FLASH may be sent. It may exceed the window by one chunk.
func (l *Link) HasFlashRoom() bool { return l.inflight-l.wideBytes < l.limit.bytes+l.Chunk() }

// wideWindow returns the larger pieces and window that leaves get on a slow link, where small
// pieces lose a third of the rate to headers. ok is false if they do not apply now.
func (l *Link) wideWindow(now step.Time) (piece, window int, ok bool) {
	piece, window = swarm.Wide(l.rate.bytesPerSecond, l.limit.delay.roundTrip.value)
	if l.arq {
		window += (arqPieces - 2) * piece
	}
	slow := l.rate.bytesPerSecond < maxWideRate || l.arq
	allowed := l.wide && slow && now >= l.flashUntil && now >= l.yield.until && !l.limit.delay.draining
	return piece, window, allowed && window > l.limit.bytes
}

// LeafRoom returns the largest piece of a leaf, and whether one may be sent now.
func (l *Link) LeafRoom(now step.Time) (piece int, room bool) {
	if now < l.yield.pauseEnd {
		return l.Chunk(), false
	}
	if piece, window, ok := l.wideWindow(now); ok {
		return piece, l.inflight+piece <= window+len(l.window)*2*FrameOverhead
	}
	return l.yield.room(now, l.Chunk(), l.inflight < l.limit.current())
}

// HasRoomForLeaf reports whether a whole leaf may be sent now. An unmeasured link takes one,
// because its window cannot grow otherwise.
func (l *Link) HasRoomForLeaf() bool {
	slow := l.limit.bytes < initialLimit || l.env.Now < l.yield.until
	return !slow && l.inflight < l.limit.current()
}

// Prefetch returns how many requested leaves may be outstanding when the next run is requested,
// before any have arrived.
func (l *Link) Prefetch() int { return 2 + int(l.rate.bytesPerSecond/8/blob.LeafSize) }

// SendCounted sends a frame that occupies the send window until the neighbour credits it.
func (l *Link) SendCounted(head []byte, load step.Load, payload int, of Stream) {
	n := len(head) + payload
	if load != nil {
		n += FrameOverhead
	}
	if l.inflight == 0 {
		l.progress = l.env.Now
	}
	_, _, wide := l.wideWindow(l.env.Now)
	f := inflight{bytes: n, at: l.env.Now, behind: l.inflight, wide: wide && of.Leaves, load: of}
	l.limit.sending(l.env.Now, &f)
	l.window = append(l.window, f)
	l.sent++
	l.inflight += n
	if f.wide {
		l.wideBytes += n
	}
	if of.Leaves {
		l.yield.sent(l.env.Now, n)
	}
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

// Credit reopens the window for frames that the neighbour has received.
func (l *Link) Credit(ack frame.Ack) {
	got := ack.Got
	if got > l.sent {
		l.Penalize(step.DropUnexpected)
		got = l.sent
	}
	if got <= l.credited {
		return
	}
	list := l.window[:got-l.credited]
	l.window, l.credited = l.window[len(list):], got
	for _, f := range list {
		l.limit.credited(l.env.Now, f, ack.At, max(l.rate.profile, l.rate.bytesPerSecond))
		l.release(f)
	}
	l.rate.credited(l.env.Now, list, l.limit.delay.roundTrip.value)
	fastEnough := l.rate.measured() && l.rate.bytesPerSecond >= swarm.MinWide
	l.wide = fastEnough || l.wide && l.rate.bytesPerSecond >= swarm.MinWide/2
	l.Timing = timingOf(l.Info.Class, l.limit.delay.roundTrip.value)
	l.progress = l.env.Now
	l.Dirty = true
}

// NoteFlash suspends the larger window for files, because FLASH has crossed the link.
func (l *Link) NoteFlash() { l.flashUntil = l.env.Now.Add(flashHold) }

// SetARQ records whether the transport retransmits lost packets by itself.
func (l *Link) SetARQ(on bool) { l.arq, l.Dirty = on, true }

// BytesPerSecond returns the estimated rate.
func (l *Link) BytesPerSecond() uint64 { return l.rate.bytesPerSecond }

// RateMeasured reports whether BytesPerSecond comes from traffic, rather than from the link's profile.
func (l *Link) RateMeasured() bool { return l.rate.measured() }

// Fast reports whether bytes are cheap on the link: it came as a LAN, and its traffic has not shown otherwise.
func (l *Link) Fast() bool { return l.Info.Class == cla.LAN && !l.rate.slow }

// SlowAsRadio reports whether the link's recent traffic had the rate of a radio.
func (l *Link) SlowAsRadio() bool { return l.rate.showsRadio(l.env.Now) }

// BytesInFlight returns how much of the send window is in use.
func (l *Link) BytesInFlight() int { return l.inflight }

// FramesSent returns the number of counted frames sent.
func (l *Link) FramesSent() uint64 { return l.sent }

// LeavesInFlight reports whether the window holds a part of a file.
func (l *Link) LeavesInFlight() bool {
	return slices.ContainsFunc(l.window, func(w inflight) bool { return w.load.Leaves })
}
