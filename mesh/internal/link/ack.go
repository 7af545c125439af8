package link

import (
	"cmp"
	"slices"

	"outrider/mesh/internal/frame"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

// An answer is the outcome of a transfer that waits for the next ACK.
type answer struct {
	num  uint64
	code frame.Code
}

// CountReceived counts a frame that occupies the neighbour's send window. A malformed one does
// too, but is no sign of progress.
func (l *Link) CountReceived(kind byte, valid bool) {
	if kind < frame.FirstCounted {
		return
	}
	l.got++
	l.Dirty = true
	if valid {
		l.heard = l.env.Now
	}
}

// A sender whose window is still small would wait for delayed credit in every round trip. So the
// first promptBytes of a burst are credited in steps of promptStep.
const (
	promptBytes = 512 << 10
	promptStep  = initialLimit / 4
)

// CountPayload counts the payload bytes of a received frame.
func (l *Link) CountPayload(n int) {
	if l.burstBytes < promptBytes {
		l.burstBytes += n
		l.untoldBytes += n
	}
}

// LastHeard returns when the last counted frame arrived.
func (l *Link) LastHeard() step.Time { return l.heard }

// ReceivedFlash makes the acknowledgement of a FLASH bundle go out without delay.
func (l *Link) ReceivedFlash() {
	l.ackNow = true
	l.NoteFlash()
}

// PiggybackAcks sends waiting acknowledgements in this step, since other frames go out anyway.
func (l *Link) PiggybackAcks() { l.ackNow = l.ackNow || len(l.acks) > 0 }

// Ack queues the outcome of a transfer, unless its link has ended.
func (t *Table) Ack(id step.LinkID, num uint64, code frame.Code) {
	if l := t.Get(id); l != nil && !l.Closed {
		l.NoteOutcome(code)
		l.acks = append(l.acks, answer{num, code})
		l.Dirty = true
	}
}

// FlushAcks sends an ACK once enough frames or time have accumulated. A neighbour without
// FeatureGather gets outcomes immediately. While the store is backlogged no credit is given,
// which stops the sender.
func (l *Link) FlushAcks(backlogged bool) {
	if l.Closed {
		return
	}
	delayed := l.env.Now >= l.creditAt
	if delayed {
		l.burstBytes = 0
	}
	due := delayed || l.got-l.gotTold >= max(l.Remote.AckEvery, 1) || l.untoldBytes >= promptStep
	if backlogged {
		due = false
	}
	waits := len(l.acks) == 0 || l.Supports(frame.FeatureGather) && !l.ackNow && len(l.acks) < frame.MaxRuns && !backlogged
	if !due && waits {
		if (l.got != l.gotTold || len(l.acks) > 0) && l.creditAt == step.Never {
			l.creditAt = l.env.Now.Add(l.Timing.Credit)
		}
		return
	}
	var at uint64
	if !backlogged && l.got != l.gotTold && l.Supports(frame.FeatureTimedAck) {
		at = 1 + uint64(l.env.Now.Sub(l.began).Milliseconds())
	}
	if !backlogged {
		l.gotTold, l.creditAt = l.got, step.Never
		l.untoldBytes = 0
	} else if l.creditAt <= l.env.Now {
		l.creditAt = step.Never // ResumeCredit sends it when the store has caught up
	}
	l.ackNow = l.ackNow && len(l.acks) == 0
	runs := ackRuns(l.acks)
	l.acks = l.acks[:0]
	for first := true; first || len(runs) > 0; first = false {
		n := min(len(runs), frame.MaxRuns)
		l.Send(frame.Ack{Got: l.gotTold, Runs: runs[:n], At: at})
		runs = runs[n:]
	}
}

// ackRuns merges consecutive answers with the same code.
func ackRuns(list []answer) (runs []frame.AckRun) {
	slices.SortFunc(list, func(a, b answer) int { return cmp.Compare(a.num, b.num) })
	for _, a := range list {
		if n := len(runs); n > 0 {
			last := &runs[n-1]
			if a.num < last.First+last.Count {
				continue // answered twice; the first counts
			}
			if a.code == last.Code && a.num == last.First+last.Count {
				last.Count++
				continue
			}
		}
		runs = append(runs, frame.AckRun{First: a.num, Count: 1, Code: a.code})
	}
	return runs
}

// ExpediteAcks sends all waiting acknowledgements in this step.
func (t *Table) ExpediteAcks() {
	for l := range t.All() {
		if len(l.acks) > 0 {
			l.ackNow, l.Dirty = true, true
		}
	}
}

// ResumeCredit sends the credit that was withheld while the store was backlogged.
func (t *Table) ResumeCredit() {
	for l := range t.All() {
		if l.got != l.gotTold {
			l.Dirty = true
		}
	}
}

// NoteOutcome updates Worth from the outcome of a transfer in either direction.
func (l *Link) NoteOutcome(code frame.Code) {
	switch code {
	case frame.CodeDurable:
		l.Worth = routing.Useful
	case frame.CodeDuplicate:
		l.Worth = routing.Useless
	}
}

// NotePick marks the link as redundant if nothing was picked from an offer of flooded bundles.
func (l *Link) NotePick(f frame.Pick) {
	if !slices.ContainsFunc(f.Bits, func(b byte) bool { return b != 0 }) {
		l.Worth = routing.Useless
	}
}
