package radio

import (
	"math/rand/v2"
	"net/netip"
	"time"
)

// When the rate of a fast interface falls, its links time out. The dials that follow would
// fill the channel so that no train gets through, and the kernels would go on repeating
// their answers and ARP requests for a minute. The response has two steps.
//
// Unanswered requests may also mean that the neighbours have left. So at first a node only
// pings them in place of dialling, and says by broadcast that it gets no answers. Whoever
// hears that and gets none either knows that the channel is congested, and stops all unicast.

const (
	longQueue   = 1500 * time.Millisecond // an answer that takes longer is late
	shortQueue  = 250 * time.Millisecond  // one that takes less is prompt
	promptFor   = 15 * time.Second        // for so long a prompt answer shows that the queues are short
	confirmTime = 2 * longQueue           // in which a LAN confirms a doubted verdict
	drainSlot   = 3 * time.Second         // between the pings of all nodes on a congested channel
	maxDoubt    = 5 * time.Minute         // the longest that one measurement holds unicast back
	otherPings  = 3                       // further neighbours that are pinged when a fast verdict is first doubted
)

// A suspicion is what the measurement in progress has found against a fast verdict.
type suspicion struct {
	quietSince time.Time // requests have gone unanswered since; else zero
	doubted    time.Time // when unicast was stopped; else zero
	late       bool      // the last answer
	warned     time.Time // the neighbours
	prompt     time.Time // the last answer, if it waited in no queue
}

// noteAnswer takes the time that an answer took.
func (s *suspicion) noteAnswer(waited time.Duration, now time.Time) {
	s.late = waited > longQueue
	s.prompt = time.Time{}
	if waited < shortQueue {
		s.prompt = now
	}
}

// holdsUnicast reports whether unicast has to stop for the measurement. After confirmTime it need not
// while answers are prompt: the missing ones are then lost, as at the edge of range, and wait in no queue.
func (s *suspicion) holdsUnicast(now time.Time) bool {
	if s.doubted.IsZero() {
		return false
	}
	return now.Sub(s.doubted) < confirmTime || now.Sub(s.prompt) >= promptFor
}

// unanswered reports whether answers on a fast interface are late or missing.
func (v *survey) unanswered() bool { return v.verdict == fast && (v.silent >= 2 || v.late) }

// warns reports whether a neighbour last said that the interface is not fast.
func (p *peer) warns() bool { return p.current && (p.Verdict == thin || p.Flags&flagUnanswered != 0) }

// queueTime is how long a warning may take when the queues of all radios are full.
func (s *station) queueTime() time.Duration {
	return drainSlot * time.Duration(min(max(len(s.peers), 10), 30))
}

// watchCongestion takes the two steps, and takes them back.
func (s *station) watchCongestion(now time.Time) {
	v := &s.survey
	if !v.unanswered() {
		v.quietSince = time.Time{}
	} else if v.quietSince.IsZero() {
		v.quietSince = now
	}
	if pinging := v.unanswered() && now.Sub(v.quietSince) < s.queueTime(); pinging != s.pinging {
		s.pinging = pinging
		signal(s.shared.changed)
	}
	if v.verdict != fast {
		return
	}
	warned := s.peers.count(func(p *peer) bool { return s.remote(p) && p.warns() && now.Sub(p.heard) < s.queueTime() }) > 0
	signs := len(v.streak) + min(v.silent/2, 1)
	switch {
	case v.doubted.IsZero() && (v.late || signs >= 2 || signs == 1 && warned):
		v.doubted, s.hold = now, now.Add(s.queueTime())
		if v.unanswered() {
			s.pingOthers(now)
		}
	case !v.doubted.IsZero() && warned && now.Sub(v.doubted) < maxDoubt:
		s.hold = later(s.hold, now.Add(measureHold/3))
	}
}

// pingOthers pings the next neighbours at once. After a move, a mesh radio's route to one neighbour
// may be stale while the channel is free.
func (s *station) pingOthers(now time.Time) {
	for range otherPings {
		p := s.peers.ask(now, func(p *peer) bool { return s.remote(p) && p.misses < maxMisses && now.Sub(p.asked) > longQueue })
		if p == nil {
			return
		}
		s.request(p.addr, p.key, now)
	}
}

// congested reports whether the fast verdict has been in doubt for longer than a LAN takes to confirm it.
func (s *station) congested(now time.Time) bool {
	return s.mode == Measuring && s.survey.holdsUnicast(now) && now.Sub(s.survey.doubted) >= confirmTime
}

// pings reports whether pings replace dials to a host. Earlier releases would not answer them.
func (s *station) pings(ip netip.Addr) bool {
	return s.pinging && s.peers.count(func(p *peer) bool { return p.addr == ip }) > 0
}

// hearNeighbour takes any packet of a neighbour on a fast interface.
func (s *station) hearNeighbour(p *peer, now time.Time) {
	v, warning := &s.survey, p.Flags&flagUnanswered != 0
	switch {
	case v.verdict != fast || !p.current || p.Kind != kindBeacon:
	case warning && v.requests == 0:
		advance(&v.next, later(now, v.ended.Add(checkPause/2)))
	case v.unanswered() && now.Sub(p.asked) >= longQueue && (v.doubted.IsZero() || !p.warns()):
		p.asked = now // a partition may have ended, or the neighbour has restarted
		s.request(p.addr, p.key, now)
	}
}

// warn tells the neighbours that requests go unanswered. A broadcast needs no ARP.
func (s *station) warn(now time.Time) {
	if v := &s.survey; v.unanswered() && now.Sub(v.warned) >= drainSlot {
		v.warned = now
		s.publish(now, 0)
	}
}

// draining reports whether to ask for one datagram only. A train through full queues would
// give too low a rate, and the broadcast link would start on a full channel. In the end,
// late answers count as the medium's latency.
func (s *station) draining(now time.Time) bool {
	v := &s.survey
	return v.unanswered() && (v.doubted.IsZero() || now.Sub(v.doubted) < 2*s.queueTime())
}

// requestPause is how long a request waits for its answer.
func (s *station) requestPause(now time.Time) time.Duration {
	v := &s.survey
	pause := time.Second + time.Duration(min(len(s.peers), 30))*50*time.Millisecond
	switch {
	case s.congested(now) && v.unanswered():
		crowd := s.peers.count(func(p *peer) bool { return p.current && now.Sub(p.heard) < maxDoubt })
		return drainSlot + rand.N(2*drainSlot*time.Duration(1+crowd))
	case s.pinging:
		return jitter(pause)
	}
	return jitter(max(pause, s.trainTime()) << min(v.requests/4+v.silent/2, 4))
}
