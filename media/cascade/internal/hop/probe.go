package hop

import (
	"time"

	"outrider/mesh/cla"
)

const (
	thinProbe  = 300                     // bytes of padding
	fatProbe   = 1200                    // bytes of padding on links where thinProbe passes too quickly to measure
	probeTries = 8                       // attempts per measurement
	laneTries  = 2                       // attempts on the lane before the mesh link is measured instead
	guessAfter = 2500 * time.Millisecond // without a measurement, the link's configured rate is used after this time
	guessThin  = 8 * time.Second         // the same on a radio, whose configured rate may be far too high for voice
	probeEvery = 20 * time.Second        // interval between measurements while frames flow
	tooQuick   = 2 * time.Millisecond    // shorter gaps cannot be measured reliably
)

// A probe measures the link's rate from the time that padding takes to cross it. On the lane
// (the datagram channel) it uses a packet pair: the padded packet immediately follows a small
// one, and the neighbour reports the gap between them. The mesh link may coalesce such a pair,
// so there the two are sent in turn and their round-trip times are compared.
type probe struct {
	guessAt  Time // when the configured rate is used if nothing is measured; 0 before the first attempt
	measured bool
	last     Time // when the last measurement ended

	due         Time // time of the next attempt; 0 while no measurement is running
	tries       int
	id          byte // matches an answer to its attempt
	sent        Time
	size        int  // bytes of padding in the current attempt
	unpaddedRTT Time // round-trip time without padding, on the mesh link
	unconfirmed int  // a surprising rate that awaits a second sample
}

// begin starts the first measurement.
func (p *probe) begin(now Time, class cla.Class) {
	p.guessAt, p.due = now+guessAfter, now
	if class == cla.Radio {
		p.guessAt = now + guessThin
	}
}

// known reports whether the link has a rate for routing, measured or assumed.
func (p *probe) known(now Time) bool { return p.measured || p.guessAt != 0 && now >= p.guessAt }

// repeatAfter starts a new measurement if none is running and the last one is at least minAge old.
func (p *probe) repeatAfter(now, minAge Time) {
	if p.due == 0 && p.guessAt != 0 && now >= p.last+minAge {
		p.due = now
	}
}

func (p *probe) end(now Time) {
	p.due = 0
	p.tries = 0
	p.unpaddedRTT = 0
	p.unconfirmed = 0
	p.last = now
}

// sendProbe makes the next attempt if it is due, and returns when it must be called again.
func (h *Hop) sendProbe(now Time) Time {
	p := &h.probe
	if p.due != 0 && now >= p.due {
		p.tries++
		if p.tries > probeTries {
			p.end(now)
		} else {
			h.tryProbe(now)
		}
	}
	next := Never
	if p.due != 0 {
		next = p.due
	}
	if p.guessAt != 0 && !p.known(now) {
		next = min(next, p.guessAt)
	}
	return next
}

// probeSize is the padding of the next probe, in bytes.
func (h *Hop) probeSize() int {
	if h.probe.measured && takes(thinProbe, h.budget.rate) < 3*tooQuick {
		return fatProbe
	}
	return thinProbe
}

func (h *Hop) tryProbe(now Time) {
	p, by := &h.probe, h.path
	if !p.measured && p.tries <= laneTries && h.laneReady() {
		by = byLane
	}
	p.id++
	p.sent = now
	p.size = h.probeSize()
	wait := h.watch.timeout() + 300*time.Millisecond
	if by == byLane {
		h.send(now, by, append(h.startPacket(now, by), itemHold), false)
	} else {
		wait *= 4
		if p.unpaddedRTT == 0 {
			p.size = 0
		}
	}
	h.send(now, by, append(append(h.startPacket(now, by), itemProbe, p.id), make([]byte, p.size)...), by == h.path)
	p.due = h.budget.busy + wait
}

// handleProbeAnswer processes a GAP item, the neighbour's answer to a probe. It ends the
// measurement or makes the next attempt due.
func (h *Hop) handleProbeAnswer(now Time, by path, id byte, gap Time) {
	p, bytes := &h.probe, h.probe.size+2+overhead[byLane]
	if p.due == 0 || id != p.id {
		return
	}
	p.id++
	p.due = now
	switch {
	case by == byLink && p.size == 0:
		p.unpaddedRTT = max(now-p.sent, 1)
		return
	case by == byLink:
		gap = now - p.sent - p.unpaddedRTT
		bytes = p.size
		p.unpaddedRTT = 0
	case gap == 0: // the first packet of the pair was lost
		return
	}
	rate := int(min(int64(bytes)*8*int64(time.Second)/int64(max(gap, tooQuick)), mostRate))
	if gap < tooQuick {
		rate = max(rate, h.budget.assumed)
	}
	// A busy processor or a competing packet can widen or narrow the gap. So a rate that differs by
	// more than a factor of two is measured again, and the median of the old rate and the two
	// samples is used.
	was := h.budget.rate
	if p.unconfirmed == 0 && (rate < was/2 || rate > 2*was) {
		p.unconfirmed = max(rate, 1)
		return
	}
	if p.unconfirmed != 0 {
		rate = min(max(was, min(rate, p.unconfirmed)), max(rate, p.unconfirmed))
	}
	h.budget.setRate(rate)
	p.measured = true
	p.end(now)
}
