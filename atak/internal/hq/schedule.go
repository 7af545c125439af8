package hq

import (
	"slices"
	"time"
)

const (
	stepPause    = time.Second // the least time between two steps
	offlinePause = time.Minute // the most, while no beacon is due
)

// nextStep returns when a step is due if no event comes. Work that may be some seconds late, such
// as repeating a member's announcement, has no deadline of its own and is done with the next beacon.
func (l *loop) nextStep() time.Time {
	now := time.Now()
	if l.members.sent || len(l.catchUp.missed) > 0 || len(l.objects.waiting) > 0 { // more may wait behind a burst
		return now
	}
	if l.current == nil {
		return now.Add(offlinePause)
	}
	deadlines := l.election.deadlines()
	for _, m := range l.members.byUID {
		if m.link == nil && l.election.holds(m.subject()) {
			deadlines = append(deadlines, m.dialed.Add(redialTime))
		}
	}
	return slices.MinFunc(deadlines, time.Time.Compare)
}

// deadlines returns when the next beacon is due, new claims are settled, and silent peers time out.
func (el *election) deadlines() []time.Time {
	all := []time.Time{el.next}
	if len(el.news) > 0 {
		all = append(all, time.Now())
	}
	for _, since := range el.claimed {
		if settled := since.Add(settleTime); settled.After(el.decided) {
			all = append(all, settled)
		}
	}
	for _, p := range el.peers {
		all = append(all, p.heard.Add(peerTimeout))
	}
	return all
}

// wake asks the loop for a step. It does not block.
func (p *ports) wake() {
	select {
	case p.woken <- struct{}{}:
	default:
	}
}
