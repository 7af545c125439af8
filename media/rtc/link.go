package rtc

import "time"

// Rates are in bit/s.
const (
	overhead    = 56 // bytes of RTP, SRTP, UDP and IP on each packet
	firstBudget = 800_000
	minBudget   = 50_000
	maxBudget   = 50_000_000

	queueTime  = 250 * time.Millisecond  // round-trip time above the minimum that signals congestion
	settleTime = 2500 * time.Millisecond // minimum interval between two reductions of the budget
	firstHold  = 4 * time.Second         // wait after congestion before the budget grows again; it doubles
	maxHold    = time.Minute
)

// A link estimates the bandwidth to one receiver; the estimate is called the budget. The budget
// rises until packets queue up, or more are lost than is normal for a radio. It is then lowered
// to below the rate that arrived.
type link struct {
	budget int // bit/s

	// Counters for the current second.
	bytes, packets int  // bytes of all media sent; packets of video sent
	lost           int  // video packets that the receiver requested again
	overflow       bool // a video packet was dropped before it was sent
	repairs        int  // bytes that may still be retransmitted

	trip, shortest time.Duration // round-trip times: this second's (zero if not measured) and the minimum
	congestedAt    time.Time     // when the budget was last reduced
	hold           time.Duration // current wait after congestedAt
}

// minRepairBytes is the smallest retransmission allowance. It lets a key frame be repaired before
// any rate is known.
const minRepairBytes = 16 << 10

// newLink returns an estimate with a modest budget, or the maximum if optimistic is set, as for the
// viewer of a single feed.
func newLink(optimistic bool) link {
	if optimistic {
		return link{budget: maxBudget, repairs: minRepairBytes}
	}
	return link{budget: firstBudget, repairs: minRepairBytes}
}

func (l *link) sent(payload int, video bool) {
	l.bytes += payload + overhead
	l.packets += boolInt(video)
}

// mayRepeat charges a retransmission to the allowance, and reports whether it fits. This keeps
// retransmissions from worsening congestion.
func (l *link) mayRepeat(payload int) bool {
	l.repairs -= payload + overhead
	return l.repairs >= 0
}

// measured records a round-trip time.
func (l *link) measured(trip time.Duration) {
	if l.trip == 0 || trip < l.trip { // a queue delays every packet; a busy client only some
		l.trip = trip
	}
	if l.shortest == 0 || trip < l.shortest {
		l.shortest = trip
	}
}

// judge updates the budget from the last second's counters, and resets them.
func (l *link) judge(now time.Time) {
	congested := l.packets > 0 && (l.lost > l.packets/10+3 || l.trip > l.shortest+queueTime) || l.overflow
	switch since := now.Sub(l.congestedAt); {
	case congested && since > settleTime:
		arrived := 8 * l.bytes
		if l.packets > 0 {
			arrived -= int(int64(arrived) * int64(min(l.lost, l.packets)) / int64(l.packets))
		}
		l.budget = max(min(arrived, l.budget)/10*7, minBudget)
		if since > 2*maxHold {
			l.hold = 0
		}
		l.congestedAt, l.hold = now, min(max(2*l.hold, firstHold), maxHold)
	case congested:
	case l.congestedAt.IsZero():
		l.budget = min(2*l.budget, maxBudget)
	case since > l.hold:
		l.budget = min(l.budget+l.budget/6, maxBudget)
	}
	if l.packets == 0 && l.trip > l.shortest {
		l.shortest += (l.trip - l.shortest) / 8 // without video this node causes no queue, so the path itself is longer
	}
	l.repairs = max(l.bytes/3, minRepairBytes)
	l.bytes = 0
	l.packets = 0
	l.lost = 0
	l.overflow = false
	l.trip = 0
}
