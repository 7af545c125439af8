package delivery

import (
	"context"
	"maps"
	"slices"
	"time"

	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
	"outrider/node/chat/receipts"
)

// receiptTimers holds the undelivered messages whose receipts are not overdue yet. All times are
// by Clock.Elapsed.
type receiptTimers struct {
	byMessage map[chat.MessageID]receiptTimer
	next      time.Duration // no timer is due before this
}

type receiptTimer struct {
	// since is from when on a receipt could have been handled: the latest of the submission, the
	// login, and the last time at which the message could not leave the node.
	since time.Duration
	check time.Duration // when to look at the message
}

// start begins to wait for a message's receipts. Most come before the row has to be read.
func (rt *receiptTimers) start(id chat.MessageID, now time.Duration) {
	rt.set(id, receiptTimer{since: now, check: now + repair.MinPatience})
}

func (rt *receiptTimers) set(id chat.MessageID, t receiptTimer) {
	rt.byMessage[id] = t
	rt.next = min(rt.next, t.check)
}

// due lists the messages to look at. The caller sets or deletes the timer of each.
func (rt *receiptTimers) due(now time.Duration) (ids []chat.MessageID) {
	if now < rt.next {
		return nil
	}
	rt.next = chat.Never
	for id, t := range rt.byMessage {
		rt.next = min(rt.next, t.check)
		if t.check <= now {
			ids = append(ids, id)
		}
	}
	return ids
}

// restartStopped starts the timers of messages that could not leave the node.
func (rt *receiptTimers) restartStopped(now time.Duration) {
	for id, t := range rt.byMessage {
		if t.check == chat.Never {
			rt.start(id, now)
		}
	}
}

// findOverdue notes the devices whose receipts have become overdue.
func (qs *queries) findOverdue(ctx context.Context, pause pauseFunc) error {
	timers := &qs.undelivered.timers
	if qs.wasIsolated && !qs.isolated() {
		qs.wasIsolated = false
		timers.restartStopped(qs.Cfg.Clock.Elapsed())
	}
	for _, id := range timers.due(qs.Cfg.Clock.Elapsed()) {
		if err := pause(); err != nil {
			return err
		}
		timer := timers.byMessage[id]
		delete(timers.byMessage, id)
		r, err := qs.hist.Get(id)
		if err != nil || !qs.outbox.awaitsReceipts(r) {
			continue // unreadable rows are reported elsewhere
		}
		timer.check = qs.overdueAt(r, timer.since)
		switch {
		case r.State == chat.StateQueued && qs.isolated() && qs.Cfg.Agent.Explain(ctx, r.Sealed.ID).Held:
			qs.wasIsolated = true
			timers.set(id, receiptTimer{check: chat.Never})
		case timer.check > qs.Cfg.Clock.Elapsed():
			if r.Urgent() { // the path may get faster
				timer.check = min(timer.check, qs.Cfg.Clock.Elapsed()+pollInterval)
			}
			timers.set(id, timer)
		default:
			qs.noteOverdue(r)
		}
	}
	return nil
}

func (qs *queries) isolated() bool {
	c := qs.Cfg.Agent.Contacts()
	return c.Neighbours == 0 && !c.Core
}

// awaitsReceipts reports whether r is in the mesh, and another encryption could still be made.
func (ob *outbox) awaitsReceipts(r *history.Record) bool {
	return ob.canReseal(r) && r.Taken() && !r.Live() && !r.Settled() && !r.SealedInVain()
}

// overdueAt returns when the receipts of a message should have arrived.
func (qs *queries) overdueAt(r *history.Record, since time.Duration) time.Duration {
	path := pathTo(qs.Cfg, len(r.Devices)+1, qs.people.Others(r.To())...)
	var delay time.Duration // by which the readers send their receipts late
	info, _ := qs.epochs.Ring.Info(r.Sealed.Epoch)
	byRadio := qs.epochs.PathIn(r.Sealed.Epoch).PacketBack
	if !r.Urgent() {
		if info.Large {
			delay = receipts.Patience(len(info.Members))
		}
		if byRadio {
			delay = max(delay, receipts.RadioPatience)
		}
	}
	announced := !slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return !d.Got })
	if r.File != nil && announced {
		f, _ := content.ParseFile(r.File.Body) // its bundle was made of it, so it parses
		delay += path.Airtime(f.Seal.Blob.Length)
	}
	sealed := time.Duration(r.Sealed.At) * time.Second
	if r.Urgent() && byRadio && qs.lastReceipt > max(0, sealed-path.Overdraft()) {
		delay += path.Overdraft()
	}
	return max(max(sealed+delay, since)+path.Patience(r.Urgent()), sealed+repair.ResendPause.After(r.Repairs))
}

// noteOverdue schedules a query to each device that owes a receipt for r, and returns those devices.
func (qs *queries) noteOverdue(r *history.Record) (noted []*queriedDevice) {
	owing := qs.owing(r)
	// Where some have confirmed and many have not, those are probably just away.
	suspicious := epochs.Few(len(owing)) || !r.AnyGot()
	for _, id := range owing {
		q := qs.device(id)
		q.suspicious = q.suspicious || suspicious
		q.urgent = q.urgent || r.Urgent()
		q.sealed = min(q.sealed, time.Duration(r.Sealed.At)*time.Second)
		q.attempts = 0
		q.next = 0
		noted = append(noted, q)
	}
	return noted
}

// findEntitledAgain schedules queries to the devices that are no longer barred from an overdue message.
func (qs *queries) findEntitledAgain(pause pauseFunc) error {
	now := qs.Cfg.Clock.Elapsed()
	if now < qs.nextBarredCheck {
		return nil
	}
	qs.nextBarredCheck = now + sampleInterval
	for id, barred := range maps.Clone(qs.barred) {
		if err := pause(); err != nil {
			return err
		}
		delete(qs.barred, id)
		r, err := qs.hist.Get(id)
		if err != nil || !qs.outbox.awaitsReceipts(r) {
			continue // unreadable rows are reported elsewhere
		}
		if slices.ContainsFunc(qs.owing(r), func(d identity.DeviceID) bool { return slices.Contains(barred, d) }) {
			qs.noteOverdue(r)
		}
	}
	return nil
}

// owing lists the devices that have not confirmed r, and are entitled to it. It remembers those
// that are not for findEntitledAgain.
func (qs *queries) owing(r *history.Record) (ids []identity.DeviceID) {
	entitled := qs.outbox.entitled(r)
	for _, d := range r.Devices {
		switch {
		case d.ID.IsZero(), r.CompleteOn(d):
		case d.Got && r.File != nil && r.File.Held: // it has the message, and has not requested the file
		case entitled(d):
			ids = append(ids, d.ID)
		case !slices.Contains(qs.barred[r.Msg], d.ID):
			qs.barred[r.Msg] = append(qs.barred[r.Msg], d.ID)
		}
	}
	return ids
}
