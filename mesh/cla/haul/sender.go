package haul

import (
	"slices"
	"time"
)

const (
	window         = 64   // most segments in flight, counted from the first missing one
	maxSegment     = 1434 // bytes; with all headers, a packet of 1,500
	packetOverhead = 66   // approximate bytes of headers per packet

	queued     = 3                     // packets to keep queued at the bottleneck
	queuedFor  = 15 * time.Millisecond // minimum duration of that queue
	maxUnacked = 8                     // unacknowledged packets allowed beyond one round trip's worth
	minRate    = 150                   // lowest rate, in bytes a second
	never      = time.Duration(1<<63 - 1)
)

// A sender splits a byte stream into segments and retransmits lost ones. Moderate loss does not
// slow it down. It measures the rate at which packets leave the bottleneck, and paces itself to
// keep a few packets queued there. Times count from the link's start.
type sender struct {
	size   int       // bytes in a full segment
	unsent []byte    // the part of the stream that is not segmented yet
	flying []segment // segments in flight
	first  uint16    // sequence number of flying[0]

	packets []packet // packets with segments, sent after the last acknowledged one
	bytes   int64    // total bytes sent
	unasked int      // packets since the last request for an acknowledgement

	rate                    int64         // estimated bytes a second through the bottleneck, including lost packets
	busyUntil               time.Duration // when the bottleneck's queue is expected to be empty
	minRTT                  time.Duration // minimum round-trip time
	smoothRTT, rttDeviation time.Duration // smoothed round-trip time, and its mean deviation
	span                    span          // the current measurement
	filled                  bool          // queueing delay has been observed, which ends the rate's doubling

	progress time.Duration // when a segment last arrived, or the first was sent
	probes   int           // packets sent after a timeout since the last acknowledgement
}

type segment struct {
	data    []byte
	packet  uint64 // number of the packet that last carried it
	lost    bool
	arrived bool
}

type packet struct {
	number uint64        // the packet number
	at     time.Duration // when it was sent
	bytes  int64         // sender.bytes, including this packet
	idle   bool          // the queue had emptied for lack of data
}

// A span is the interval over which the rate and the losses are measured.
type span struct {
	at, sentAt   time.Duration // acknowledgement and send time of its first packet; 0 if not started
	bytes        int64
	sent, missed int
}

// transmitTime returns how long bytes take at the estimated rate.
func (s *sender) transmitTime(bytes int64) time.Duration {
	return time.Duration(bytes * int64(time.Second) / s.rate)
}

func (s *sender) empty() bool { return len(s.unsent) == 0 && len(s.flying) == 0 }

// ready reports whether there is a segment to send.
func (s *sender) ready() bool {
	return len(s.unsent) > 0 && len(s.flying) < window || slices.ContainsFunc(s.flying, func(g segment) bool { return g.lost })
}

// due returns when the next segment should be sent.
func (s *sender) due() time.Duration {
	full := int64(s.size + packetOverhead)
	lead := max((queued-1)*s.transmitTime(full), queuedFor)
	if s.ready() && (len(s.packets) < maxUnacked || s.transmitTime(int64(len(s.packets)-maxUnacked)*full) < s.minRTT+lead) {
		return s.busyUntil - lead
	}
	if len(s.packets) == 0 {
		return never
	}
	// Retransmission timeout: the last packets or their acknowledgement were lost.
	wait := s.smoothRTT + 2*s.rttDeviation + 20*time.Millisecond
	return max(s.packets[len(s.packets)-1].at+wait<<min(s.probes/3, 3), s.busyUntil+s.minRTT)
}

// next picks the segment to send in the packet with the given number: a lost one, else a new
// one, else the oldest in flight. The last result says whether to request an immediate
// acknowledgement.
func (s *sender) next(now time.Duration, number uint64) (seq uint16, data []byte, ask bool) {
	if len(s.flying) == 0 {
		s.progress = now
	}
	i := slices.IndexFunc(s.flying, func(g segment) bool { return g.lost })
	switch {
	case i >= 0:
	case s.ready():
		n := min(len(s.unsent), s.size)
		i = len(s.flying)
		s.flying = append(s.flying, segment{data: s.unsent[:n:n]})
		s.unsent = s.unsent[n:]
	default:
		i = s.oldest()
	}
	if len(s.packets) > 0 && now > s.busyUntil {
		s.probes++
	}
	g := &s.flying[i]
	g.packet, g.lost = number, false
	n := int64(len(g.data) + packetOverhead)
	idle := now > s.busyUntil
	s.bytes, s.busyUntil = s.bytes+n, max(s.busyUntil, now)+s.transmitTime(n)
	s.packets = append(s.packets, packet{number, now, s.bytes, idle})
	s.unasked++
	ask = s.unasked >= queued && s.transmitTime(int64(s.unasked)*n) >= queuedFor ||
		s.unasked >= maxUnacked ||
		len(s.packets) > maxUnacked/2+queued && s.minRTT < s.transmitTime(n) ||
		!s.ready()
	if ask {
		s.unasked = 0
	}
	return s.first + uint16(i), g.data, ask
}

