package broadcast

import (
	"slices"
	"time"
)

// A grade is the quality of one direction of a link on an IP channel. Grades are coarse, because
// each change is told to the neighbours and can change routes.
type grade uint8

const (
	good grade = iota
	fair
	poor
	bad
	unknown // the receiver does not say: it is of an earlier release, or on a packet radio

	gradeBits = 2 // on the wire, for good to bad
)

// gradeLimits are the delivery ratios, in per cent, between each grade and the next worse one. A
// link falls below the first and rises from the second, so that chance does not change its grade.
var gradeLimits = [bad]struct{ fall, rise int }{good: {60, 85}, fair: {30, 45}, poor: {10, 20}}

// unreachable is the cost between nodes that do not hear each other. It exceeds that of any two links.
const unreachable = 1000

// Where units meet, their new links begin as bad while their backlogs fill the channel. Copies beside
// those links would delay what is urgent. See neighbours.triesDirect.
const (
	loadedFrom    = 30              // per cent of load
	newContactFor = 2 * time.Minute // until the grades of a new neighbour are measured and told
)

// transmissions is about how often a frame must be sent until it arrives.
func (g grade) transmissions() int { return 1 << g }

const (
	// A delivery ratio averages the frames of ratioSpan, so that a burst of collisions during speech
	// does not change a grade, but no fewer and no more than these.
	ratioSpan      = 15 * time.Second
	minRatioFrames = 16
	maxRatioFrames = 128
	// startFrames is how many frames a neighbour may have sent unheard and still be taken for one
	// that has just started. As many frames are credited to it.
	startFrames = 4
	// provingFrames is how many samples a link needs to rise above poor. Two lucky frames of a bad link
	// would otherwise end the relaying beside it.
	provingFrames = 7
)

// A deliveryRatio measures how many of a neighbour's frames arrive, from the gaps in their
// sequence numbers. The zero value is a good link without samples.
type deliveryRatio struct {
	lost    int    // moving average, in parts of lossUnit
	samples int    // so far, up to maxRatioFrames
	seq     uint16 // of the newest frame
	grade   grade
}

// newDeliveryRatio begins with the first frame that is heard, after some that were missed. That
// frame is no sample, since the worst link delivers one too. So a neighbour that was there unheard
// is bad until further frames show otherwise.
func newDeliveryRatio(seq uint16, missed int) deliveryRatio {
	if missed < startFrames {
		return deliveryRatio{seq: seq, samples: startFrames}
	}
	return deliveryRatio{seq: seq, lost: lossUnit, samples: 1, grade: bad}
}

// received counts a frame, and those that did not arrive in the silence before it. One that was
// overtaken stays counted as lost.
func (d *deliveryRatio) received(seq uint16, silence time.Duration) {
	lost := int(int16(seq-d.seq)) - 1
	if lost < 0 {
		return
	}
	d.seq = seq
	spacing := max(silence/time.Duration(lost+1), ratioSpan/maxRatioFrames)
	frames := max(int(ratioSpan/spacing), minRatioFrames)
	for range min(lost, 4*frames) {
		d.sample(lossUnit, frames)
	}
	d.sample(0, frames)
	percent := 100 - d.lost*100/lossUnit
	for d.grade < bad && percent < gradeLimits[d.grade].fall {
		d.grade++
	}
	best := good
	if d.samples < provingFrames {
		best = poor
	}
	for d.grade > best && percent >= gradeLimits[d.grade-1].rise {
		d.grade--
	}
}

func (d *deliveryRatio) sample(lost, frames int) {
	d.samples = min(d.samples+1, maxRatioFrames)
	d.lost += (lost - d.lost) / min(d.samples, frames)
}

// gradeFrame counts a frame of a known neighbour. The others are told of
// a new grade with the next beacons, or at once if it is worse and speech may depend on it.
func (e *Engine) gradeFrame(now Time, n *neighbour, seq uint16) {
	before := n.delivery.grade
	n.delivery.received(seq, now-n.heard)
	switch {
	case n.delivery.grade == before || !e.near.hasDetour(n):
	case n.delivery.grade > before && len(e.talk.state) > 0:
		e.listNeighbours(now + e.within(2*e.Window()))
	default:
		e.listNeighbours(never)
	}
}

