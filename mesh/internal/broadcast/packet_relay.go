package broadcast

import (
	"slices"
	"time"
)

// A wait is a number of slots, and how many more a full strain adds.
type wait struct{ prompt, strained time.Duration }

// The waits after a short message. An answer and a stand-in wait until the relay could be heard,
// and a repetition until those could.
var (
	relayWait   = wait{0, 2}  // under strain its reader goes first, who may purge it
	ackWait     = wait{2, 16} // under strain one answer covers several messages
	standbyWait = wait{2, 24}
	repeatWait  = wait{5, 24}
)

// waitFor returns a wait for an item of a class. No strain delays an urgent one.
func (e *Engine) waitFor(w wait, class Class) time.Duration {
	slot := e.timing().slot
	if class == Urgent {
		return w.prompt * slot
	}
	return w.prompt*slot + e.budget.strain.of(w.strained*slot)
}

// catchingUp is the number of missing messages from which a node has probably been away. Its
// neighbours may have had those for long, whereas a single lost message is news to them too.
const catchingUp = 4

// outOfRange lists the neighbours that depend on a relay for what a sender transmits.
func (e *Engine) outOfRange(from *neighbour) []Name {
	if len(from.hears) == 0 {
		return nil
	}
	return slices.DeleteFunc(e.near.beyond(from), func(name Name) bool { return e.near.get(name).covered })
}

// relayMix makes the order of relays depend on an item, so that they share the cost to their duty cycles.
func relayMix(key Key) Name { return Name(key >> 32) }

// elected lists the neighbours to which this node relays an item.
func (e *Engine) elected(from *neighbour, key Key) []Name {
	return slices.DeleteFunc(e.outOfRange(from), func(name Name) bool {
		return !e.near.relays(relayMix(key), from, e.near.get(name))
	})
}

// relayPacket repeats an item for nodes out of its sender's range, at that sender's expense.
// If another relay is elected, it stands by. Otherwise it acknowledges a message.
func (e *Engine) relayPacket(now Time, it Item, from *neighbour) {
	t, targets := e.timing(), e.elected(from, it.Key)
	asked := e.in.arrivals.get(it.Key).asked
	short := it.Class <= Mail && it.Size <= expressSize
	news := !asked || (short && len(e.in.keysOf(it.Class)) < catchingUp)
	switch {
	case len(targets) > 0 && news:
		j := &job{Item: it, targets: targets, asker: from.name, since: now, due: now + e.within(t.slot)}
		if it.Class <= Mail {
			j.due, j.copies = now+e.waitFor(relayWait, it.Class)+e.within(t.slot/2), 1
		}
		e.out.push(j)
	case len(targets) > 0:
		e.notices.add(notice{kind: kindHave, class: it.Class, key: it.Key, target: targets[0], left: 1, due: now + t.slot + e.within(t.window)})
	case short && news && len(e.outOfRange(from)) > 0:
		e.standBy(now, it, from)
	case short && !asked:
		e.acknowledge(now, it, from)
	}
}

// standBy plans to relay a message in place of the elected relay, which may have missed it or be
// out of airtime. Hearing it from anybody in range of the targets ends that.
func (e *Engine) standBy(now Time, it Item, from *neighbour) {
	t, targets, mix := e.timing(), e.outOfRange(from), relayMix(it.Key)
	to := e.near.get(targets[0])
	ahead := e.near.names(func(n *neighbour) bool {
		return n.reaches(from) && n.reaches(to) && n.name^mix < e.cfg.Self^mix
	})
	turn := time.Duration(max(len(ahead)-1, 0)) * 2 * t.slot // the first of them is elected
	due := now + e.waitFor(standbyWait, it.Class) + turn + e.within(t.slot)
	e.out.push(&job{Item: it, targets: targets, asker: from.name, since: now, due: due, copies: 1, standby: true})
}

// acknowledge ends a sender's repetitions, and tells those who missed a message of it.
func (e *Engine) acknowledge(now Time, it Item, from *neighbour) {
	if it.Class > Mail || from.covered || e.barred(it.Class) {
		return
	}
	due := e.turnAfter(now, from, Urgent)
	if it.Class == Mail {
		slot := e.timing().slot
		due = max(now, from.busyUntil(Live)) + e.waitFor(ackWait, Mail) + e.placeAfter(from)*slot + e.within(slot/2)
	}
	e.notices.add(notice{kind: kindHave, class: it.Class, key: it.Key, target: from.name, left: 2, due: due})
}

// placeAfter is how many hearers of a sender answer it before this node. They take turns in an
// order that all can compute: random delays would have to be far longer to keep them apart.
func (e *Engine) placeAfter(from *neighbour) time.Duration {
	return time.Duration(len(e.near.names(func(n *neighbour) bool {
		return n != from && from.reaches(n) && n.name-from.name < e.cfg.Self-from.name
	})))
}

// turnAfter is when this node answers a sender unless another has.
func (e *Engine) turnAfter(now Time, from *neighbour, class Class) Time {
	t, turn := e.timing(), 2*e.placeAfter(from)
	if class != Urgent {
		turn += 4 // the reader's purge and the relay go first
	}
	return max(now, from.busyUntil(min(class, Mail)+1)) + t.slot*turn + e.within(t.slot/2)
}

// onAcknowledged takes a neighbour's sign that it holds an item. That also tells the nodes in its
// range whom to ask, so the item is repeated only for others and, while there is room, for a relay
// that has not been heard yet. A neighbour that has a faster path to this node says nothing about
// those who depend on the radio.
func (e *Engine) onAcknowledged(n *neighbour, key Key) {
	j := e.out.find(key)
	if j == nil || (n.covered && e.hurries(j)) {
		return
	}
	overtaken := j.Queue == Mail && j.express() && slices.Contains(j.targets, n.name)
	if j.sent == 0 && (j.requested || !(j.standby || overtaken)) {
		return
	}
	inRange := e.near.within(n)
	e.out.served(func(o *job) bool { return o == j }, func(name Name) bool {
		awaitsRelay := e.budget.strain < highStrain && e.near.leadsPast(name, n)
		return inRange(name) && !awaitsRelay
	})
}

// leadsPast reports whether a neighbour hears a node that neither this one nor another neighbour does.
func (t *neighbours) leadsPast(name Name, other *neighbour) bool {
	n := t.get(name)
	if n == nil {
		return false
	}
	for far := range n.hears {
		if _, heard := other.hears[far]; !heard && far != t.self && t.get(far) == nil {
			return true
		}
	}
	return false
}

// remind replaces the repetitions that are due with a HAVE, under a high strain or beyond their
// share. Mostly it is the answer that was lost, and a key costs a fraction of a message.
// Targets that may be listening in silence cannot ask, so they keep their copies while there is room.
func (e *Engine) remind(now Time) {
	strained := e.budget.ownStrain >= highStrain
	if !strained && now >= e.budget.ready(useRepetitions) {
		return
	}
	couldAsk := func(name Name) bool {
		n := e.near.get(name)
		return n != nil && (strained || now-n.heard < e.beaconPeriod())
	}
	e.out.jobs = slices.DeleteFunc(e.out.jobs, func(j *job) bool {
		repetition := j.Queue == Mail && j.sent > 0 && j.due <= now
		if !repetition || !slices.ContainsFunc(j.targets, couldAsk) {
			return false
		}
		e.notices.add(notice{kind: kindHave, class: j.Class, key: j.Key, target: j.targets[0], left: 2, due: now})
		return true
	})
}
