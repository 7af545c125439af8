package radio

import (
	"cmp"
	"net/netip"
	"time"
)

const (
	// maxSpacing bounds the delay that the spacing of frames adds, unless one turn of all members takes longer.
	maxSpacing = 4 * time.Second
	// slowFrame is the largest frame that the broadcast link sends on a slow channel, in bytes.
	slowFrame = 725
	// A gap shows the rate only before a frame of provingFrame bytes, and counts for proofLife.
	provingFrame = 256
	proofLife    = 10 * time.Minute
)

// A spacer makes copies arrive as frames on one shared channel would. The broadcast link takes
// the gap before a frame for its airtime, and that has to be the airtime of all its copies. But a
// node hears only its own copy, and those of different senders interleave.
type spacer struct {
	from       netip.Addr
	ended, due time.Time // of the last frame: when its last copy was sent, and when it was delivered

	proven   uint64 // the highest rate in bit/s that the gap between two frames of one sender has shown
	provenAt time.Time
}

// A routedEstimate is what a station knows of its routed channel.
type routedEstimate struct {
	members  int
	pathRate uint64 // from probes, in bit/s
	observed uint64 // the broadcast link's estimate for the channel
}

// airtime is the time for all copies of a frame. The broadcast link measures the gaps that the
// spacer makes, so its estimate counts only as far as probes or real gaps confirm it.
func (s *spacer) airtime(size int, e routedEstimate) time.Duration {
	members := uint64(max(e.members, 1))
	confirmed := max(e.pathRate, s.proven*members)
	rate := min(cmp.Or(e.observed*members, confirmed), confirmed)
	return time.Duration(members) * max(airtime(size, rate), airtime(min(size, smallProbe), e.pathRate))
}

// limit is the longest delay. It allows for one frame of each member, since their copies interleave.
func (s *spacer) limit(e routedEstimate) time.Duration {
	return max(maxSpacing, time.Duration(e.members)*s.airtime(slowFrame, e))
}

// next returns when to deliver a frame. The gap between two frames of one sender is real, and so
// can correct the estimate.
func (s *spacer) next(d datagram, e routedEstimate) time.Time {
	air := s.airtime(len(d.data), e)
	ended := d.at.Add(air * time.Duration(d.following) / 256)
	gap := air * 7 / 8
	if d.from.Addr() == s.from {
		gap = min(max(ended.Sub(s.ended), 0), air)
		s.prove(len(d.data), ended.Sub(s.ended), d.at)
	}
	due := later(ended, s.due.Add(gap))
	if latest := d.at.Add(s.limit(e)); due.After(latest) {
		due = latest
	}
	s.from, s.ended, s.due = d.from.Addr(), ended, due
	return due
}

func (s *spacer) prove(size int, gap time.Duration, now time.Time) {
	if size < provingFrame || gap <= 0 {
		return
	}
	rate := uint64(size+Overhead) * 8 * uint64(time.Second) / uint64(gap)
	if rate > s.proven || now.Sub(s.provenAt) > proofLife {
		s.proven, s.provenAt = rate, now
	}
}
