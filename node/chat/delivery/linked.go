package delivery

import (
	"context"
	"errors"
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

// A linked device holds copies of messages whose epochs it never had. This file stores
// them, and brings recalls to them: from the sender, and from the device that was copied.

// Lacks tells whether a copied row is new here, and has not expired, been deleted or been recalled.
func (ic *incoming) Lacks(r *history.Record) (bool, error) {
	ref := envelope.Ref{Epoch: r.Sealed.Epoch, Slot: r.Sealed.Slot, Index: r.Sealed.Index}
	if ic.recalls.copyRecalled(ref, r.From) || ic.lifetimes.Ending(r) != EndsLater || ic.marks.Deleted(r.To(), r.Name()) {
		return false, nil
	}
	if old, err := ic.hist.Known(r.From, uint64(r.SentMS)); old != nil || err != nil {
		return false, err
	}
	ended, err := ic.lifetimes.hasEnded(r)
	return !ended, err
}

// TakeCopies stores the rows that this device lacks, and counts them. They raise no events:
// screens, bots and TAK clients would take them for new messages.
func (ic *incoming) TakeCopies(ctx context.Context, rows []*history.Record) (int, error) {
	o := &Opening{T: ic.hist.Begin()}
	for _, r := range rows {
		if lacks, err := ic.Lacks(r); err != nil {
			return 0, err
		} else if lacks {
			r.Msg = history.NewID()
			ic.rules.shorten(r, ic.User)
			o.visible = append(o.visible, r)
		}
	}
	n := len(o.visible)
	if err := ic.place(o); err != nil {
		clear(ic.hist.Fresh)
		return 0, err
	}
	if err := ic.hist.Commit(ctx, o.T); err != nil {
		return 0, err
	}
	for _, do := range o.T.Last {
		if ic.hist.Closed() {
			return n, chat.ErrLocked
		}
		do(ctx)
	}
	return n, nil
}

// recalledBy names a recall that cannot be checked until its message is copied here.
func recalledBy(ref envelope.Ref, by identity.DeviceID) string {
	return recalledName(ref) + "/" + by.String()
}

// copyRecalled tells whether a message was recalled before it was copied here.
func (rs *recalls) copyRecalled(ref envelope.Ref, from identity.DeviceID) bool {
	return slices.ContainsFunc([]string{recalledName(ref), recalledBy(ref, from), recalledBy(ref, rs.Device)}, rs.recs.Has)
}

// recallCopy takes a recall of a message in an epoch that this device does not have.
func (rs *recalls) recallCopy(o *Opening, m *envelope.Opened, ref envelope.Ref) error {
	r, err := rs.hist.At(o.T, rs.hist.PlaceKey(ref.Epoch, ref.Slot, ref.Index))
	by := m.Device
	if m.User == rs.User {
		by = rs.Device
	}
	switch {
	case err != nil:
		return err
	case r == nil && len(rs.Cfg.Roster.Devices(rs.User)) > 1:
		rs.recs.Set(o.T, recalledBy(ref, by), rs.Elapsed()+int64(rs.Cfg.MaxTTL/time.Second))
	case r != nil && r.Copied && (by == r.From || by == rs.Device):
		return rs.takeRecallOf(o, ref)
	}
	return nil
}

// linkedSince tells whether a user has a device in an epoch, and another that is not.
func linkedSince(roster chat.Roster, info envelope.EpochInfo, user identity.UserID) bool {
	return slices.ContainsFunc(info.Members, func(m envelope.Member) bool { return m.User == user }) &&
		slices.ContainsFunc(roster.Devices(user), func(d chat.Device) bool { return !epochs.IsMember(info, d.ID) })
}

// forwardRecall passes a recall on to devices of this user that its sender did not reach.
func (rs *recalls) forwardRecall(ctx context.Context, in envelope.EpochID, ref envelope.Ref) {
	if info, _ := rs.epochs.Ring.Info(in); !linkedSince(rs.Cfg.Roster, info, rs.User) {
		return
	}
	body, err := content.Recall{Messages: []envelope.Ref{ref}}.Encode()
	if err == nil {
		in, err = rs.marks.OwnEpoch(ctx)
	}
	if err == nil {
		_, err = rs.epochs.SendControl(ctx, in, content.TypeRecall, body, bundle.Priority, rs.Cfg.MaxTTL)
	}
	if err != nil && !history.Quiet(err) {
		rs.Cfg.Log.Warn("chat: a recall was not passed on to the user's other devices", "err", err)
	}
}

// repeatRecall also sends a room's recall in the current epoch, if a reader has linked a device since.
func (ob *outbox) repeatRecall(ctx context.Context, r *history.Record, sent envelope.EpochID, body []byte, ttl time.Duration) error {
	info, _ := ob.epochs.Ring.Info(sent)
	linked := func(m envelope.Member) bool { return linkedSince(ob.Cfg.Roster, info, m.User) }
	if r.Kind != chat.KindRoom || !ob.rooms.Inside(r.To()) || !slices.ContainsFunc(info.Members, linked) {
		return nil
	}
	epoch, err := ob.epochAmong(ctx, r, ob.people.Others(r.To()))
	if errors.Is(err, epochs.ErrNoKeys) || epoch == sent {
		return nil
	}
	if err == nil {
		_, err = ob.epochs.SendControl(ctx, epoch, content.TypeRecall, body, max(r.Prec, bundle.Priority), ttl)
	}
	return err
}
