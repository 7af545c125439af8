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
	// awaitTime is how long an author is taken to watch for a reader who is late. An absent one would
	// otherwise cost airtime for the whole life of a message.
	awaitTime   = time.Hour
	maxUnlisted = 64 // further receipts are left to reconciliation
)

// promptReceipts is the state of that.
type promptReceipts struct {
	since, until Time
	unlisted     []Key           // pushed since the last list
	openedUntil  Time            // see Engine.UrgentOpened
	messages     []urgentMessage // the newest maxFollowUps
}

// An urgentMessage records when and from whom a FLASH or IMMEDIATE message came.
type urgentMessage struct {
	key     Key
	order   uint64 // see Item.Order
	came    Time
	from    Name // 0 if it is this node's, or came by another medium
	awaited bool // see Item.Awaited
}

// brought reports whether this node has brought the message to the channel.
func (m urgentMessage) brought() bool { return m.from == 0 }

// rekey gives the messages the keys that they have after a new network secret.
func (p *promptReceipts) rekey(items []Item) {
	for _, it := range items {
		if !it.Confirm {
			continue
		}
		if i := slices.IndexFunc(p.messages, func(m urgentMessage) bool { return m.order == it.Order }); i >= 0 {
			p.messages[i].key = it.Key
		}
	}
}

// expectReceipts follows an urgent message.
func (e *Engine) expectReceipts(now Time, it Item) {
	if now >= e.receipts.until {
		e.receipts.since = now
	}
	e.receipts.until = now + e.promptTime()
	m := urgentMessage{key: it.Key, order: it.Order, came: now, awaited: it.Awaited}
	if from := e.senderOf(it.Key); from != nil {
		m.from = from.name
	}
	earlier := e.unconfirmed(func(urgentMessage) bool { return true })
	e.receipts.messages = append(earlier[max(0, len(earlier)+1-maxFollowUps):], m)
}

// promptTime is how long after an urgent message its receipts may be on their way.
func (e *Engine) promptTime() time.Duration { return minPromptTime + e.timing().hold }

// prompt reports whether traffic of a class is receipts that somebody is waiting for.
func (e *Engine) prompt(now Time, class Class) bool {
	return class == Receipt && now < e.receipts.until
}

// UrgentOpened tells the engine that a reader on this node is decrypting an urgent message. That may be
// long after its arrival, as at a login, and the receipt that follows is no routine one.
func (e *Engine) UrgentOpened(now Time) { e.receipts.openedUntil = now + e.promptTime() }

// lateReceipt reports whether an item may be the receipt of an urgent message that came a while ago.
func (e *Engine) lateReceipt(now Time, it Item) bool {
	switch {
	case it.Class != Receipt || e.prompt(now, Receipt):
		return false
	case it.Reply:
		return now < e.receipts.openedUntil
	}
	return len(e.awaitedMessages(now)) > 0
}

// unconfirmed lists the urgent messages that match and that their authors have not purged, as they do
// after the last receipt.
func (e *Engine) unconfirmed(match func(urgentMessage) bool) (list []urgentMessage) {
	for _, m := range e.receipts.messages {
		if match(m) && e.sets[Urgent].has(m.key) {
			list = append(list, m)
		}
	}
	return list
}

// freshMessages lists the urgent messages whose receipts may be on their way.
func (e *Engine) freshMessages(now Time) []urgentMessage {
	since := now - e.promptTime()
	return e.unconfirmed(func(m urgentMessage) bool { return m.came > since })
}

// awaitedMessages lists the urgent messages for which somebody is watching for late receipts too.
func (e *Engine) awaitedMessages(now Time) []urgentMessage {
	return e.unconfirmed(func(m urgentMessage) bool { return m.awaited && now-m.came < awaitTime })
}

// collects reports whether the receipts of some messages may have to pass through this node.
// They need not if the neighbour that a message came from hears all the others well, or has left.
func (e *Engine) collects(messages []urgentMessage) bool {
	return slices.ContainsFunc(messages, func(m urgentMessage) bool {
		from := e.near.get(m.from)
		relays := from != nil && !e.near.hearsAllWell(from)
		return m.brought() || relays
	})
}

// asksPromptly reports whether this node requests and compares a class as promptly as mail, although it is receipts.
func (e *Engine) asksPromptly(now Time, class Class) bool {
	return class == Receipt && e.collects(e.freshMessages(now))
}

// patient reports whether the answers to this node's requests may wait for a frame.
func (e *Engine) patient(now Time) bool {
	return !e.asksPromptly(now, Receipt) && !e.collects(e.awaitedMessages(now))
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
