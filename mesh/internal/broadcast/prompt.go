package broadcast

import (
	"slices"
	"time"
)

// Receipts usually wait for frames that are sent anyway. The author of an urgent message is
// watching for them, so for a while after one they are sent, requested and compared as promptly as
// mail. They come in a burst that can fill the channel. So each is sent once, and a short list of
// their keys follows, from which a neighbour sees what it has missed.

const (
	// minPromptTime allows for the readers' nodes, which send a receipt within receiptWait.
	minPromptTime = 10 * receiptWait
	maxUnlisted   = 64 // further receipts are left to reconciliation
)

// promptReceipts is the state of that.
type promptReceipts struct {
	since, until Time
	unlisted     []Key // pushed since the last list
}

// expectReceipts follows an urgent message.
func (e *Engine) expectReceipts(now Time) {
	if now >= e.receipts.until {
		e.receipts.since = now
	}
	e.receipts.until = now + minPromptTime + e.timing().hold
}

// prompt reports whether traffic of a class is receipts that somebody is waiting for.
func (e *Engine) prompt(now Time, class Class) bool {
	return class == Receipt && now < e.receipts.until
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
// with an early digest. A single receipt is named only in frames that are sent anyway. Without
// measured losses all are left to reconciliation.
func (e *Engine) listReceipts(now Time) {
	keys := e.receipts.unlisted
	if len(keys) == 0 || slices.ContainsFunc(e.out.jobs, func(j *job) bool { return slices.Contains(keys, j.Key) && !j.requested }) {
		return
	}
	e.receipts.unlisted = nil
	if e.meter.lossPercent() < 1 {
		return
	}
	due := never
	if t := e.timing(); len(keys) > 1 { // one receipt is not worth two more frames
		due = now + t.frame + e.within(t.slot)
		e.beacon = min(e.beacon, now+t.rtt+e.within(t.window))
	}
	for _, key := range keys {
		if _, held := e.item(key); held {
			e.notices.add(notice{kind: kindHave, class: Receipt, key: key, left: 2, due: due})
		}
	}
}
