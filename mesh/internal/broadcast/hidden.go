package broadcast

import (
	"slices"
	"time"
)

// A radio that listens before it talks does not hear a node two hops away. The frames of the two
// collide at the nodes between them, and no queue shows that. A backlog at the full share would
// silence the far side until it ends, and repairs would cause more losses than they mend. So a node
// with such a hidden node leaves random gaps between its frames, which grow with the load.

const (
	// A gap is at most one full frame for each loadPerGapFrame points of load above gapsFromLoad. Some
	// radios have no collisions, so it is wide only once a node in between loses many frames.
	gapsFromLoad        = 10
	loadPerGapFrame     = 16
	loadPerWideGapFrame = 7
	// longestDeferral, in full frames, keeps routine traffic moving on a channel that is never silent.
	longestDeferral = 16
	// collisionLoad is the load from which most frames of two hidden nodes may collide.
	collisionLoad = 40
	// hiddenCheckEvery limits a search whose cost grows with the square of the neighbours.
	hiddenCheckEvery = time.Second
)

// A spacer has the earliest times of the next frame, which are 0 while no gaps are needed. Talk,
// beacons and the first frame of a pushed message wait for neither.
type spacer struct {
	// afterOwn is a gap after this node's last frame. The other frames of messages wait for it, and so do
	// their requests, echoes and lists.
	afterOwn Time
	// afterSilence is also a gap after the last frame that was heard, and after the repair of urgent
	// items. Routine traffic waits for it.
	afterSilence Time

	loadPerGap  int  // see neighbours.loadPerGap
	between     bool // see neighbours.anyApart
	checked     Time // when both were determined
	ownEnded    Time // when this node's last frame without talk has left the radio
	routineTurn Time // when a frame was last open to routine traffic
}

// planGaps updates the spacer. Radios with time slots have no collisions, and need no gaps.
func (e *Engine) planGaps(now Time) {
	s := &e.spacer
	s.clear()
	excess := e.meter.loadPercent(now) - gapsFromLoad
	if excess <= 0 || e.meter.slots.seen(now) {
		return
	}
	if now >= s.checked+hiddenCheckEvery {
		s.loadPerGap = e.near.loadPerGap()
		s.between = e.near.anyApart()
		s.checked = now
	}
	if s.loadPerGap == 0 {
		return
	}
	frame := e.timing().frame
	longest := frame * time.Duration(excess) / time.Duration(s.loadPerGap)
	gap := longest / 1024 * time.Duration(e.in.jitter)
	s.afterOwn = s.ownEnded + gap
	silent := max(e.silentSince()+gap, e.urgentRepair())
	s.afterSilence = max(s.afterOwn, min(silent, s.routineTurn+longestDeferral*frame))
}

// collisionsLikely reports whether this node is on a busy channel, and is hidden from a node or between two such.
func (e *Engine) collisionsLikely(now Time) bool {
	hidden := e.spacer.loadPerGap > 0 || e.spacer.between
	return hidden && e.meter.loadPercent(now) >= collisionLoad && !e.meter.slots.seen(now)
}

// anyApart reports whether two confirmed neighbours do not hear each other, so that their frames collide here.
func (t *neighbours) anyApart() bool {
	for i, a := range t.all {
		apart := func(b *neighbour) bool { return b.confirmed && !a.reaches(b) }
		if a.confirmed && slices.ContainsFunc(t.all[:i], apart) {
			return true
		}
	}
	return false
}

// clear lets the next frame go without a gap.
func (s *spacer) clear() { s.afterOwn, s.afterSilence = 0, 0 }

// loadPerGap returns the points of load for each full frame of a gap, or 0 if no node is hidden.
func (t *neighbours) loadPerGap() (points int) {
	for _, n := range t.all {
		if !n.confirmed || !t.leadsFurther(n) {
			continue
		}
		for _, l := range n.hears {
			if l.grade != good && l.grade != unknown {
				return loadPerWideGapFrame
			}
		}
		points = loadPerGapFrame
	}
	return points
}

// ready returns the earliest time for the next frame of a job.
func (s *spacer) ready(j *job) Time {
	switch {
	case j.Queue > Urgent && !j.express():
		return s.afterSilence
	case j.requested || j.begun || j.sent > 0:
		return s.afterOwn
	}
	return 0
}

// urgentIsNext reports whether an urgent item is due, and waits for no gap.
func (e *Engine) urgentIsNext(now Time) bool {
	return slices.ContainsFunc(e.out.jobs, func(j *job) bool { return j.Queue == Urgent && max(j.due, e.spacer.ready(j)) <= now })
}

// silentSince is when the last frame that this node has sent or heard ends.
func (e *Engine) silentSince() Time { return max(e.pacer.leaves+e.pacer.rest, e.meter.arrived) }
