package hop

import (
	"time"

	"outrider/mesh/cla"
)

const (
	thinProbe  = 300  // bytes of padding
	fatProbe   = 1200 // where the thin one is too quick to tell
	probeTries = 8
	laneTries  = 2                       // in vain, after which the link itself is measured
	guessAfter = 2500 * time.Millisecond // without a measurement the profile's rate stands in
	guessThin  = 8 * time.Second         // on a radio, where that rate may promise a voice in vain
	probeEvery = 20 * time.Second        // while frames pass
	tooQuick   = 2 * time.Millisecond
)

// A probe measures the link's rate by how long some padding takes. On the lane
// it follows a small packet at once, and the neighbour tells the gap between
// them. The link itself may join the two, so there they go one after the other,
// and their round trips are compared.
type probe struct {
	guess    Time // from when the profile's rate counts; 0 before the first try
	measured bool
	last     Time // when one last ended

	due   Time // of the next try; 0 while none is under way
	tries int
	id    byte
	sent  Time
	size  int
	bare  Time // the round trip without padding, on the link
	best  int  // a result that is to be confirmed
}

func (p *probe) begin(now Time, class cla.Class) {
	if p.guess, p.due = now+guessAfter, now; class == cla.Radio {
		p.guess = now + guessThin
	}
}

func (p *probe) known(now Time) bool { return p.measured || p.guess != 0 && now >= p.guess }

// again measures anew, unless that was done lately.
func (p *probe) again(now, lately Time) {
	if p.due == 0 && p.guess != 0 && now >= p.last+lately {
		p.due = now
	}
}

func (p *probe) end(now Time) { p.due, p.tries, p.bare, p.best, p.last = 0, 0, 0, 0, now }

func (h *Hop) sendProbe(now Time) Time {
	p := &h.probe
	if p.due != 0 && now >= p.due {
		if p.tries++; p.tries > probeTries {
			p.end(now)
		} else {
			h.tryProbe(now)
		}
	}
	next := Never
	if p.due != 0 {
		next = p.due
	}
	if p.guess != 0 && !p.known(now) {
		next = min(next, p.guess)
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
	p.id, p.sent, p.size = p.id+1, now, h.probeSize()
	wait := h.watch.timeout() + 300*time.Millisecond
	if by == byLane {
		h.send(now, by, append(h.begin(now, by), itemHold), false)
	} else if wait *= 4; p.bare == 0 {
		p.size = 0
	}
	h.send(now, by, append(append(h.begin(now, by), itemProbe, p.id), make([]byte, p.size)...), by == h.path)
	p.due = h.budget.busy + wait
}

func (h *Hop) probed(now Time, by path, id byte, gap Time) {
	p, bytes := &h.probe, h.probe.size+2+overhead[byLane]
	if p.due == 0 || id != p.id {
		return
	}
	p.id++
	p.due = now
	switch {
	case by == byLink && p.size == 0:
		p.bare = max(now-p.sent, 1)
		return
	case by == byLink:
		gap, bytes, p.bare = now-p.sent-p.bare, p.size, 0
	case gap == 0: // the packet before it was lost
		return
	}
	rate := int(min(int64(bytes)*8*int64(time.Second)/int64(max(gap, tooQuick)), mostRate))
	if gap < tooQuick {
		rate = max(rate, h.budget.assumed)
	}
	// A busy processor or another's packet widens a gap or closes it. So news is
	// asked for twice, and the answer that is less of it counts.
	was := h.budget.rate
	if p.best == 0 && (rate < was/2 || rate > 2*was) {
		p.best = max(rate, 1)
		return
	}
	if p.best != 0 {
		rate = min(max(was, min(rate, p.best)), max(rate, p.best))
	}
	h.budget.setRate(rate)
	p.measured = true
	p.end(now)
}