// oldest returns the index of the unacknowledged segment that was sent longest ago.
func (s *sender) oldest() (at int) {
	for i, g := range s.flying {
		if !g.arrived && g.packet < s.flying[at].packet {
			at = i
		}
	}
	return at
}

// acknowledged processes the acknowledgement of the packet with the given number. All segments
// before firstMissing have arrived, and the bitmap selective marks the later ones that have
// arrived.
func (s *sender) acknowledged(now time.Duration, number uint64, firstMissing uint16, selective uint64) {
	done := int(firstMissing - s.first)
	if done > len(s.flying) {
		return
	}
	for i := range s.flying {
		switch g := &s.flying[i]; {
		case g.arrived:
		case i < done || i > done && selective>>(i-done-1)&1 != 0:
			g.arrived = true
			g.lost = false
			s.progress = now
			s.span.sent++
		case g.packet <= number && !g.lost:
			g.lost = true
			s.span.sent++
			s.span.missed++
		}
	}
	s.flying, s.first = slices.Delete(s.flying, 0, done), firstMissing
	if len(s.flying) > 0 && s.flying[0].arrived { // the neighbour reported it as both arrived and missing
		s.flying[0].arrived, s.flying[0].lost = false, true
	}
	n, idle := 0, false
	for ; n < len(s.packets) && s.packets[n].number <= number; n++ {
		idle = idle || s.packets[n].idle
	}
	if n > 0 {
		p := s.packets[n-1]
		s.packets, s.probes = s.packets[n:], 0
		if p.number == number {
			s.measure(now, p, idle)
		}
	}
	if len(s.flying) == 0 {
		s.packets = nil
	}
}

// sample updates the round-trip estimates.
func (s *sender) sample(took time.Duration) {
	if s.smoothRTT == 0 {
		s.minRTT = took
		s.smoothRTT = took
		s.rttDeviation = took / 2
	}
	s.minRTT = min(s.minRTT, took)
	s.rttDeviation += ((took - s.smoothRTT).Abs() - s.rttDeviation) / 4
	s.smoothRTT += (took - s.smoothRTT) / 4
}

// measure updates the estimates of round trip and rate from the acknowledgement of p.
func (s *sender) measure(now time.Duration, p packet, idle bool) {
	s.sample(max(now-p.at, time.Microsecond))
	waited := now-p.at > s.minRTT+2*s.transmitTime(int64(s.size))+queuedFor
	s.filled = s.filled || waited
	// Acknowledgements come in bursts, so the rate is measured over at least one round trip. An
	// idle period invalidates the measurement, unless the medium was busy anyway.
	switch took := max(now-s.span.at, p.at-s.span.sentAt); {
	case s.span.at == 0 || idle && !waited:
		s.span.at = now
		s.span.sentAt = p.at
		s.span.bytes = p.bytes
	case p.bytes-s.span.bytes >= 5*int64(s.size) && took >= max(s.smoothRTT, 30*time.Millisecond):
		// Aim a quarter above the measured rate, to discover a faster medium.
		seen := (p.bytes - s.span.bytes) * int64(time.Second) / int64(took)
		s.rate = (s.rate + seen*5/4) / 2
		if !s.filled {
			s.rate = 2 * seen
		}
		s.rate = max(min(s.rate, 2*seen), minRate)
		s.span.at = now
		s.span.sentAt = p.at
		s.span.bytes = p.bytes
	}
	if s.span.sent >= window {
		if 5*s.span.missed > 2*s.span.sent { // no usable radio loses this much, so a queue is overflowing
			s.rate, s.filled = max(s.rate/2, minRate), true
		}
		s.span.sent, s.span.missed = 0, 0
	}
	// The packet left the bottleneck one round trip ago, and later ones follow at the estimated rate.
	s.busyUntil = now - s.minRTT + s.transmitTime(s.bytes-p.bytes)
}

// patience returns how long the lane may make no progress before it is abandoned.
func (s *sender) patience() time.Duration {
	return max(4*time.Second, 10*s.smoothRTT, 20*s.transmitTime(int64(s.size)))
}

// drain calls send for every undelivered segment, and empties the sender.
func (s *sender) drain(send func(seq uint16, data []byte)) {
	for _, g := range s.flying {
		if !g.arrived {
			send(s.first, g.data)
		}
		s.first++
	}
	for data := range slices.Chunk(s.unsent, s.size) {
		send(s.first, data)
		s.first++
	}
	s.flying = nil
	s.unsent = nil
	s.packets = nil
	s.probes = 0
}
