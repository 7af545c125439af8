package delivery

import (
	"context"
	"errors"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
	"outrider/node/chat/rooms"
)

// maxUnknown is how many messages of unknown types wait unopened for a later
// version of this program.
const maxUnknown = 64

// take gives an opened message its place.
func (ib *inbox) take(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) {
	if ib.epochs.IsArchive(m.Epoch) {
		ib.queue.takeCopy(ctx, o, ev, b, m)
		return
	}
	if err := ib.admit(m); err != nil {
		ib.turnAway(o, ev, m, err)
		return
	}
	if ib.leaves(m) {
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	}
	visible := isVisible(m.Inner.Type)
	switch err := ib.takeContent(ctx, o, ev, b, m); {
	case errors.Is(err, rooms.ErrBehind), errors.Is(err, errNoRoom):
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	case errors.Is(err, errLate) && visible: // by our clock, which may be wrong: it waits for its end by age, and for a better clock
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	case errors.Is(err, errLate):
		o.msgs, o.done = append(o.msgs, m), append(o.done, ev)
		return
	case errors.Is(err, envelope.ErrUnsupported):
		o.later = append(o.later, ev)
		return
	case errors.Is(err, envelope.ErrMalformed):
		ib.Cfg.Log.Debug("chat: dropped content that is malformed", "bundle", ev.ID)
		ib.epochs.Ring.Refuse(m) // or a receipt for others would name it too
		o.done = append(o.done, ev)
		return
	case err != nil:
		o.T.Err = errors.Join(o.T.Err, err)
		return
	}
	o.msgs = append(o.msgs, m)
	ib.epochs.NoteHome(o.T, m.Device, ev.From)
	if !ib.oldKeys.oldKey(m) {
		ib.presence.note(o, m, b.Hop.AgeDuration())
	}
	if visible && !o.unverified {
		ib.replyKeys.Offer(o.T, m.Epoch, m.Device, epochs.OffersForMessage)
	}
	held := visible && ib.holds.holdBack(o.T, ev, m, o.unverified)
	if m.ReaderPurges {
		ib.owePurge(o, ev, b, bundle.PurgeKey(m.PurgeKey))
		if !held {
			return
		}
		o.purges = o.purges[:len(o.purges)-1] // written down, not told
	}
	o.done = append(o.done, ev)
	if visible && !held {
		ib.receipts.Confirm(o.T, receipts.Note{Kind: content.TypeReceipt, At: envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}, Prec: b.Header.Precedence, Size: int64(len(b.Payload))})
	}
}

// isVisible tells whether people see content of a type, or what it does to a message.
func isVisible(t envelope.Type) bool {
	return t == content.TypeText || t == content.TypeFile || t == content.TypeLocation || t == content.TypeCallRecord || history.IsRemark(t)
}

func (ib *inbox) takeContent(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) error {
	late, err := ib.rooms.Admit(m, isVisible(m.Inner.Type))
	if err != nil {
		return err
	}
	switch t := m.Inner.Type; {
	case isVisible(t):
		return ib.incoming.takeVisible(o, ev, b, m, late)
	case t == content.TypeReceipt, t == content.TypeRead, t == content.TypeComplete:
		return ib.confirmations.takeReceipt(o, m)
	case t == content.TypeTally:
		return ib.confirmations.takeTally(o, m)
	case t == content.TypeRecall:
		return ib.recalls.takeRecall(o, m)
	case (t == content.TypeNeedRekey || t == content.TypeWhole || t == content.TypeCall) && ib.oldKeys.oldKey(m):
		return nil // nothing can be sent to that device any more
	case t == content.TypeNeedRekey:
		return ib.takeNeedRekey(o, m)
	case t == content.TypeWhole:
		return ib.changes.TakeAsk(o.T, m)
	case t == content.TypeCall:
		return ib.takeCall(o, b, m)
	case t == content.TypeRoom:
		_, err := ib.rooms.Take(ctx, o.T, m)
		if err == nil && ib.rooms.Restoring() {
			o.T.Finally(ib.progress.ResumeUnsent)
		}
		return err
	case t == content.TypeMark:
		return ib.marks.Take(ctx, o.T, m)
	case len(ib.pending) < maxUnknown:
		return envelope.ErrUnsupported
	}
	return nil
}

