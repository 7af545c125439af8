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

// processMessage checks a decrypted message and adds it to the batch o: to be stored and
// acknowledged, retried later, or dropped.
func (ib *inbox) processMessage(ctx context.Context, o *Opening, ev chat.Arrived, b bundle.Bundle, m *envelope.Opened) {
	if ib.epochs.IsArchive(m.Epoch) {
		ib.queue.takeCopy(ctx, o, ev, b, m)
		return
	}
	if err := ib.admit(m); err != nil {
		ib.refuse(o, ev, m, err)
		return
	}
	if ib.deferForPolicy(m) {
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	}
	visible := isVisible(m.Inner.Type)
	switch err := ib.takeContent(ctx, o, ev, b, m); {
	case errors.Is(err, rooms.ErrBehind), errors.Is(err, errTooManyItems), errors.Is(err, errRateLimited):
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	case errors.Is(err, errLate) && visible:
		// The message looks expired, but this node's clock may be wrong. The bundle is kept
		// until it expires by its age, or until the clock is corrected.
		ib.epochs.Ring.Refuse(m)
		o.later = append(o.later, ev)
		return
	case errors.Is(err, errLate):
		o.msgs = append(o.msgs, m)
		o.done = append(o.done, ev)
		return
	case errors.Is(err, envelope.ErrUnsupported):
		o.later = append(o.later, ev)
		return
	case errors.Is(err, envelope.ErrMalformed):
		ib.Cfg.Log.Debug("chat: dropped content that is malformed", "bundle", ev.ID)
		// The keyring must forget the message. Otherwise a receipt for other messages would
		// also cover this one.
		ib.epochs.Ring.Refuse(m)
		o.done = append(o.done, ev)
		return
	case err != nil:
		o.T.Err = errors.Join(o.T.Err, err)
		return
	}
	o.msgs = append(o.msgs, m)
	ib.epochs.NoteHome(o.T, m.Device, ev.From)
	age, _ := ib.stamps.Lifespan(m.Inner, b)
	if !ib.oldKeys.oldKey(m) {
		ib.presence.note(o, m, max(age, ib.stamps.Passed(m.Inner))) // when in doubt, the earlier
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
		// The purge would acknowledge a withheld message, so the purge record is stored but not
		// released.
		o.purges = o.purges[:len(o.purges)-1]
	}
	o.done = append(o.done, ev)
	if visible && !held {
		ib.receipts.Confirm(o.T, receipts.Note{
			Kind: content.TypeReceipt, At: envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}, Prec: b.Header.Precedence,
			Size: int64(len(b.Payload)), Age: max(age, ib.stamps.Passed(m.Inner)),
		})
	}
}

// isVisible reports whether users see content of type t, or its effect on another message.
func isVisible(t envelope.Type) bool {
	return t == content.TypeText || t == content.TypeFile || t == content.TypeLocation || t == content.TypeCallRecord || history.IsRemark(t)
}

// takeContent dispatches a decrypted message by its type.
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
		// These types ask for an answer. The sender's key is revoked or expired, so no answer
		// can be sent to that device any more.
		return nil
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

// errLate means that a message had expired when it arrived.
var errLate = errors.New("chat: message expired before it arrived")

// errTooManyItems means that an author has reached the limit of items (replicated values, such
// as map objects) stored here.
var errTooManyItems = errors.New("chat: too many items of one author")

// errRateLimited means that a request has to wait, because its device was answered recently.
var errRateLimited = errors.New("chat: a request waits for its turn")

// admit applies the archive rules to a decrypted message: an archive user may not send, and
// visible content must also be encrypted for the required archive users.
func (ib *inbox) admit(m *envelope.Opened) error {
	if ib.arch.Reader(m.User) != nil && m.User != ib.User {
		return epochs.ErrReaderSends
	}
	if !isVisible(m.Inner.Type) {
		return nil // control messages are not archived
	}
	info, _ := ib.epochs.Ring.Info(m.Epoch)
	if ib.arch.LacksReader(info.Members, int64(min(m.Inner.Written(), 1<<62))) {
		return ib.arch.Refused(epochs.ErrUnarchived, info.Members)
	}
	return nil
}

// refuse handles a message that the admit method rejected. A message from an archive user is
// dropped, and any other message is kept for a retry.
func (ib *inbox) refuse(o *Opening, ev chat.Arrived, m *envelope.Opened, why error) {
	if errors.Is(why, epochs.ErrReaderSends) {
		ib.Cfg.Log.Warn("chat: dropped a message of an archive user, who may not send", "bundle", ev.ID)
		o.msgs = append(o.msgs, m)
		o.done = append(o.done, ev)
		return
	}
	ib.Cfg.Log.Info("chat: a message is delayed", "bundle", ev.ID, "err", why)
	ib.arch.NoteRefused(ev.ID, why)
	ib.epochs.Ring.Refuse(m)
	o.later = append(o.later, ev)
}

// takeCall passes a call signalling message to Config.Calls after the batch is committed.
func (ib *inbox) takeCall(o *Opening, b bundle.Bundle, m *envelope.Opened) error {
	c, err := content.ParseCall(m.Inner.Body)
	_, left := ib.stamps.Lifespan(m.Inner, b)
	switch {
	case err != nil:
		return err
	case m.User == ib.User:
		return nil // sent by another device of this user
	case ib.marks.Hides(identity.With(m.User)), ib.rules.separatingGroup(m.User) != "":
		return nil
	case ib.epochs.OfEpoch(m.Epoch).Kind != identity.Direct:
		return nil // group call signalling is not supported here
	case left <= 0 || m.Inner.TTL > CallLife:
		return errLate
	}
	if ib.Cfg.Calls != nil {
		o.T.Finally(func(context.Context) {
			ib.hist.Writer.Announce(func() { ib.Cfg.Calls(ib.User, m.User, c) })
		})
	}
	return nil
}

// takeNeedRekey answers a device that cannot decrypt this device's messages.
func (ib *inbox) takeNeedRekey(o *Opening, m *envelope.Opened) error {
	n, err := content.ParseNeedRekey(m.Inner.Body)
	if err != nil {
		return err
	}
	if !ib.copies.takeTurn(m, n) {
		return errRateLimited
	}
	if n.Reason == content.RekeyCloned || n.Restored > 0 {
		o.T.Finally(func(ctx context.Context) {
			if err := ib.copies.handleRequest(ctx, m, n); err != nil && !history.Quiet(err) {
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
		if err := ib.outbox.rekeyAll(ctx, c, m.Device, n); err != nil && !history.Quiet(err) {
			ib.Cfg.Log.Warn("chat: re-encrypt", "err", err)
		}
	})
	return nil
}
