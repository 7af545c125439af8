package delivery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// Recall deletes a sent message for everyone. It erases the content here and, if the message
// was already submitted to the mesh, purges its bundles and asks its readers to erase it.
func (ob *outbox) Recall(ctx context.Context, r *history.Record) error {
	if !r.Out || r.Synced || r.Gone || r.State == chat.StateRecalled || ob.lifetimes.StateOf(r) == chat.StateExpired {
		return fmt.Errorf("chat: this message cannot be recalled: %w", chat.ErrState)
	}
	// The message's edits are withdrawn first. If the message were erased first and the node
	// crashed, nothing would find them.
	if err := ob.remarks.Withdraw(ctx, r); err != nil {
		return err
	}
	var fileBlob *history.SealedRecord
	if b := r.Blob(); b != nil {
		c := *b
		fileBlob = &c
	}
	submitted := r.Taken() || len(r.Past) > 0 // it may be waiting for another encryption
	t := ob.hist.Begin()
	t.Add(ob.undelivered.openDrops(r)...)
	ob.lifetimes.eraseContent(t, r, chat.StateRecalled)
	r.Owed = submitted
	if submitted {
		if fileBlob != nil && fileBlob.Taken {
			r.Past = append(r.Past, *fileBlob) // to be purged too
		}
		t.Add(ob.undelivered.openOp(r, history.OpenUnsent))
		ob.hist.Change(t, r)
	}
	if err := ob.hist.Commit(ctx, t); err != nil {
		return err
	}
	ob.undelivered.forget(r.Msg)
	if submitted {
		ob.undelivered.track(r.Msg, true)
	}
	ob.screens.Changed(r)
	if err := ob.tellRecall(ctx, r); err != nil && !history.Quiet(err) {
		ob.Cfg.Log.Warn("chat: a recall is delayed", "err", err) // r.Owed is durable, so it is retried
	}
	return nil
}

// tellRecall purges a recalled message from the mesh and asks its readers to erase it. r.Owed
// marks that this is still to do: tellRecall clears the flag on success, and is retried while
// the flag is set.
func (ob *outbox) tellRecall(ctx context.Context, r *history.Record) error {
	if !r.Owed {
		return nil
	}
	var refs []envelope.Ref
	for _, b := range r.Sealings() {
		rec, err := ob.epochs.PurgeRecord(b)
		if err != nil {
			return err
		}
		if err := ob.hist.Writer.Purge(ctx, rec); err != nil && !errors.Is(err, chat.ErrNotFound) {
			return fmt.Errorf("chat: recall: %w", err)
		}
		if !b.Epoch.IsZero() && len(refs) < content.MaxRecalls {
			refs = append(refs, envelope.Ref{Epoch: b.Epoch, Slot: b.Slot, Index: b.Index})
		}
	}
	if err := ob.sendRecall(ctx, r, refs); err != nil {
		return err
	}
	r.Owed = false
	t := ob.hist.Begin()
	t.Add(ob.undelivered.openDrops(r)...)
	ob.hist.Change(t, r)
	if err := ob.hist.Commit(ctx, t); err != nil {
		return err
	}
	ob.undelivered.forget(r.Msg)
	return nil
}

func (ob *outbox) sendRecall(ctx context.Context, r *history.Record, refs []envelope.Ref) error {
	left := r.Left(ob.Elapsed())
	if len(refs) == 0 || left <= 0 {
		return nil
	}
	epoch, err := ob.recallEpoch(ctx, r)
	if errors.Is(err, epochs.ErrNoKeys) && (ob.people.RevokedThere(r.To()) || r.Kind == chat.KindRoom && len(ob.addressees(r)) == 0) {
		return nil // no reader is left to notify
	}
	if err != nil {
		return err
	}
	body, err := content.Recall{Messages: refs}.Encode()
	if err != nil {
		return fmt.Errorf("chat: recall: %w", err)
	}
	_, err = ob.epochs.SendControl(ctx, epoch, content.TypeRecall, body, max(r.Prec, bundle.Priority), max(left, time.Minute))
	if err != nil {
		return err
	}
	return ob.repeatRecall(ctx, r, epoch, body, max(left, time.Minute))
}

// linkedSince reports whether a user has linked a device since an epoch (the period of one key)
// began: one of the user's devices is a member of the epoch, and another is not.
func linkedSince(roster chat.Roster, info envelope.EpochInfo, user identity.UserID) bool {
	return slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return m.User == user }) &&
		slices.ContainsFunc(roster.Devices(user), func(d chat.Device) bool { return !epochs.IsMember(info, d.ID) })
}

// repeatRecall sends the recall of a room message again, for the readers who are not in the epoch
// of the first recall. Those of an earlier encryption get it in that epoch. If it is gone, or if a
// reader has linked a device since, the recall also goes in the current epoch.
func (ob *outbox) repeatRecall(ctx context.Context, r *history.Record, sent envelope.EpochID, body []byte, ttl time.Duration) error {
	if r.Kind != chat.KindRoom {
		return nil
	}
	send := func(e envelope.EpochID) error {
		_, err := ob.epochs.SendControl(ctx, e, content.TypeRecall, body, max(r.Prec, bundle.Priority), ttl)
		return err
	}
	outside := func(info envelope.EpochInfo, devices []history.DeviceRecord) []history.DeviceRecord {
		return slices.DeleteFunc(slices.Clone(devices), func(d history.DeviceRecord) bool { return d.ID.IsZero() || epochs.IsMember(info, d.ID) })
	}
	first, _ := ob.epochs.Ring.Info(sent)
	untold := outside(first, r.Devices)
	for _, b := range r.Past {
		earlier, _ := ob.epochs.Ring.Info(b.Epoch)
		rest := outside(earlier, untold)
		if len(rest) == len(untold) || ob.epochs.Ring.Spent(b.Epoch) {
			continue
		}
		if err := send(b.Epoch); err != nil {
			return err
		}
		untold = rest
	}
	linked := slices.ContainsFunc(first.Members, func(m envelope.Member) bool { return linkedSince(ob.Cfg.Roster, first, m.User) })
	if !ob.rooms.Inside(r.To()) || (!linked && len(untold) == 0) {
		return nil
	}
	epoch, err := ob.epochAmong(ctx, r, ob.people.Others(r.To()))
	if errors.Is(err, epochs.ErrNoKeys) || epoch == sent {
		return nil
	}
	if err != nil {
		return err
	}
	return send(epoch)
}
