package broadcast

import (
	"slices"
	"time"
)

const (
	maxWithheld = 32
	// withholdFor is how long the failure of a faster path causes an urgent message to be sent.
	// A later failure is left to reconciliation.
	withholdFor = 30 * time.Second
	// exposeFor is how long a faster path counts as failed after this radio has beaten it.
	exposeFor = time.Minute

	shortGrace = 400 * time.Millisecond
	longGrace  = 1500 * time.Millisecond
)

// A withheld is an urgent message that a packet radio did not send to its covered neighbours.
type withheld struct {
	key     Key
	covered []Name
	until   Time
}

// Cover says which neighbours on a packet radio are also reached by a faster way. No airtime
// is spent on them. One that is no longer covered is sent the urgent messages of the last moments.
func (e *Engine) Cover(now Time, covered func(Name) bool) {
	for _, n := range e.near.all {
		was := n.covered
		n.covered = now >= n.exposed && covered(n.name)
		if was && !n.covered { // that way may have lost its last bundles
			n.exposed = max(n.exposed, now+longGrace) // the grace may grow again
			e.active = now
			e.hasten(now)
		}
	}
	nobody := len(e.near.all) > 0 && len(e.near.names(uncovered)) == 0
	e.out.served(func(j *job) bool { return !j.requested && !(j.Confirm && e.hurries(j)) }, func(name Name) bool {
		n := e.near.get(name)
		return nobody || n != nil && n.covered
	})
	e.withheld = slices.DeleteFunc(e.withheld, func(w withheld) bool { return now >= w.until || e.release(now, w) })
}

// Withholds reports whether urgent messages depend on a faster path. Cover should then be called often.
func (e *Engine) Withholds() bool { return len(e.withheld) > 0 }

// CoverGrace is how late an answer on a faster path may be before that path counts as failed. It is
// short while an urgent message depends on the path and a needless frame costs little.
func (e *Engine) CoverGrace() time.Duration {
	if e.Withholds() && e.budget.cheap() {
		return shortGrace
	}
	return longGrace
}

func uncovered(n *neighbour) bool { return !n.covered }

// weighCover takes an item that is new here. An urgent message that came over this radio shows
// that the faster path from its sender has failed. Any other is kept in case one fails.
func (e *Engine) weighCover(now Time, it Item) {
	if !it.Confirm || it.Queue != Urgent || e.barred(it.Class) {
		return
	}
	if from := e.senderOf(it.Key); from != nil {
		if from.covered {
			from.covered, from.exposed = false, now+exposeFor
		}
		return
	}
	if covered := e.near.names(func(n *neighbour) bool { return n.covered }); len(covered) > 0 {
		e.withheld = append(e.withheld[max(0, len(e.withheld)+1-maxWithheld):], withheld{it.Key, covered, now + withholdFor})
	}
}

// release sends a message if one of its neighbours has lost its cover, and reports whether it is done with.
func (e *Engine) release(now Time, w withheld) bool {
	it, held := e.item(w.key)
	if !held {
		return true
	}
	targets := e.near.names(func(n *neighbour) bool { return !n.covered && slices.Contains(w.covered, n.name) })
	if len(targets) == 0 {
		return false
	}
	t := e.timing()
	j := &job{Item: it, targets: targets, since: now, due: now + e.within(t.window), copies: 2}
	if it.Own { // two authors may collide, but they repeat soon
		j.due = now + e.within(t.slot/4)
		j.overdue, j.copies = true, alertCopies
	}
	if queued := e.out.find(w.key); queued != nil {
		j.targets = append(j.targets, queued.targets...)
	}
	e.out.push(j)
	return true
}
