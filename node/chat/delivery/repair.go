package delivery

import (
	"cmp"
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
)

// repairs applies the repair rule for one user: author and reader compare which messages the reader
// has, and the author encrypts the others again. See ../internal/repair/PROTOCOL.md.
//
// As an author, the device finds overdue receipts (repairoverdue.go) and restored readers
// (repairrecheck.go), asks them (repairqueries.go), and acts on their answers (repairresend.go). As
// a reader, it answers (repairanswers.go) and sends notices (repairnotices.go).
// A person's new device needs no query (nextdevice.go).
type repairs struct {
	history.Owner
	notes       *repairNotes
	queries     *queries
	answers     *answers
	notices     *notices
	resender    *resender
	nextDevices *nextDevices
	outbox      *outbox

	pausedUntil time.Duration // by Clock.Elapsed
}

// repairRetry is how long repair pauses after an error, or while this device may not send.
const repairRetry = time.Minute

// Open hands over the device's key, which is dropped when the user is locked.
func (rp *repairs) Open(key identity.PrivateKey, tagKeys func() [][32]byte) {
	rp.notes.open(key, tagKeys)
}

// DevicesChanged schedules a search for new and restored devices, and for readers who are entitled again.
func (rp *repairs) DevicesChanged() {
	rp.queries.devicesChanged = true
	rp.queries.nextBarredCheck = 0
	rp.nextDevices.undelivered.unfetched.changed = true
}

// KeyVerified schedules the sending of the items that were withheld from a person's new key.
func (rp *repairs) KeyVerified(u identity.UserID) { rp.nextDevices.undelivered.unfetched.judgeAgain(u) }

// Deadline returns when Review next has work, by Clock.Elapsed.
func (rp *repairs) Deadline() time.Duration {
	return max(rp.pausedUntil, min(rp.notes.deadline(), rp.queries.deadline(), rp.nextDevices.deadline(), rp.notices.deadline()))
}

// Review does the work that is due. Call it at the Deadline, and at least once a minute. It calls
// yield during long jobs, which may release the session's lock.
func (rp *repairs) Review(ctx context.Context, yield func()) {
	now := rp.Cfg.Clock.Elapsed()
	if now < rp.pausedUntil {
		return
	}
	if rp.outbox.arch.Archives() || rp.outbox.mayWrite() != nil {
		rp.pausedUntil = now + repairRetry
		return
	}
	pause := func() error {
		yield()
		if rp.outbox.hist.Closed() {
			return chat.ErrLocked
		}
		return ctx.Err()
	}
	for _, step := range []func(context.Context, pauseFunc) error{rp.takeNotes, rp.queries.review, rp.nextDevices.review, rp.notices.review} {
		if pause() != nil {
			return
		}
		if err := step(ctx, pause); err != nil {
			rp.pausedUntil = now + repairRetry
			if !history.Quiet(err) {
				rp.Cfg.Log.Warn("chat: the repair of undelivered messages is delayed", "err", err)
			}
		}
	}
}

// A pauseFunc lets urgent work in between the steps of a long job, so rows must be read again after
// it. It returns an error if the job has to end.
type pauseFunc func() error

// openNote queues an arrived note. A notice is recorded at once, because the reset of its sender
// may be just behind it. After an error, Review tries again.
func (rp *repairs) openNote(o *Opening, ev chat.Arrived, b bundle.Bundle) {
	if n := rp.notes.openAndQueue(o, ev, b); n != nil && n.Notice {
		o.T.Finally(func(ctx context.Context) { n.taken = rp.notices.take(ctx, n.Received) == nil })
	}
}

// SendNotices sends the notices that are due, without waiting for Review.
func (rp *repairs) SendNotices(ctx context.Context) error {
	return rp.notices.review(ctx, rp.outbox.mayWrite)
}

// takeNotes acts on the notes that are due. A note is purged only afterwards, so that neither an
// error nor a restart loses it.
func (rp *repairs) takeNotes(ctx context.Context, pause pauseFunc) (failed error) {
	for _, n := range rp.notes.due() {
		if err := pause(); err != nil {
			return err
		}
		done, err := rp.takeNote(ctx, n, pause)
		if err == nil && done {
			err = rp.notes.finish(ctx, n)
		}
		failed = cmp.Or(err, failed)
	}
	return failed
}

func (rp *repairs) takeNote(ctx context.Context, n *arrivedNote, pause pauseFunc) (done bool, err error) {
	from, valid := rp.notes.peer(n.Device)
	if !valid || n.taken {
		return true, nil
	}
	if n.Notice {
		return true, rp.notices.take(ctx, n.Received)
	}
	if !n.Answer {
		return rp.answers.answer(ctx, from, n)
	}
	if !rp.queries.accepts(from, &n.Note) {
		return true, nil
	}
	result, err := rp.resender.apply(ctx, n.Received, rp.queries.stalled(from.ID), pause)
	if err != nil {
		return false, err
	}
	return true, rp.queries.answered(from, &n.Note, result)
}

// opened takes note of messages that were just stored.
func (rp *repairs) opened(msgs []*envelope.Opened) {
	for _, m := range msgs {
		rp.queries.hear(m)
	}
	rp.answers.opened(msgs)
}

// Retry tries again to send a message. It gives the user's consent if the message waits for that,
// and otherwise asks the readers who have not confirmed it, whatever the back-off says.
func (rp *repairs) Retry(ctx context.Context, r *history.Record) error {
	needsConsent := r.AwaitsConsent() || r.Fail == history.FailKeyChanged
	if needsConsent && rp.Elapsed() < r.Ends {
		return rp.nextDevices.consent(ctx, r)
	}
	submitted := r.Taken() && !r.SealedInVain()
	if err := rp.outbox.Retry(ctx, r); err != nil {
		return err
	}
	if submitted {
		rp.queries.hurry(r)
	}
	return nil
}

// NoteServed adds to t that a client may have a received message without confirming it. Its author
// is then asked before it goes to a new key of this user.
func (rp *repairs) NoteServed(t *history.Tx, r *history.Record) {
	if !r.Served && r.AwaitsFetch() && rp.notices.owe(t, r, repair.Served) {
		r.Served = true
		rp.notices.hist.Change(t, r)
	}
}

// NoteDeleted adds to t that the user has deleted a message, so that its author does not send it
// again after a restore.
func (rp *repairs) NoteDeleted(t *history.Tx, r *history.Record) {
	rp.notices.owe(t, r, repair.Deleted)
}

// Asked returns how many of the devices that have not confirmed r have yet to answer a query.
func (rp *repairs) Asked(r *history.Record) (devices int) {
	for _, d := range r.Devices {
		if !r.CompleteOn(d) && rp.queries.stored(d.ID).Query != nil {
			devices++
		}
	}
	return devices
}

// Awaited summarises the messages that this device could not open and has asked for again.
func (rp *repairs) Awaited() []chat.Refused { return rp.answers.summary() }

// supportsRepair reports whether all devices of a user take part in the comparison. Releases 1 to 4 do not.
func supportsRepair(cfg *chat.Config, u identity.UserID) bool {
	return cfg.Roster.Understands(u, uint64(content.KindRepair))
}

// pathTo describes the slowest radio on the way to some users, in a conversation of so many devices.
func pathTo(cfg *chat.Config, devices int, users ...identity.UserID) repair.Path {
	path := cfg.PathToUsers(users...)
	return repair.Path{RateBps: path.RateBps, Senders: max(devices, path.Channel.Nodes)}
}
