package delivery

import (
	"context"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// JudgeOutgoing marks undelivered messages as failed if their sender or recipient was revoked,
// because they would never be decrypted. It queues them again if the recipient has returned
// with new certificates.
func (pr *progress) JudgeOutgoing(ctx context.Context) {
	_, selfRevoked := pr.people.Revoked()
	for id := range pr.undelivered.Ids {
		if pr.hist.Closed() || ctx.Err() != nil {
			return
		}
		r, err := pr.hist.Get(id)
		if err != nil || !r.Out || r.Synced || r.Gone || r.AnyGot() || pr.Elapsed() >= r.Ends {
			continue // unreadable rows are reported elsewhere
		}
		state, fail := chat.StateFailed, ""
		switch {
		case selfRevoked:
			fail = history.FailSelfRevoked
		case pr.people.RevokedThere(r.To()):
			fail = history.FailRevoked
		case r.State == chat.StateFailed && r.Fail == history.FailRevoked:
			// The recipient has returned. Regrouped schedules a search that re-encrypts the
			// message if the recipient's devices are new.
			state, pr.Regrouped = chat.StateQueued, true
		default:
			continue
		}
		if err := pr.outbox.setState(ctx, r, state, fail); err != nil && !history.Quiet(err) {
			pr.Cfg.Log.Warn("chat: cannot apply a revocation to a message", "err", err)
		}
		if !pr.hist.Closed() {
			pr.undelivered.track(id, r.Unsent())
		}
	}
}

// FreeStranded re-encrypts undelivered messages that a recipient's current devices cannot
// decrypt. Call it when the set of devices may have changed.
func (pr *progress) FreeStranded(ctx context.Context) {
	if !pr.items.Give(ctx) {
		pr.Regrouped = true // continue in the next round
	}
	for id := range pr.undelivered.Ids {
		if pr.hist.Closed() || ctx.Err() != nil {
			return
		}
		r, err := pr.hist.Get(id)
		if err == nil && pr.dropDepartedReaders(ctx, r) != nil {
			pr.Regrouped = true
			continue
		}
		switch {
		case err != nil:
			continue // unreadable rows are reported elsewhere
		case pr.readerChangedRelease(r), pr.archiveReturned(r), pr.readerMissedEpoch(ctx, r):
			err = pr.outbox.reseal(ctx, r)
		default:
			err = pr.nextDevices.follow(ctx, r)
		}
		if err != nil && !history.Quiet(err) {
			pr.Regrouped = true // tried again with the next round
			pr.Cfg.Log.Warn("chat: a message to a device that is gone cannot be encrypted again now", "err", err)
		}
	}
}

// readerChangedRelease reports whether r must be re-encrypted because a reader was upgraded and
// now understands it, or was downgraded and drops its form.
func (pr *progress) readerChangedRelease(r *history.Record) bool {
	if pr.remarks.Updated(r) {
		return true
	}
	return pr.outbox.canReseal(r) && !r.AllGot() && !r.SealedInVain() && pr.tooCompact(r) && pr.epochs.Reachable(r.To())
}

// archiveReturned reports whether a reader of an earlier release has refused r for want of an
// archive that is now back.
func (pr *progress) archiveReturned(r *history.Record) bool {
	return pr.outbox.canReseal(r) && !r.SealedInVain() && pr.epochs.ArchiveReturned(r)
}

// FailUnarchived marks undelivered messages as failed if they were encrypted without a required
// archive user.
func (pr *progress) FailUnarchived(ctx context.Context) {
	for id := range pr.undelivered.Ids {
		r, err := pr.hist.Get(id)
		if err != nil || pr.hist.Closed() || !pr.unarchived(r) {
			continue // unreadable rows are reported elsewhere
		}
		if err := pr.outbox.setState(ctx, r, chat.StateFailed, history.FailUnarchived); err != nil && !history.Quiet(err) {
			pr.Cfg.Log.Warn("chat: a message was encrypted before the archive was known", "err", err)
		}
	}
}

// unarchived reports whether an outgoing message was encrypted without a required archive user
// and has reached no recipient.
func (pr *progress) unarchived(r *history.Record) bool {
	if !r.Out || r.Synced || r.Gone || r.Sealed == nil || r.State == chat.StateRecalled || r.AnyGot() {
		return false
	}
	info, ok := pr.epochs.Ring.Info(r.Sealed.Epoch)
	// Recipients check the dates of both the message and its key, so the later date decides.
	return ok && pr.arch.LacksReader(info.Members, max(r.SentMS, int64(min(info.Sent, 1<<62))))
}
