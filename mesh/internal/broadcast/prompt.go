package broadcast

import (
	"slices"
	"time"
)

// Receipts usually wait for frames that are sent anyway. The author of an urgent message is
// watching for them, so for a while after one they are sent as promptly as mail. The nodes on their
// way to the author also request and compare them so. They come in a burst that can fill the channel.
// So each is sent once, and a short list of their keys follows, from which a neighbour sees what it has missed.

const (
	// minPromptTime allows for the readers' nodes, which send a receipt within minReceiptWait.
	minPromptTime = 10 * minReceiptWait
	maxUnlisted   = 64 // further receipts are left to reconciliation
)

// promptReceipts is the state of that.
type promptReceipts struct {
	since, until Time
	unlisted     []Key          // pushed since the last list
	openedUntil  Time           // see Engine.UrgentOpened
	messages     []freshMessage // the newest maxFollowUps
}

// A freshMessage is an urgent message whose receipts are expected until a time.
type freshMessage struct {
	key   Key
	until Time
}

// expectReceipts follows an urgent message.
func (e *Engine) expectReceipts(now Time, message Key) {
	if now >= e.receipts.until {
		e.receipts.since = now
	}
	e.receipts.until = now + e.promptTime()
	earlier := e.receipts.messages[max(0, len(e.receipts.messages)+1-maxFollowUps):]
	e.receipts.messages = append(earlier, freshMessage{message, e.receipts.until})
}

// promptTime is how long after an urgent message its receipts may be on their way.
func (e *Engine) promptTime() time.Duration { return minPromptTime + e.timing().hold }

// prompt reports whether traffic of a class is receipts that somebody is waiting for.
func (e *Engine) prompt(now Time, class Class) bool {
	return class == Receipt && now < e.receipts.until
}

// UrgentOpened tells the engine that a reader on this node is opening an urgent message. That may be
// long after its arrival, as at a login, and the receipt that follows is no routine one.
func (e *Engine) UrgentOpened(now Time) { e.receipts.openedUntil = now + e.promptTime() }

// lateReceipt reports whether an item may be the receipt of an urgent message that came a while ago.
func (e *Engine) lateReceipt(now Time, it Item) bool {
	switch {
	case it.Class != Receipt || e.prompt(now, Receipt):
		return false
	case it.Local:
		return now < e.receipts.openedUntil
	}
	return len(e.awaitedMessages()) > 0
}

// freshMessages lists the urgent messages that have come lately, and that their authors have not purged.
// An author does so after the last receipt.
func (e *Engine) freshMessages(now Time) (keys []Key) {
	for _, m := range e.receipts.messages {
		if now < m.until && e.sets[Urgent].has(m.key) {
			keys = append(keys, m.key)
		}
	}
	return keys
}

// awaitedMessages lists the urgent messages whose receipts are awaited however late they come.
func (e *Engine) awaitedMessages() (keys []Key) {
	for key, it := range e.sets[Urgent].items {
		if it.Awaited {
			keys = append(keys, key)
		}
	}
	return keys
}

// brought reports whether one of some messages is this node's, or has come by another medium.
func (e *Engine) brought(messages []Key) bool {
	return slices.ContainsFunc(messages, func(key Key) bool { return e.senderOf(key) == nil })
}

// collects reports whether the receipts of some messages may have to pass through this node.
// They need not if the neighbour that a message came from hears all the others well.
func (e *Engine) collects(messages []Key) bool {
	return e.brought(messages) || slices.ContainsFunc(messages, func(key Key) bool { return !e.near.hearsAllWell(e.senderOf(key)) })
}

// asksPromptly reports whether this node requests and compares a class as promptly as mail, although it is receipts.
func (e *Engine) asksPromptly(now Time, class Class) bool {
	return class == Receipt && e.collects(e.freshMessages(now))
}

// patient reports whether the answers to this node's requests may wait for a frame.
func (e *Engine) patient(now Time) bool {
	return !e.asksPromptly(now, Receipt) && !e.collects(e.awaitedMessages())
}

// patience is Class.patience for traffic that begins now.
func (e *Engine) patience(now Time, class Class) time.Duration {
	if e.prompt(now, class) {
		return 0
	}
	return class.patience()
}

func (p *promptReceipts) pushed(key Key) {
	if len(p.unlisted) < maxUnlisted {
		p.unlisted = append(p.unlisted, key)
	}
}

// listReceipts names the prompt receipts when the last has been sent: in a frame of its own, and again
// with an early digest. A single receipt gets a frame only if there are several readers, the message is still unconfirmed,
// and nobody else names it. Without measured losses all are left to reconciliation.
func (e *Engine) listReceipts(now Time) {
	keys := e.receipts.unlisted
	if len(keys) == 0 || slices.ContainsFunc(e.out.jobs, func(j *job) bool { return slices.Contains(keys, j.Key) && !j.requested }) {
		return
	}
	e.receipts.unlisted = nil
	if e.meter.lossPercent() < 1 {
		return
	}
	due, t := never, e.timing()
	switch {
	case len(keys) > 1: // one receipt is not worth two more frames
		due = now + t.frame + e.within(t.slot)
		e.beacon = min(e.beacon, now+t.rtt+e.within(t.window))
	case len(e.near.all) > 1 && len(e.freshMessages(now)) > 0: // the first frame after the burst names all its receipts
		burst := time.Duration(len(e.near.all)) * e.meter.air(receiptFrame)
		due = now + burst + e.within(2*t.window)
	}
	for _, key := range keys {
		if _, held := e.item(key); held {
			e.notices.add(notice{kind: kindHave, class: Receipt, key: key, left: 2, due: due})
		}
	}
}
