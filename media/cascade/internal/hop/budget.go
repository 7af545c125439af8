package hop

import (
	"cmp"
	"encoding/binary"
	"time"

	"outrider/mesh/cla"
)

const (
	leastRate = 1200 // bit/s
	mostRate  = 100_000_000
	unit      = 64 // acknowledgements count received bytes in this unit

	congestedDelay = 200 * time.Millisecond // queueing delay beyond the budget's model that signals congestion
	thin           = 32_000                 // bit/s below which a probe (a rate measurement) is a noticeable load
	fat            = 10_000_000             // bit/s from which file transfers need not yield to frames
)

// A budget models the link's transmit queue, but holds no packets. A frame is sent immediately if
// the modelled queue is short enough for its class, and is dropped otherwise.
type budget struct {
	assumed int // bit/s according to the link's profile
	rate    int // bit/s as measured
	video   int // bit/s up to which video may fill the link

	busy      Time // when everything sent so far will have left the queue
	busyVideo Time // the same, if the queue drained at the video rate

	sent, heard uint64 // total bytes sent and received

	last struct { // values at the last acknowledgement that adapt used
		at    Time
		sent  uint64
		units uint16
	}
	strained int  // consecutive acknowledgements that showed queueing or heavy loss
	cutAt    Time // when the video rate was last reduced

	yieldAt    Time   // when the rate left for files was last reported
	yieldBytes uint64 // sent + heard at yieldAt

	unmetered struct { // packets of both directions that a cla.MeteredSide has not been told of
		packets, bytes int
		since          Time
	}
}

func (b *budget) init(info cla.Info) {
	b.assumed = int(min(cmp.Or(info.RateBps, 64_000), mostRate))
	b.setRate(b.assumed)
}

// setRate records a measured rate. A video rate that congestion has reduced stays reduced.
func (b *budget) setRate(rate int) {
	cutBack := b.video < b.maxVideoRate()
	b.rate = min(max(rate, leastRate), mostRate)
	if !cutBack || b.video > b.maxVideoRate() {
		b.video = b.maxVideoRate()
	}
}

// maxVideoRate is the upper limit of the video rate. The rest of the link is left for messages.
func (b *budget) maxVideoRate() int { return b.rate / 100 * 85 }

// takes returns the time needed to transmit the bytes at rate bit/s.
func takes(bytes, rate int) Time { return Time(bytes) * 8 * time.Second / Time(rate) }

// occupies returns how much delay the bytes add to the queue, with a margin for an overestimated
// rate.
func (b *budget) occupies(bytes int) Time { return takes(bytes, b.rate/100*95) }

// charge adds a sent packet to the modelled queue.
func (b *budget) charge(now Time, bytes int) {
	b.sent += uint64(bytes)
	b.busy = max(b.busy, now) + b.occupies(bytes)
	b.busyVideo = min(max(b.busyVideo, now)+takes(bytes, b.video), now+time.Second)
}

// adapt adjusts the video rate after an acknowledgement, and reports whether the link is
// congested. queueDelay is the delay that the model does not explain, totalSent is the number
// of bytes sent up to the acknowledged packet, and units is the neighbour's count of received
// bytes, in multiples of unit. Moderate loss is normal on a radio and does not count as
// congestion.
func (b *budget) adapt(now, queueDelay Time, totalSent uint64, units uint16) bool {
	span, offered := now-b.last.at, int64(totalSent-b.last.sent)
	if span < 100*time.Millisecond {
		return false
	}
	arrived := int64(units-b.last.units) * unit
	b.last.at = now
	b.last.sent = totalSent
	b.last.units = units
	if queueDelay < congestedDelay && (offered < 8000 || offered > 1<<21 || arrived > offered*2/3) {
		b.strained, b.video = 0, min(b.video+b.video/8, b.maxVideoRate())
		return false
	}
	b.strained++
	if b.strained < 2 {
		return false
	}
	if now >= b.cutAt+queueDelay {
		b.cutAt = now
		b.video = max(int(min(int64(b.video), arrived*8*1000/span.Milliseconds())*4/5), b.maxVideoRate()/64, leastRate/2)
	}
	return true
}

// Rate returns the link's estimated capacity in bit/s.
func (h *Hop) Rate() int { return h.budget.rate }

// A Claim states the conditions under which a frame is sent and not dropped.
type Claim struct {
	Wait  Time // longest acceptable queueing delay
	Video bool // the frame is also subject to the video rate
	// Protect is the Wait of a more important class, or 0. The frame is dropped if
	// it would make the queue so long that a frame of that class is dropped.
	Protect Time
}

// queueAfter returns how long the queue would be after a frame of the given size. It also
// counts a probe and an acknowledgement, because these are sent however long the queue is.
func (h *Hop) queueAfter(now Time, frameBytes int) Time {
	const packets = 4 // a probe has two
	bytes := frameBytes + h.probeSize() + packets*overhead[h.path]
	return max(h.budget.busy-now, 0) + h.budget.occupies(bytes)
}

// Frame sends a frame if the link has capacity for it now, and reports whether it did.
func (h *Hop) Frame(now Time, c Claim, label uint64, seq uint16, data []byte) bool {
	b := &h.budget
	if c.Video && takes(len(data), b.rate) > c.Wait {
		return false // this frame alone would delay voice too much
	}
	if b.busy > now+c.Wait || c.Video && b.busyVideo > now+c.Wait || c.Protect != 0 && h.queueAfter(now, len(data)) > c.Protect {
		h.probe.repeatAfter(now, 15*time.Second)
		return false
	}
	if h.path == byLink && h.watch.overdue != 0 {
		return false // the frame would wait behind the link's retransmissions
	}
	if b.rate >= thin {
		h.probe.repeatAfter(now, probeEvery)
	}
	h.tryLane(now)
	h.yieldToFrames(now)
	p := binary.BigEndian.AppendUint16(binary.AppendUvarint(h.startPacket(now, h.path), label), seq)
	return h.send(now, h.path, append(p, data...), true)
}

// meter counts a packet of either direction, and reports the sums to a metered side about once a
// second.
func (h *Hop) meter(now Time, bytes int) {
	side, metered := h.side.(cla.MeteredSide)
	if !metered {
		return
	}
	u := &h.budget.unmetered
	u.packets++
	u.bytes += bytes
	if now >= u.since+time.Second {
		side.Carried(u.packets, u.bytes)
		u.packets, u.bytes, u.since = 0, 0, now
	}
}

// yieldToFrames tells the mesh, at most once a second, how much bandwidth the frames leave for
// files. It counts both directions, because they share one channel on a radio and files may travel
// in either.
func (h *Hop) yieldToFrames(now Time) {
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
	h.side.Yield(int(max(int64(b.maxVideoRate())-used, 0) / 2))
}