// errLate means that a message's own time was over when it came.
var errLate = errors.New("chat: message expired before it arrived")

// errNoRoom means that the author of an item has too many here.
var errNoRoom = errors.New("chat: too many items of one author")

// admit judges a message that was opened in an epoch that was permitted.
func (ib *inbox) admit(m *envelope.Opened) error {
	if ib.arch.Reader(m.User) != nil && m.User != ib.User {
		return epochs.ErrReaderSends
	}
	if !isVisible(m.Inner.Type) {
		return nil // says nothing that could be archived
	}
	info, _ := ib.epochs.Ring.Info(m.Epoch)
	if ib.arch.LacksReader(info.Members, int64(min(m.Inner.Written(), 1<<62))) {
		return ib.arch.Refused(epochs.ErrUnarchived, info.Members)
	}
	return nil
}

// turnAway keeps what may not be shown for later, unopened; what can never be
// shown is dropped.
func (ib *inbox) turnAway(o *Opening, ev chat.Arrived, m *envelope.Opened, why error) {
	if errors.Is(why, epochs.ErrReaderSends) {
		ib.Cfg.Log.Warn("chat: dropped a message of an archive user, who may not send", "bundle", ev.ID)
		o.msgs, o.done = append(o.msgs, m), append(o.done, ev)
		return
	}
	ib.Cfg.Log.Info("chat: a message is delayed", "bundle", ev.ID, "err", why)
	ib.arch.NoteRefused(ev.ID, why)
	ib.epochs.Ring.Refuse(m)
	o.later = append(o.later, ev)
}

// takeCall hands a step of a call on, once it is durable that it was taken.
func (ib *inbox) takeCall(o *Opening, b bundle.Bundle, m *envelope.Opened) error {
	c, err := content.ParseCall(m.Inner.Body)
	switch {
	case err != nil:
		return err
	case m.User == ib.User:
		return nil // said by another device of this user
	case ib.marks.Hides(identity.With(m.User)), ib.rules.apart(m.User) != "":
		return nil
	case ib.epochs.OfEpoch(m.Epoch).Kind != identity.Direct:
		return nil // calls of many are for a later version
	case ib.stamps.Remaining(m.Inner, b.Hop) <= 0 || m.Inner.TTL > CallLife:
		return errLate
	}
	if ib.Cfg.Calls != nil {
		o.T.Finally(func(context.Context) { ib.Cfg.Calls(ib.User, m.User, c) })
	}
	return nil
}

// takeNeedRekey answers a device that cannot read what we sent.
func (ib *inbox) takeNeedRekey(o *Opening, m *envelope.Opened) error {
	n, err := content.ParseNeedRekey(m.Inner.Body)
	if err != nil {
		return err
	}
	if n.Reason == content.RekeyCloned || n.Restored > 0 {
		o.T.Finally(func(ctx context.Context) {
			if err := ib.copies.take(ctx, m, n); err != nil && !history.Quiet(err) {
				ib.Cfg.Log.Warn("chat: cannot answer a device that was restored from a backup", "err", err)
			}
		})
		return nil
	}
	if m.User == ib.User {
		return nil
	}
	c := ib.epochs.OfEpoch(m.Epoch)
	o.T.Finally(func(ctx context.Context) {
		if ib.epochs.RekeyDue("by/" + history.DeviceIn(m.Device, c)) {
			if err := ib.outbox.rekeyAll(ctx, c, m.Device, n); err != nil && !history.Quiet(err) {
				ib.Cfg.Log.Warn("chat: re-encrypt", "err", err)
			}
		}
	})
	return nil
}
