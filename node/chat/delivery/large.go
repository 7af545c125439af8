package delivery

import (
	"context"
	"errors"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// takeStart processes a message that carries a large room's new key, and so starts an epoch
// (the period in which that key is used).
func (ib *inbox) takeStart(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) {
	ib.epochs.Standing.Start = true
	switch info, err := ib.epochs.Ring.OpenStart(m); {
	case err == nil:
		ib.epochOpened(ctx, o, info)
	case errors.Is(err, envelope.ErrNotForUs), errors.Is(err, envelope.ErrForged), errors.Is(err, envelope.ErrMalformed):
	case errors.Is(err, envelope.ErrKeyGone), errors.Is(err, envelope.ErrTooFarAhead):
		// These errors concern the direct conversation that carries the message, not the room.
		o.T.Finally(func(ctx context.Context) { ib.epochs.AskRekey(ctx, ev.Tag, content.RekeyKeyGone) })
	default:
		ib.epochs.Ring.Refuse(m)
		ib.deferEpochStart(o, ev, err)
		return
	}
	o.msgs = append(o.msgs, m)
	o.done = append(o.done, ev)
	if m.ReaderPurges && !ib.epochs.IsArchive(m.Epoch) {
		ib.owePurge(o, ev, b, bundle.PurgeKey(m.PurgeKey))
	}
}

// takeJoint processes a joint message, which combines the tallies (receipt summaries) of
// several devices.
func (ib *inbox) takeJoint(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, j *envelope.Joint) {
	if ib.watched.Had(ib.User, ev.ID) || ib.epochs.IsArchive(j.Epoch) && ib.queue.marked(ev.ID) {
		o.done = append(o.done, ev)
		return
	}
	waits, err := ib.receipts.TakeJoint(o.T, ev.ID, j, func(m *envelope.Opened) bool {
		if ib.oldKeys.holdsBack(o, m) {
			return false
		}
		if ib.epochs.IsArchive(j.Epoch) {
			// A joint message has no timestamp, so its send time is estimated from the bundle's age.
			m.Inner.Sent = uint64(max(0, ib.NowMS()-b.Hop.AgeDuration().Milliseconds()))
			if err := ib.queue.takeArchive(ctx, o, ev, b, m); !errors.Is(err, envelope.ErrMalformed) {
				o.T.Err = errors.Join(o.T.Err, err)
			}
			return true
		}
		if ib.admit(m) != nil {
			return true // tallies from an archive user are ignored
		}
		ib.repairs.queries.hear(m)
		_, err := ib.rooms.Admit(m, false)
		return err == nil && ib.confirmations.takeTally(o, m) == nil
	})
	if err != nil {
		ib.Cfg.Log.Debug("chat: dropped a bundle that cannot be decrypted", "bundle", ev.ID, "err", err)
	}
	if waits {
		o.later = append(o.later, ev)
	} else {
		o.joints++
		o.done = append(o.done, ev)
	}
}

// announceRemovals schedules receipts that tell a room's members which removals this device has
// learnt of.
func (ib *inbox) announceRemovals(ctx context.Context) {
	t := ib.hist.Begin()
	ib.rooms.Announce(t, ib.receipts.NoteRemoval)
	if err := ib.hist.CommitRows(ctx, t); err != nil && !history.Quiet(err) {
		ib.Cfg.Log.Warn("chat: cannot record that a removal is known", "err", err)
	}
}
