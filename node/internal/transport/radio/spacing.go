package radio

import "time"

// On a slow or keyed radio one datagram can take most of a second. Unicast trains, with their ARP
// requests and timers made for faster radios, would fill such a channel. So a station that has no
// verdict sends its beacons in pairs, and its neighbours first look at how far apart they arrive.
// If no two probes ever arrive close together, the channel is slow, and beacons alone decide.

const (
	// pairWait is how long a station waits for the second beacon of a pair, unless the gaps show more.
	pairWait = 2 * time.Second
	// slowPairs is how many pairs a verdict needs. One alone may have met a pause of the machine.
	slowPairs = 2
)

// A spacing is what the arrival times of probes show about an interface without a verdict.
type spacing struct {
	last   time.Time     // when the latest probe arrived
	gap    time.Duration // the shortest time between two probes; 0 before the second
	rate   uint64        // the highest rate in bit/s that a gap has shown
	pairs  int           // of which both beacons have arrived
	listen time.Time     // until when further beacons of pairs are expected
}

// add takes a probe of another host.
func (g *spacing) add(size int, at time.Time) {
	if !g.last.IsZero() {
		gap := max(at.Sub(g.last).Abs(), time.Nanosecond) // each socket has its own reader, so the order can change
		if g.gap == 0 || gap < g.gap {
			g.gap = gap
		}
		g.rate = max(g.rate, rateOf(size+Overhead, gap))
	}
	g.last = at
}

// narrow reports whether two probes have arrived so close together that trains are cheap.
func (g *spacing) narrow() bool { return g.gap > 0 && g.gap < wideGap }

// hearPair takes one beacon of a pair. It reports whether the other one has been heard before.
func (s *station) hearPair(p *peer, seq uint32, part pairPart) (repeated bool) {
	g := &s.spacing
	repeated = part.Index == 2 && p.pairSeq == seq-1 && !p.pairBegan.IsZero()
	senderStalled := time.Duration(part.Micros)*time.Microsecond > g.last.Sub(p.pairBegan)/2
	if repeated && !senderStalled {
		g.pairs++
	}
	if part.Index == 1 {
		p.pairSeq, p.pairBegan = seq, g.last
	}
	wait := min(max(pairWait, 6*g.gap), 3*pairWait) // radios take turns, so others come between the two
	if g.pairs > 0 {
		wait = min(3*g.gap, pairWait)
	}
	g.listen = g.last.Add(wait)
	return repeated
}

// slow reports whether the interface has no verdict yet, and all gaps so far were wide.
func (s *station) slow(now time.Time) bool {
	g := &s.spacing
	return s.survey.verdict == unmeasured && g.pairs > 0 && !g.narrow() && s.saying(fast, now) == 0
}

// startDrained estimates when a slow radio has sent what nodes queue if they start together: a
// pair each, and the kernel's two IGMP reports. Those are not heard, and delay the first answer.
func (s *station) startDrained() time.Time {
	nodes := time.Duration(min(len(s.peers), maxEchoes) + 1)
	return s.started.Add(nodes * s.spacing.gap * 7 / 2)
}

// listening reports whether the station sends nothing, because pairs of others may still be queued.
func (s *station) listening(now time.Time) bool {
	return s.survey.verdict == unmeasured && !s.spacing.narrow() && now.Before(s.spacing.listen)
}

// concludeSlow draws a thin verdict from the pairs, once an echo has shown that they are no
// recording. The sender of that echo still needs one itself, and the lowest node gives it.
func (s *station) concludeSlow(teller *peer, now time.Time) {
	if !s.slow(now) || s.spacing.pairs < slowPairs || !s.beacons.twoWay {
		return
	}
	s.survey.verdict, s.survey.rate = thin, max(s.spacing.rate, slowestRate)
	s.concluded(unmeasured, now)
	s.beacons.answer = now.Add(time.Duration(s.rank(teller)) * 4 * s.airtime(beaconSize))
	s.opens = now.Add(s.airtime(beaconSize)) // a radio that still holds that answer may drop the hello
}

// presumedThin reports whether an interface without a verdict is used as a thin one: it was thin
// before the restart, or neighbours are heard on it that cannot be measured. Links with the
// timings of a LAN would fill it if it is thin, while the opposite mistake only costs speed.
func (s *station) presumedThin(now time.Time) bool {
	switch {
	case s.survey.verdict != unmeasured || s.spacing.rate >= unmeasured.limit() || s.saying(fast, now) > 0:
		return false
	case s.remembered.thin():
		return s.mode.Thin() || !now.Before(s.hold)
	case now.Before(s.hold):
		return false
	}
	return s.beacons.twoWay || s.slow(now) && now.Sub(s.spacing.last) < 2*slowHello
}

// presumedRate is the rate in bit/s that timers assume. It is 0 if nothing is known.
func (s *station) presumedRate() uint64 {
	switch g := &s.spacing; {
	case s.survey.verdict != unmeasured:
		return s.survey.rate
	case g.pairs > 0 && !g.narrow():
		return max(g.rate, slowestRate)
	}
	return s.remembered.RateBps
}
