package paths

import (
	"math/rand/v2"
	"time"

	"outrider/mesh/airtime"
)

const (
	// receiptOverhead is the bytes of bundle header, frame and repair beside a receipt's payload.
	receiptOverhead = 250
	usualReceipt    = 200 // bytes of payload
	// maxGather bounds the wait of the first receipt after a pause. Within it, most of
	// what is read at once is confirmed as delivered and read by one bundle.
	maxGather = 20 * time.Second
	// urgentGather bounds it for FLASH and IMMEDIATE, unless all receipts together need longer.
	// The author's channel asks those who have sent nothing by then.
	urgentGather = 1500 * time.Millisecond
	maxPause     = 15 * time.Minute
	// maxRelays is how often a node hears one bundle along a chain: before, from and behind itself.
	maxRelays = 3
)

// receiptShares decides when a node sends the receipts of all its users on one channel.
type receiptShares struct {
	gathered time.Duration // until when the receipts that are due wait for more; 0: none is due
	paid     time.Duration // when the airtime of those that were sent is earned
	sent     time.Duration // when the last were sent
	asked    time.Duration // when receipts were last due

	prompt     bool          // the receipts that are due use the share of urgent ones
	urgentPaid time.Duration // as paid, for that share
}

// sendersOn estimates how many nodes' receipts cross a channel. Members of a room beyond the nodes
// in range are taken to be behind relays.
func sendersOn(c Channel, devices int) int { return max(c.Nodes, min(devices, maxRelays*c.Nodes)) }

// urgentPause is the time in which every sender can send some bytes within airtime.UrgentReceipts.
func urgentPause(c Channel, devices, bytes int) time.Duration {
	return period(c, cost(c, bytes)*sendersOn(c, devices), airtime.UrgentReceipts)
}

// pause is how long a node is silent after some bytes.
func pause(c Channel, devices, bytes int) time.Duration {
	senders := sendersOn(c, devices)
	return min(period(c, cost(c, bytes)*senders*senders/c.Nodes, airtime.Receipts), maxPause)
}

// ReceiptsReady tells whether receipts that are due on a channel, in a conversation of so many
// devices, go now. Urgent ones have a share of their own, except on a packet radio or an overloaded
// channel, and may overdraw their share by one receipt.
func (l *Ledger) ReceiptsReady(now time.Duration, c Channel, devices int, urgent bool) bool {
	if !c.Thin() {
		return true
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.accountOf(now, c).receipts
	if now-r.asked > maxGather { // what was gathered has left by another path
		r.gathered = 0
	}
	r.asked = now
	if now >= r.sent+maxPause { // overdrafts and jitter must not add up to a longer silence
		r.paid = min(r.paid, now)
	}
	one := pause(c, devices, usualReceipt+receiptOverhead)
	if r.gathered == 0 { // at random, or all readers of a message would answer at once
		most := min(one, maxGather)
		r.gathered = now + most/4 + rand.N(most*3/4+1)
	}
	r.prompt = urgent && !c.Packet && !c.Overloaded
	if !urgent {
		return now >= max(r.gathered, r.paid)
	}
	most := min(min(one, maxGather)/4, max(urgentGather, one/10))
	r.gathered = min(r.gathered, now+rand.N(most+1))
	if r.prompt {
		return now >= max(r.gathered, r.urgentPaid-urgentPause(c, devices, usualReceipt+receiptOverhead))
	}
	return now >= max(r.gathered, r.paid-one)
}

// ReceiptsSent charges the bundles that went after ReceiptsReady, with so many bytes of payload in all.
func (l *Ledger) ReceiptsSent(now time.Duration, c Channel, devices, bundles, bytes int) {
	if !c.Thin() {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	r := &l.accountOf(now, c).receipts
	r.gathered = 0
	r.sent = now
	bytes += bundles * receiptOverhead
	d := pause(c, devices, bytes)
	d = d*3/4 + rand.N(d/2+1)
	if r.prompt { // the other receipts went along, so their pause starts again
		r.urgentPaid = max(r.urgentPaid, now) + urgentPause(c, devices, bytes)
		r.paid = max(r.paid, now+d)
		return
	}
	r.paid = max(r.paid, now) + d
}
