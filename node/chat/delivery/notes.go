package delivery

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A note is a message from a user to themselves. Its reader is the device that wrote it, so it
// counts as read at once. The user's other devices and the archive get a copy, as they do for
// any message.

func (ob *outbox) isNote(r *history.Record) bool { return r.To() == identity.With(ob.User) }

// withWriter returns the given devices. If r is a note, it appends this device, marked as
// having read r.
func (ob *outbox) withWriter(r *history.Record, others []history.DeviceRecord) []history.DeviceRecord {
	if !ob.isNote(r) {
		return others
	}
	return append(others, history.DeviceRecord{ID: ob.Device, Got: true, Read: true, File: true})
}

// alone reports whether notes need no copy: the user has no other device, and there is no archive.
func (ob *outbox) alone() bool {
	return len(ob.arch.State.Readers) == 0 && !slices.ContainsFunc(ob.Cfg.Roster.Devices(ob.User), func(d chat.Device) bool { return d.ID != ob.Device })
}

// epochAmong returns the epoch (the period of one key) in which to encrypt r for the given users.
func (ob *outbox) epochAmong(ctx context.Context, r *history.Record, others []identity.UserID) (envelope.EpochID, error) {
	if ob.isNote(r) {
		return ob.marks.NotesEpoch(ctx)
	}
	return ob.epochs.EpochOfMessage(ctx, r, others)
}

// settleNote stops tracking a submitted note whose only other reader is the archive user, who
// sends no receipts.
func (ob *outbox) settleNote(ctx context.Context, r *history.Record) error {
	if len(r.Devices) > 1 {
		return nil
	}
	t := ob.hist.Begin()
	ob.undelivered.finish(t, r)
	return ob.hist.Commit(ctx, t)
}
