package haul

import (
	"slices"
	"time"
)

const (
	window     = 64   // segments from the first that is missing
	maxSegment = 1434 // bytes: with all headers a packet of 1,500
	around     = 66   // bytes on the air beside a packet's content, about

	queued    = 3                     // packets that are kept before the bottleneck
	queuedFor = 15 * time.Millisecond // at least
	unheard   = 8                     // packets that go beyond those of a round trip, without an answer
	slowest   = 150                   // bytes a second
	never     = time.Duration(1<<63 - 1)
)

// A sender cuts a stream into segments and repeats those that are lost. Loss
// does not slow it down: it keeps a few packets in the queue before the medium,
// by the rate at which they are seen to leave. Times count from the link's start.
type sender struct {
	size   int    // of a segment
	unsent []byte // of the stream
	flying []segment
	first  uint16 // number of flying[0]

	packets []packet // with segments, after the last that was answered
	bytes   int64    // of all packets so far
	unasked int      // packets since an answer was asked for

	rate           int64 // bytes a second that leave, lost or not
	busy           time.Duration
	base           time.Duration // least round trip
	smooth, spread time.Duration
	span           span
	filled         bool // a queue has been seen

	progress time.Duration // when a segment last arrived, or the first was sent
	probes   int           // since the last answer
}

type segment struct {
	data    []byte
	packet  uint64 // that it went in last
	lost    bool
	arrived bool
}

type packet struct {
	number uint64
	at     time.Duration
	bytes  int64 // up to and with it
	idle   bool  // the queue had run dry for want of something to send
}

// A span is what a rate is taken over.
type span struct {
	at, sentAt   time.Duration // 0: none has begun
	bytes        int64
	sent, missed int
}

func (s *sender) takes(bytes int64) time.Duration {
	return time.Duration(bytes * int64(time.Second) / s.rate)
}

func (s *sender) empty() bool { return len(s.unsent) == 0 && len(s.flying) == 0 }

// ready says whether there is a segment to send.
func (s *sender) ready() bool {
	return len(s.unsent) > 0 && len(s.flying) < window || slices.ContainsFunc(s.flying, func(g segment) bool { return g.lost })
}

// due is when the next segment is to go.
func (s *sender) due() time.Duration {
	full := int64(s.size + around)
	lead := max((queued-1)*s.takes(full), queuedFor)
	if s.ready() && (len(s.packets) < unheard || s.takes(int64(len(s.packets)-unheard)*full) < s.base+lead) {
		return s.busy - lead
	}
	if len(s.packets) == 0 {
		return never
	}
	// No answer has come: the last packets are lost, or it is.
	wait := s.smooth + 2*s.spread + 20*time.Millisecond
	return max(s.packets[len(s.packets)-1].at+wait<<min(s.probes/3, 3), s.busy+s.base)
}

// next takes the segment that goes in packet number, and says whether an answer
// is wanted at once.
func (s *sender) next(now time.Duration, number uint64) (seq uint16, data []byte, ask bool) {
	if len(s.flying) == 0 {
		s.progress = now
	}
	i := slices.IndexFunc(s.flying, func(g segment) bool { return g.lost })
	switch {
	case i >= 0:
	case s.ready():
		n := min(len(s.unsent), s.size)
		i, s.flying, s.unsent = len(s.flying), append(s.flying, segment{data: s.unsent[:n:n]}), s.unsent[n:]
	default:
		i = s.oldest()
	}
	if len(s.packets) > 0 && now > s.busy {
		s.probes++
	}
	g := &s.flying[i]
	g.packet, g.lost = number, false
	n := int64(len(g.data) + around)
	idle := now > s.busy
	s.bytes, s.busy = s.bytes+n, max(s.busy, now)+s.takes(n)
	s.packets = append(s.packets, packet{number, now, s.bytes, idle})
	s.unasked++
	if ask = s.unasked >= queued && s.takes(int64(s.unasked)*n) >= queuedFor || s.unasked >= unheard || len(s.packets) > unheard/2+queued && s.base < s.takes(n) || !s.ready(); ask {
		s.unasked = 0
	}
	return s.first + uint16(i), g.data, ask
}

