package radio

import (
	"cmp"
	"time"
)

// A slow radio takes minutes from the first probe to the first contact. Features that pace themselves
// by the path to their readers must not take that time for the absence of a radio.

// joiningFor is how long after its last probe a node is expected to come into contact. At 2.4 kb/s and
// 30 % loss, over three minutes can pass between two answers, and ten until the first contact.
const joiningFor = 10 * time.Minute

// JoiningRate returns the rate in bit/s of the slowest thin subnet or routed path on which other nodes are
// heard, but none is a neighbour yet. It is 0 if there is none.
func (r *Radios) JoiningRate() (slowest uint64) {
	now := time.Now()
	r.each(func(s *station) {
		if rate := s.joiningRate(now); rate > 0 {
			slowest = min(cmp.Or(slowest, rate), rate)
		}
	})
	return slowest
}

func (s *station) joiningRate(now time.Time) uint64 {
	heard := func(p *peer) bool { return s.remote(p) && p.current && now.Sub(p.heard) < joiningFor }
	switch {
	case len(s.neighbours) > 0:
	case s.routed():
		if len(s.paths.list(func(h *farHost) bool { return h.joining(now) })) > 0 {
			return max(s.paths.rate, slowestRate)
		}
	case s.survey.verdict != fast && s.peers.count(heard) > 0:
		return s.presumedRate()
	}
	return 0
}

// joining reports whether the host answers over a path that seems thin, and may become a member.
func (h *farHost) joining(now time.Time) bool {
	seemsThin := h.verdict == thin || h.tendency() == unmeasured && h.late > 0
	mayJoin := func(o offer) bool { return o == undecided || o == offerMember }
	return seemsThin && h.current() && now.Sub(h.answered) < joiningFor && mayJoin(h.ours) && mayJoin(h.theirs.Offer)
}
