package broadcast

import (
	"slices"

	"outrider/mesh/reconcile"
)

const (
	maxSteps    = 16 // of one class that wait to be sent
	fewSums     = 6  // for a neighbour that has missed a frame or two
	compareHead = 12 // most bytes of a comparison besides its keys
)

// A step is one message of a set reconciliation. Neither side keeps a session: each
// message is answered by the difference, by more sums, or by smaller spans, and after a
// loss the digests start it again.
type step struct {
	to         Name
	span       span
	sums       int
	ready, due Time
	opening    bool // caused by a digest, and dropped when that is explained
	firm       bool // not left to another node
	repeats    int
}

// A standing is a difference of digests that was compared. It stays the same while both
// sides add the same items, so what cannot be made equal is compared ever more rarely.
type standing struct {
	diff  uint32
	tries int
	next  Time
}

// A comparer schedules the reconciliation of one set.
type comparer struct {
	steps     []step
	standings []*standing
	quiet     Time // until when a comparison is under way, ours or an overheard one
	opened    Time // by this node
	last      Time // by any
}

func (c *comparer) standing(diff uint32, flux basis) *standing {
	for _, s := range c.standings {
		if flux.reduce(s.diff^diff) == 0 {
			return s
		}
	}
	return nil
}

// worthwhile reports whether a difference should be compared now.
func (c *comparer) worthwhile(now Time, diff uint32, flux basis) bool {
	s := c.standing(diff, flux)
	return len(c.steps) == 0 && flux.reduce(diff) != 0 && (s == nil || now >= s.next)
}

// open notes that a difference is being compared, and reports whether it is a new one.
func (c *comparer) open(now Time, diff uint32, flux basis, t timing) bool {
	s := c.standing(diff, flux)
	if s == nil {
		s = &standing{diff: diff}
		c.standings = append(c.standings[max(0, len(c.standings)-31):], s)
	}
	s.next, s.tries = now+min(t.rtt<<s.tries, t.rarely), min(s.tries+1, 14)
	c.opened = now
	c.last = now
	c.quiet = now + t.rtt
	return s.tries <= 3
}

// overheard lets another node's comparison go first: its result is likely ours too.
func (c *comparer) overheard(now Time, t timing) {
	until := now + 2*t.rtt
	for i := range c.steps {
		if s := &c.steps[i]; s.opening && s.ready < until && s.repeats > 0 {
			s.due = until + s.due - s.ready
			s.ready = until
			s.repeats--
		}
	}
	c.last, c.quiet = now, max(c.quiet, until)
}

// refine answers sums that did not suffice. The quarters begin at a random one, so that a
// full queue does not always drop the same.
func (c *comparer) refine(now Time, from Name, r *record, count, most, first int) {
	c.steps = slices.DeleteFunc(c.steps, func(s step) bool { return s.opening })
	add := func(in span) {
		if !slices.ContainsFunc(c.steps, func(s step) bool { return s.to == from && s.span == in }) {
			c.steps = slices.Insert(c.steps[:min(len(c.steps), maxSteps-1)], 0, step{to: from, span: in, sums: reconcile.MaxSums, ready: now, due: now})
		}
	}
	if len(r.keys) <= fewSums && len(r.keys) < most || count <= min(reconcile.MaxSums*3/2, most) {
		add(r.span)
		return
	}
	for i := 0; i < 4 && r.span<<2 <= maxSpan; i++ {
		add(r.span<<2 | span(first+i)&3)
	}
}

func (c *comparer) due() Time {
	at := never
	for _, s := range c.steps {
		at = min(at, s.due)
	}
	return at
}
