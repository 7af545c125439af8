package broadcast

import (
	"slices"
	"time"
)

// On an IP channel a frame costs 160 bytes and the radio's keying before it holds anything, and each
// node sends one in every interval for its digest. So what nobody is watching for rides on that frame:
// routine receipts, and the requests and repairs for receipts and positions. They are sent once, and
// again only on request.
//
// Nothing in a bundle says whether a receipt confirms an urgent message. So a receipt counts as routine
// only if the urgent messages at this node rule that out: see prompt.go.

// The longest waits for a frame, on a channel whose beacons are rarer.
const (
	// receiptRide is the usual time between two positions, whose frames take the receipts along.
	receiptRide = 30 * time.Second
	// repairRide applies to a request and again to its answer. Both together are shorter than the
	// time until the next position.
	repairRide = 8 * time.Second
	// comparisonDelay is how long a difference is left to the repairs that are under way.
	comparisonDelay = 3 * repairRide
)

// maxRiders is how many items may be requested together and still wait. More are worth a frame.
const maxRiders = 3

// rides reports whether items of a class can wait for a frame that is sent anyway.
func (c Class) rides() bool { return c == Live || c == Receipt }

// ride returns how long traffic waits for this node's next frame, given its limit.
func (e *Engine) ride(now Time, most time.Duration) time.Duration { return min(e.interval(now), most) }

// pushWait is how long the push of one of this node's items waits for a frame. A receipt rides only on the
// node that has made it: the waits would add up, and a bridge cannot tell whether it is urgent.
func (e *Engine) pushWait(now Time, it Item) time.Duration {
	mayBeUrgent := e.prompt(now, Receipt) || e.lateReceipt(now, it)
	if it.Reply && !mayBeUrgent {
		return e.ride(now, receiptRide)
	}
	return e.patience(now, it.Queue) / 4
}

// requestWait is how long a request for an item of a class waits for a frame.
func (e *Engine) requestWait(now Time, class Class) time.Duration {
	switch {
	case e.cfg.Packet != nil:
		return class.patience()
	case class == Live:
		return e.ride(now, repairRide)
	case e.asksPromptly(now, class):
		return 0
	}
	return class.patience()
}

// answerWait is how long the answer about so many items of a class waits for a frame. The neighbour
// has said in the frame with its question whether it may.
func (e *Engine) answerWait(now Time, n *neighbour, class Class, items int) time.Duration {
	if !n.patient || !class.rides() || items > maxRiders {
		return 0
	}
	return e.ride(now, repairRide)
}

// hurried reports whether an urgent item or its receipt is due, which riders would delay.
func (e *Engine) hurried(now Time) bool {
	return slices.ContainsFunc(e.out.jobs, func(j *job) bool { return j.due <= now && (j.Queue == Urgent || e.prompt(now, j.Queue)) })
}

// awaitsRepairs reports whether a difference to a neighbour may be due to a request or an answer that
// is waiting for its frame. A comparison would only find the same.
func (e *Engine) awaitsRepairs(now Time, n *neighbour, class Class) bool {
	fetching := (n.fetching|e.in.fetching())&(1<<class) != 0
	if e.cfg.Packet != nil || !class.rides() || !fetching || e.asksPromptly(now, class) {
		return false
	}
	if n.delayed[class] == 0 {
		n.delayed[class] = now
	}
	return now-n.delayed[class] < comparisonDelay
}

// nameRiders has the next frame name the positions, receipts, certificates and prekeys that were just
// pushed, unless a hearer does so first. Otherwise a lone hearer would need a comparison to find out
// that it has missed one.
func (e *Engine) nameRiders() {
	e.unnamed = slices.DeleteFunc(e.unnamed, func(key Key) bool {
		if e.out.find(key) != nil {
			return false
		}
		if it, held := e.item(key); held && e.meter.lossPercent() >= 1 {
			e.notices.add(notice{kind: kindHave, class: it.Class, key: key, left: 1, due: never})
		}
		return true
	})
}