// oldest finds the segment that has been on its way for longest.
func (s *sender) oldest() (at int) {
	for i, g := range s.flying {
		if !g.arrived && g.packet < s.flying[at].packet {
			at = i
		}
	}
	return at
}

// answered takes an answer to packet number: all segments before next have
// arrived, and of those after it the ones in later.
func (s *sender) answered(now time.Duration, number uint64, next uint16, later uint64) {
	done := int(next - s.first)
	if done > len(s.flying) {
		return
	}
	for i := range s.flying {
		switch g := &s.flying[i]; {
		case g.arrived:
		case i < done || i > done && later>>(i-done-1)&1 != 0:
			g.arrived, g.lost, s.progress = true, false, now
			s.span.sent++
		case g.packet <= number && !g.lost:
			g.lost = true
			s.span.sent++
			s.span.missed++
		}
	}
	s.flying, s.first = slices.Delete(s.flying, 0, done), next
	if len(s.flying) > 0 && s.flying[0].arrived { // it is not missing and is: the neighbour lies
		s.flying[0].arrived, s.flying[0].lost = false, true
	}
	n, idle := 0, false
	for ; n < len(s.packets) && s.packets[n].number <= number; n++ {
		idle = idle || s.packets[n].idle
	}
	if n > 0 {
		p := s.packets[n-1]
		if s.packets, s.probes = s.packets[n:], 0; p.number == number {
			s.measure(now, p, idle)
		}
	}
	if len(s.flying) == 0 {
		s.packets = nil
	}
}

func (s *sender) sample(took time.Duration) {
	if s.smooth == 0 {
		s.base, s.smooth, s.spread = took, took, took/2
	}
	s.base = min(s.base, took)
	s.spread += ((took - s.smooth).Abs() - s.spread) / 4
	s.smooth += (took - s.smooth) / 4
}

func (s *sender) measure(now time.Duration, p packet, idle bool) {
	s.sample(max(now-p.at, time.Microsecond))
	waited := now-p.at > s.base+2*s.takes(int64(s.size))+queuedFor
	s.filled = s.filled || waited
	// Answers come in bursts, so a rate is taken over a round trip at least. A pause
	// for want of something to send spoils it, unless the medium was busy all the same.
	switch took := max(now-s.span.at, p.at-s.span.sentAt); {
	case s.span.at == 0 || idle && !waited:
		s.span.at, s.span.sentAt, s.span.bytes = now, p.at, p.bytes
	case p.bytes-s.span.bytes >= 5*int64(s.size) && took >= max(s.smooth, 30*time.Millisecond):
		// A quarter more than was seen, or a faster medium would never show.
		seen := (p.bytes - s.span.bytes) * int64(time.Second) / int64(took)
		if s.rate = (s.rate + seen*5/4) / 2; !s.filled {
			s.rate = 2 * seen
		}
		s.rate = max(min(s.rate, 2*seen), slowest)
		s.span.at, s.span.sentAt, s.span.bytes = now, p.at, p.bytes
	}
	if s.span.sent >= window {
		if 5*s.span.missed > 2*s.span.sent { // no radio is of use that loses so much: a queue overflows
			s.rate, s.filled = max(s.rate/2, slowest), true
		}
		s.span.sent, s.span.missed = 0, 0
	}
	// The packet has left a round trip ago, and those after it leave one by one.
	s.busy = now - s.base + s.takes(s.bytes-p.bytes)
}

// patience is how long the lane may bring nothing through before it is given up.
func (s *sender) patience() time.Duration {
	return max(4*time.Second, 10*s.smooth, 20*s.takes(int64(s.size)))
}

// drain takes all that has not arrived, for another way.
func (s *sender) drain(each func(seq uint16, data []byte)) {
	for _, g := range s.flying {
		if !g.arrived {
			each(s.first, g.data)
		}
		s.first++
	}
	for data := range slices.Chunk(s.unsent, s.size) {
		each(s.first, data)
		s.first++
	}
	s.flying, s.unsent, s.packets, s.probes = nil, nil, nil, 0
}
