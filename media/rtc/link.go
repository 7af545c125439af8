package rtc

import "time"

// Rates are in bit/s.
const (
	overhead    = 56 // bytes of RTP, SRTP, UDP and IP on each packet
	firstBudget = 800_000
	leastBudget = 50_000
	mostBudget  = 50_000_000

	queueTime  = 250 * time.Millisecond // a round trip longer by this than the shortest means a full link
	settleTime = 2500 * time.Millisecond
	firstHold  = 4 * time.Second // until more is tried after a link was full
	mostHold   = time.Minute
)

// A link is the node's estimate of what the way to one receiver carries. It
// tries more until packets are lost beyond what a radio loses, or queue up, and
// then sends less than arrived.
type link struct {
	budget int

	// In this second:
	bytes, packets int // sent; the packets of video only
	lost           int // of those, asked for again
	overflow       bool
	repairs        int // bytes that may still be sent again

	trip, shortest time.Duration // there and back; trip is zero unless measured in this second
	full           time.Time     // when it last was
	hold           time.Duration
}

// leastRepairs lets a key frame be mended before any rate is known.
const leastRepairs = 16 << 10

// newLink begins with a modest rate, or boldly for who came to see one thing.
func newLink(bold bool) link {
	if bold {
		return link{budget: mostBudget, repairs: leastRepairs}
	}
	return link{budget: firstBudget, repairs: leastRepairs}
}

func (l *link) sent(payload int, video bool) {
	l.bytes += payload + overhead
	l.packets += boolInt(video)
}

// mayRepeat keeps repairs from filling a link that loses because it is full.
func (l *link) mayRepeat(payload int) bool {
	l.repairs -= payload + overhead
	return l.repairs >= 0
}

func (l *link) measured(trip time.Duration) {
	if l.trip == 0 || trip < l.trip { // a queue delays every packet; a busy client only some
		l.trip = trip
	}
	if l.shortest == 0 || trip < l.shortest {
		l.shortest = trip
	}
}

// judge ends a second.
func (l *link) judge(now time.Time) {
	full := l.packets > 0 && (l.lost > l.packets/10+3 || l.trip > l.shortest+queueTime) || l.overflow
	switch since := now.Sub(l.full); {
	case full && since > settleTime:
		arrived := 8 * l.bytes
		if l.packets > 0 {
			arrived -= int(int64(arrived) * int64(min(l.lost, l.packets)) / int64(l.packets))
		}
		l.budget = max(min(arrived, l.budget)/10*7, leastBudget)
		if since > 2*mostHold {
			l.hold = 0
		}
		l.full, l.hold = now, min(max(2*l.hold, firstHold), mostHold)
	case full:
	case l.full.IsZero():
		l.budget = min(2*l.budget, mostBudget)
	case since > l.hold:
		l.budget = min(l.budget+l.budget/6, mostBudget)
	}
	if l.packets == 0 && l.trip > l.shortest {
		l.shortest += (l.trip - l.shortest) / 8 // without video there is no queue of ours: the way is longer now
	}
	l.repairs = max(l.bytes/3, leastRepairs)
	l.bytes, l.packets, l.lost, l.overflow, l.trip = 0, 0, 0, false, 0
}
