package epochs

import (
	"context"
	"fmt"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// An epoch started with reply keys leaves no secret behind that opens a recording
// of its start, so what burned in it is gone at once. Where links are fat,
// conversations go over to such epochs by themselves: whoever opened one that was
// started with a prekey sends its issuer a reply key, and the issuer starts another
// at once. The same happens when something is said in an epoch that is half-way to
// its end, or still stands on a prekey. A key goes out in a receipt for nothing, which
// the first release passes over.

// How many reply keys a device may have got in a day for another to be sent.
const (
	OffersForStart   = 8
	OffersForMessage = 1
)

// usesReplyKeys tells whether the links can afford them: a key and the epoch that follows take 3 kB.
func (ep *Epochs) usesReplyKeys() bool { return ep.Cfg.ReplyKeys && !ep.Cfg.OnThinChannel() }

// An offers counts the reply keys of a day for one device.
type offers struct {
	since time.Duration
	count int
}

// Offer has a reply key sent to a device that speaks in an epoch, once what
// is being opened is durable.
func (rk *ReplyKeys) Offer(t *history.Tx, e envelope.EpochID, to identity.DeviceID, most int) {
	if !rk.epochs.usesReplyKeys() || rk.arch.Archives() || !rk.epochs.Ring.Wanting(e) || rk.epochs.EpochByRadio(e) {
		return
	}
	if rk.epochs.OfEpoch(e).Kind == chat.KindRoom {
		return // each key would travel to all members, and be of use only if none of them is away
	}
	t.Finally(func(ctx context.Context) {
		if err := rk.send(ctx, e, to, most); err != nil && !history.Quiet(err) {
			rk.Cfg.Log.Warn("chat: offer a reply key", "err", err) // the next epoch brings another chance
		}
	})
}

func (rk *ReplyKeys) send(ctx context.Context, e envelope.EpochID, to identity.DeviceID, most int) error {
	now, n := rk.Cfg.Clock.Elapsed(), rk.offered[to]
	if n == nil || now-n.since >= 24*time.Hour {
		n = &offers{since: now}
		rk.offered[to] = n
	}
	if n.count >= most || rk.epochs.Ring.Spent(e) || !rk.epochs.Ring.Wanting(e) {
		return nil
	}
	n.count++
	keys, err := rk.epochs.Ring.OfferReply(to)
	if err != nil || keys == nil {
		return err
	}
	if err := rk.epochs.Watch(ctx); err != nil { // before it can be used
		return err
	}
	return rk.sendKeys(ctx, e, keys)
}

func (rk *ReplyKeys) sendKeys(ctx context.Context, e envelope.EpochID, keys content.ReplyKeys) error {
	body, err := keys.Encode()
	if err != nil {
		return fmt.Errorf("chat: reply keys: %w", err)
	}
	_, err = rk.epochs.SendControl(ctx, e, content.TypeReceipt, body, bundle.Routine, 24*time.Hour)
	return err
}

// Take keeps the reply keys that came for this device, and starts the epoch
// that they are for when there is one of every device.
func (rk *ReplyKeys) Take(t *history.Tx, m *envelope.Opened) error {
	keys, err := content.ParseReplyKeys(m.Inner.Body)
	if err != nil || len(keys) == 0 {
		return err
	}
	rk.epochs.Ring.TakeReplies(m.Device, keys)
	c := rk.epochs.OfEpoch(m.Epoch)
	if !rk.epochs.usesReplyKeys() || c.IsZero() {
		return nil
	}
	t.Finally(func(ctx context.Context) {
		if err := rk.goOver(ctx, c); err != nil && !history.Quiet(err) {
			rk.Cfg.Log.Warn("chat: start an epoch with reply keys", "err", err) // the next message tries again
		}
	})
	return nil
}

// goOver starts an epoch with reply keys if there is a reason to. It is in use once
// something was sealed in it, so that what is said next needs no new one.
func (rk *ReplyKeys) goOver(ctx context.Context, c identity.Conversation) error {
	ids := rk.epochs.Ring.Epochs(rk.epochs.SealedAs(c))
	if len(ids) == 0 || !rk.epochs.Ring.Outdone(ids[len(ids)-1]) {
		return nil
	}
	e, err := rk.epochs.EpochFor(ctx, c, bundle.Routine)
	if err != nil {
		return err
	}
	return rk.sendKeys(ctx, e, nil)
}

// ReplyKeys hands out reply keys, and begins epochs with those of others.
type ReplyKeys struct {
	history.Owner
	arch   *Archive
	epochs *Epochs

	offered map[identity.DeviceID]*offers
}
