package radio

import (
	"cmp"
	"time"
)

// A slow radio takes minutes from the first probe to the first contact. Features that pace themselves
// by the path to their readers must not take that time for the absence of a radio.

// joiningFor is how long after its last probe a node is expected to come into contact.
const joiningFor = 3 * time.Minute

// JoiningRate returns the rate in bit/s of the slowest thin channel on which other nodes are heard, but
// none is a neighbour yet. It is 0 if there is none.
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
	case len(s.neighbours) > 0 || s.peers.count(heard) == 0:
		return 0
	case !s.routed() && s.survey.verdict == fast:
		return 0
	case !s.routed():
		return s.presumedRate()
	case s.paths.thin > 0:
		return s.survey.rate
	case len(s.paths.list(func(h *farHost) bool { return h.tendency() == unmeasured && h.late > 0 })) > 0:
		return slowestRate
	}
	return 0
}
