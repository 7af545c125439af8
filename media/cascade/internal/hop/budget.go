package hop

import (
	"cmp"
	"encoding/binary"
	"time"

	"outrider/mesh/cla"
)

const (
	leastRate = 1200
	mostRate  = 100_000_000
	unit      = 64 // bytes in which a receiver counts

	congested = 200 * time.Millisecond // in a queue that the budget does not know of
	thin      = 32_000                 // bit/s under which a probe is a burden
	fat       = 10_000_000             // bit/s from which files need not yield
)

// A budget models the queue before the link: nothing waits here. A frame goes
// at once if that queue is short enough for its class, or never.
type budget struct {
	assumed int // bit/s, by the link's profile
	rate    int // as measured
	video   int // what video may fill the link to

	busy      Time // when all that was sent has left
	busyVideo Time // the same at the rate of video

	sent, heard uint64 // bytes

	last struct { // at the last acknowledgement
		at    Time
		sent  uint64
		units uint16
	}
	strained int  // acknowledgements in a row that told of a queue, or of much loss
	cutAt    Time // when video was last cut back

	yieldAt    Time
	yieldBytes uint64
}

func (b *budget) init(info cla.Info) {
	b.assumed = int(min(cmp.Or(info.RateBps, 64_000), mostRate))
	b.setRate(b.assumed)
}

func (b *budget) setRate(rate int) {
	cutBack := b.video < b.videoMost()
	b.rate = min(max(rate, leastRate), mostRate)
	if !cutBack || b.video > b.videoMost() {
		b.video = b.videoMost()
	}
}

// videoMost leaves room for mail.
func (b *budget) videoMost() int { return b.rate / 100 * 85 }

func takes(bytes, rate int) Time { return Time(bytes) * 8 * time.Second / Time(rate) }

// occupies is how much the bytes add to the queue, with a margin for an overestimated rate.
func (b *budget) occupies(bytes int) Time { return takes(bytes, b.rate/100*95) }

func (b *budget) charge(now Time, bytes int) {
	b.sent += uint64(bytes)
	b.busy = max(b.busy, now) + b.occupies(bytes)
	b.busyVideo = min(max(b.busyVideo, now)+takes(bytes, b.video), now+time.Second)
}

// adapt follows an acknowledgement with the rate of video, and says whether the
// link is strained. Some loss is what a radio has, and no sign of that.
func (b *budget) adapt(now, queue Time, sent uint64, units uint16) bool {
	span, offered := now-b.last.at, int64(sent-b.last.sent)
	if span < 100*time.Millisecond {
		return false
	}
	arrived := int64(units-b.last.units) * unit
	b.last.at, b.last.sent, b.last.units = now, sent, units
	if queue < congested && (offered < 8000 || offered > 1<<21 || arrived > offered*2/3) {
		b.strained, b.video = 0, min(b.video+b.video/8, b.videoMost())
		return false
	}
	if b.strained++; b.strained < 2 {
		return false
	}
	if now >= b.cutAt+queue {
		b.cutAt = now
		b.video = max(int(min(int64(b.video), arrived*8*1000/span.Milliseconds())*4/5), b.videoMost()/64, leastRate/2)
	}
	return true
}

// Rate is what the link carries, in bit/s.
func (h *Hop) Rate() int { return h.budget.rate }

// A Claim is what a frame may ask of the link.
type Claim struct {
	Wait  Time // in the queue, at most
	Video bool
	// Protect is the Wait of a more important class, or 0. The frame is dropped if
	// it would make the queue so long that a frame of that class is dropped.
	Protect Time
}

// queueAfter is how long the queue would be with a frame of the given size, and
// with a probe and an acknowledgement, which may follow whatever the queue holds.
func (h *Hop) queueAfter(now Time, frameBytes int) Time {
	const packets = 4 // a probe has two
	bytes := frameBytes + h.probeSize() + packets*overhead[h.path]
	return max(h.budget.busy-now, 0) + h.budget.occupies(bytes)
}

// Frame sends a frame if the link has room for it now, and says whether.
func (h *Hop) Frame(now Time, c Claim, label uint64, seq uint16, data []byte) bool {
	b := &h.budget
	if c.Video && takes(len(data), b.rate) > c.Wait {
		return false // it alone would hold up a voice
	}
	if b.busy > now+c.Wait || c.Video && b.busyVideo > now+c.Wait || c.Protect != 0 && h.queueAfter(now, len(data)) > c.Protect {
		h.probe.again(now, 15*time.Second)
		return false
	}
	if h.path == byLink && h.watch.overdue != 0 {
		return false // it would wait behind what is being repeated
	}
	if b.rate >= thin {
		h.probe.again(now, probeEvery)
	}
	h.tryLane(now)
	h.flowing(now)
	p := binary.BigEndian.AppendUint16(binary.AppendUvarint(h.begin(now, h.path), label), seq)
	return h.send(now, h.path, append(p, data...), true)
}

// flowing tells the agent once a second what frames leave to files. A radio
// has one channel for both directions, and files may go in both.
func (h *Hop) flowing(now Time) {
	b := &h.budget
	span := now - b.yieldAt
	if b.rate >= fat || span < time.Second && b.yieldAt != 0 {
		return
	}
	used := int64(b.rate / 2)
	if span < 2*time.Second && b.yieldAt != 0 {
		used = int64(b.sent+b.heard-b.yieldBytes) * 8 * 1000 / span.Milliseconds()
	}
	b.yieldAt, b.yieldBytes = now, b.sent+b.heard
	h.side.Yield(int(max(int64(b.videoMost())-used, 0) / 2))
}
