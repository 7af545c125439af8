package delivery

import (
	"context"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A note is a message of a user to themselves. Its reader is the device that has written it, so it is
// read at once. The user's other devices and the archive get their copy as of any message.

func (ob *outbox) isNote(r *history.Record) bool { return r.To() == identity.With(ob.User) }

// withWriter adds its reader to the devices of a note.
func (ob *outbox) withWriter(r *history.Record, others []history.DeviceRecord) []history.DeviceRecord {
	if !ob.isNote(r) {
		return others
	}
	return append(others, history.DeviceRecord{ID: ob.Device, Got: true, Read: true, File: true})
}

// alone tells whether nobody gets a copy of notes.
func (ob *outbox) alone() bool {
	return len(ob.arch.State.Readers) == 0 && !slices.ContainsFunc(ob.Cfg.Roster.Devices(ob.User), func(d chat.Device) bool { return d.ID != ob.Device })
}

// epochAmong is where a message is sealed.
func (ob *outbox) epochAmong(ctx context.Context, r *history.Record, others []identity.UserID) (envelope.EpochID, error) {
	if ob.isNote(r) {
		return ob.marks.NotesEpoch(ctx)
	}
	return ob.epochs.EpochOfMessage(ctx, r, others)
}

// settleNote stops looking after a note that was handed over for the archive alone: that confirms nothing.
func (ob *outbox) settleNote(ctx context.Context, r *history.Record) error {
	if len(r.Devices) > 1 {
		return nil
	}
	t := ob.hist.Begin()
	ob.undelivered.finish(t, r)
	return ob.hist.Commit(ctx, t)
}
