package delivery

import (
	"context"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// JudgeOutgoing fails what is on its way to somebody who was revoked, or from
// somebody who was: it would never be opened. If its recipient has come back
// with new certificates it goes on.
func (pr *progress) JudgeOutgoing(ctx context.Context) {
	_, self := pr.people.Revoked()
	for id := range pr.undelivered.Ids {
		if pr.hist.Closed() || ctx.Err() != nil {
			return
		}
		r, err := pr.hist.Get(id)
		if err != nil || !r.Out || r.Synced || r.Gone || r.AnyGot() || pr.Elapsed() >= r.Ends {
			continue // a row that cannot be read is somebody else's to report
		}
		state, fail := chat.StateFailed, ""
		switch {
		case self:
			fail = history.FailSelfRevoked
		case pr.people.RevokedThere(r.To()):
			fail = history.FailRevoked
		case r.State == chat.StateFailed && r.Fail == history.FailRevoked:
			state, pr.Regrouped = chat.StateQueued, true // sealed again if its devices are new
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

// FreeStranded looks for such messages after devices may have come or gone.
func (pr *progress) FreeStranded(ctx context.Context) {
	if !pr.items.Give(ctx) {
		pr.Regrouped = true // goes on with the next round
	}
	for id := range pr.undelivered.Ids {
		if pr.hist.Closed() || ctx.Err() != nil {
			return
		}
		r, err := pr.hist.Get(id)
		if err == nil && pr.excuse(ctx, r) != nil {
			pr.Regrouped = true
			continue
		}
		if err != nil || !pr.stranded(r) && !pr.overtaken(ctx, r) {
			continue // a row that cannot be read is somebody else's to report
		}
		if pr.people.Outgrown(r.To().User()) {
			err = pr.outbox.setState(ctx, r, chat.StateFailed, history.FailKeyChanged)
		} else {
			err = pr.outbox.reseal(ctx, r)
		}
		if err != nil && !history.Quiet(err) {
			pr.Regrouped = true // tried again with the next round
			pr.Cfg.Log.Warn("chat: a message to a device that is gone cannot be encrypted again now", "err", err)
		}
	}
}

// stranded tells whether a message was sealed only for devices that are gone,
// and could be sealed for others.
func (pr *progress) stranded(r *history.Record) bool {
	if pr.remarks.Updated(r) {
		return true
	}
	if !r.Out || r.Synced || r.Gone || r.Sealed == nil || r.Settled() || r.AllGot() || pr.Elapsed() >= r.Ends ||
		r.State == chat.StateRecalled || r.SealedInVain() {
		return false
	}
	if pr.tooCompact(r) {
		return pr.epochs.Reachable(r.To())
	}
	if r.Kind == identity.Direct {
		return !pr.hasDevice(r, identity.UserID{}, r.In) && pr.epochs.Reachable(r.To())
	}
	if r.Unreceipted() && pr.Cfg.OnThinChannel() && r.Location().Fix.Source != chat.SourceEntered {
		return false // the next one follows by itself, and all who share would start an epoch at once
	}
	states := r.States()
	return slices.ContainsFunc(pr.outbox.addressees(r), func(u identity.UserID) bool {
		st, meant := states[u]
		return meant && st == "" && !pr.hasDevice(r, u, u) && pr.epochs.Reachable(identity.With(u)) && !pr.people.Outgrown(u)
	}) && pr.epochs.Reachable(r.To())
}

// hasDevice tells whether a message was sealed for a device that a person still
// has; entry is the person among the message's people.
func (pr *progress) hasDevice(r *history.Record, entry, u identity.UserID) bool {
	devices := pr.Cfg.Roster.Devices(u)
	return slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool {
		return !d.Own && d.User == entry && slices.ContainsFunc(devices, func(of chat.Device) bool { return of.ID == d.ID })
	})
}

// FailUnarchived marks what is on its way without a reader that it should have.
func (pr *progress) FailUnarchived(ctx context.Context) {
	for id := range pr.undelivered.Ids {
		r, err := pr.hist.Get(id)
		if err != nil || pr.hist.Closed() || !pr.unarchived(r) {
			continue // a row that cannot be read is somebody else's to report
		}
		if err := pr.outbox.setState(ctx, r, chat.StateFailed, history.FailUnarchived); err != nil && !history.Quiet(err) {
			pr.Cfg.Log.Warn("chat: a message was encrypted before the archive was known", "err", err)
		}
	}
}

// unarchived tells whether an outgoing message lacks a reader, and nobody has it.
func (pr *progress) unarchived(r *history.Record) bool {
	if !r.Out || r.Synced || r.Gone || r.Sealed == nil || r.State == chat.StateRecalled || r.AnyGot() {
		return false
	}
	info, ok := pr.epochs.Ring.Info(r.Sealed.Epoch)
	return ok && pr.arch.LacksReader(info.Members, max(r.SentMS, int64(min(info.Sent, 1<<62)))) // either may be ahead, and others judge by both
}
