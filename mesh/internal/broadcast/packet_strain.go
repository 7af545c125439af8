package broadcast

import "time"

// A node whose duty cycle has room spends airtime to save time: it relays at once, and repeats a
// message as soon as an answer is missing. As the room shrinks it spends time to save airtime: it
// waits longer for others, and lets its feedback ride on frames that it sends anyway. Urgent
// messages are exempt.

// A strain is how far a node has gone from the first behaviour to the second, in per cent.
type strain int

const (
	fullStrain strain = 100
	// From highStrain a node tells its neighbours, and sends reminders in place of repetitions.
	highStrain strain = 50

	// strainedFlag is the bit of a header's fetching that states a high strain. Positions are never
	// fetched, so their bit is free, and earlier releases neither set nor read it.
	strainedFlag uint8 = 1 << Live
)

// A ramp is the percentages of use at which a strain begins, and at which it is full.
type ramp struct{ from, to int }

var (
	// demandRamp is for the share of the duty cycle that messages have needed over demandSpan.
	// Repetitions do not count, since the strain itself ends them. With the repairs and beacons
	// that they cause, messages at its upper end take all that the gate allows.
	demandRamp = ramp{50, 60}
	// spentRamp is for all frames of the last hour. It lies above what background traffic can
	// reach, and below the reserve for urgent frames.
	spentRamp = ramp{76, 84}
	// loadRamp is for the load of the channel, which is the limit where there is no duty cycle.
	loadRamp = ramp{40, 60}
)

const demandSpan = 30 * time.Minute

func (r ramp) at(percent int) strain {
	return min(max(fullStrain*strain(percent-r.from)/strain(r.to-r.from), 0), fullStrain)
}

// of returns the part of a delay that applies at this strain.
func (s strain) of(d time.Duration) time.Duration {
	return d * time.Duration(s) / time.Duration(fullStrain)
}

// An airLog is a node's airtime in each minute of the last hour.
type airLog struct {
	minutes [60]time.Duration // a ring
	latest  int               // the minute of the newest entry
}

func (l *airLog) add(now Time, air time.Duration) {
	minute := int(now / time.Minute)
	for m := max(l.latest+1, minute+1-len(l.minutes)); m <= minute; m++ {
		l.minutes[m%len(l.minutes)] = 0
	}
	l.latest = max(l.latest, minute)
	l.minutes[l.latest%len(l.minutes)] += air
}

// within returns the airtime of the last span, which is at most an hour.
func (l *airLog) within(now Time, span time.Duration) (sum time.Duration) {
	first := int(now/time.Minute) + 1 - int(span/time.Minute)
	for m := max(first, 0); m <= l.latest; m++ {
		sum += l.minutes[m%len(l.minutes)]
	}
	return sum
}

// dutyUsed is the percentage of the duty cycle that the frames of a log have taken over a span.
func (b *budget) dutyUsed(now Time, l *airLog, span time.Duration) int {
	return int(100 * b.paced(l.within(now, span)) / span)
}

// dutySpent reports whether a packet radio has used about all that the gate gives to ordinary frames.
func (b *budget) dutySpent(now Time) bool {
	return b.duty > 0 && b.dutyUsed(now, &b.spent, time.Hour) >= spentRamp.to
}

// measureStrain brings both strains of the budget up to date. A strained relay strains its
// neighbours too: their frames collide at it with those of nodes that they cannot hear, and the
// repairs come out of the relays' duty cycle.
func (e *Engine) measureStrain(now Time) {
	b := &e.budget
	b.ownStrain = max(
		demandRamp.at(b.dutyUsed(now, &b.demand, demandSpan)),
		spentRamp.at(b.dutyUsed(now, &b.spent, time.Hour)),
		loadRamp.at(e.meter.loadPercent(now)),
	)
	b.strain = b.ownStrain
	for _, n := range e.near.all {
		if n.strained(now) && e.near.leadsFurther(n) {
			b.strain = fullStrain
		}
	}
	if b.strain == 0 {
		b.relaxed = now
	}
}

// strained reports whether a neighbour's last frame has stated a high strain, and its duty cycle
// has not been renewed since.
func (n *neighbour) strained(now Time) bool {
	return n.fetching&strainedFlag != 0 && now-n.heard < time.Hour
}

// leadsFurther reports whether a neighbour hears a node that this one does not.
func (t *neighbours) leadsFurther(n *neighbour) bool {
	for name := range n.hears {
		if name != t.self && t.get(name) == nil {
			return true
		}
	}
	return false
}