// doubtSilentLinks takes the grade good from neighbours that have fallen silent. A link that fades
// fast would otherwise keep it, because losses show only in a later frame. That frame restores the
// grade if none were lost.
func (e *Engine) doubtSilentLinks(now Time) {
	for _, n := range e.near.all {
		if n.delivery.grade != good || !n.silent(now) {
			continue
		}
		n.delivery.grade = fair
		if e.near.hasDetour(n) {
			e.listNeighbours(never)
		}
	}
}

// watchInterval is the shortest time between two beacons while a node watches its links.
const watchInterval = time.Second

// watchesLinks reports whether beacons keep their full share of the channel even while it is idle.
// Speech needs current grades and contacts from its first word on, and beacons are the only samples.
// On a channel with little room that is worth its airtime only once a link is weak.
func (e *Engine) watchesLinks() bool {
	if len(e.talk.state) == 0 {
		return false
	}
	roomy := e.roomy()
	return slices.ContainsFunc(e.near.all, func(n *neighbour) bool {
		weak := metric{self: e.cfg.Self, bothWays: true}.inbound(n) > 1
		return n.talks && (roomy || weak)
	})
}

// hasDetour reports whether another neighbour could relay between this node and n. Otherwise the
// grade of n can wait for the next periodic list.
func (t *neighbours) hasDetour(n *neighbour) bool {
	return slices.ContainsFunc(t.all, func(o *neighbour) bool { return o != n && o.reaches(n) })
}

// missedBefore estimates how many frames a new neighbour has sent unheard while this node ran.
func (e *Engine) missedBefore(now Time, seq uint16, interval time.Duration) int {
	return min(int(seq-1), int((now-e.started)/max(interval, time.Second)))
}

// gradeOf returns the grade that the neighbour states for the frames of a node.
func (n *neighbour) gradeOf(name Name) grade {
	l, listed := n.hears[name]
	switch {
	case listed:
		return l.grade
	case n.grades:
		return bad
	}
	return unknown
}

// A metric gives the costs of the links around this node, for one kind of traffic.
type metric struct {
	self Name
	// bothWays says that a link counts with its worse direction. Speech needs that:
	// a request and its repair must both cross the link within moments.
	bothWays bool
	// squared makes a fair link cost more than two good ones. It spends airtime to save repairs.
	squared bool
	// widest prefers the relay with more usable links among those of one cost. Every relay puts speech
	// on the air once more, so one that serves all must not share the work.
	widest bool
}

// cost is that of a link with a grade in each direction. An unknown direction is taken to be like
// the other, and good if both are unknown.
func (m metric) cost(forward, reverse grade) int {
	switch {
	case forward == unknown && reverse == unknown:
		forward, reverse = good, good
	case forward == unknown:
		forward = reverse
	case reverse == unknown:
		reverse = forward
	}
	if m.bothWays {
		forward = max(forward, reverse)
	}
	if m.squared {
		return forward.transmissions() * forward.transmissions()
	}
	return forward.transmissions()
}

// between is the cost from one neighbour to another.
func (m metric) between(from, to *neighbour) int {
	switch {
	case from == to:
		return 0
	case !from.reaches(to):
		return unreachable
	}
	return m.cost(to.gradeOf(from.name), from.gradeOf(to.name))
}

// inbound is the cost from a neighbour to this node.
func (m metric) inbound(n *neighbour) int { return m.cost(n.delivery.grade, n.gradeOf(m.self)) }

// outbound is the cost from this node to a neighbour.
func (m metric) outbound(n *neighbour) int { return m.cost(n.gradeOf(m.self), n.delivery.grade) }

// through is the cost from one neighbour to another through this node.
func (m metric) through(from, to *neighbour) int { return m.inbound(from) + m.outbound(to) }

// gradesRecord returns the grades of the neighbours in a list, and false if all are good.
func (t *neighbours) gradesRecord(names []uint32) (r record, needed bool) {
	r = record{kind: kindGrades, data: make([]byte, gradesSize(len(names)))}
	for i, name := range names {
		r.data[i*gradeBits/8] |= byte(t.get(Name(name)).delivery.grade) << (i * gradeBits % 8)
	}
	return r, slices.ContainsFunc(r.data, func(b byte) bool { return b != 0 })
}

func gradesSize(names int) int { return (names*gradeBits + 7) / 8 }

// gradeAt returns the grade of the name at an index of a list. Those beyond the end are good.
func gradeAt(grades []byte, i int) grade {
	if i*gradeBits/8 >= len(grades) {
		return good
	}
	return grade(grades[i*gradeBits/8]>>(i*gradeBits%8)) & bad
}
