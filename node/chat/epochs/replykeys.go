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

// An epoch is the period for which a conversation uses one key. The device that starts an
// epoch, its issuer, usually sends that key encrypted to a prekey, which each device publishes
// in advance. A prekey's secret is kept for a while. Somebody who recorded the traffic and
// later captures the device could use that secret to recover erased messages.
//
// A reply key is a one-time key that a device offers for the next epoch, in place of its
// prekey. Its secret is not kept after use, so erased messages become unrecoverable at once.
//
// On fast links, conversations move to epochs with reply keys automatically. A device that
// opens an epoch started with a prekey sends the issuer a reply key, and the issuer starts a
// new epoch. The same happens when a message arrives in an epoch that is half-way to its end or
// still depends on a prekey. Reply keys travel in an otherwise empty receipt, which release 1
// ignores.

// Daily limits on the reply keys sent to one device, when prompted by an epoch start and by a
// message.
const (
	OffersForStart   = 8
	OffersForMessage = 1
)

// usesReplyKeys reports whether reply keys are enabled and the path of an epoch can afford them. A
// key and the epoch that follows take 3 kB.
func (ep *Epochs) usesReplyKeys(e envelope.EpochID) bool {
	return ep.Cfg.ReplyKeys && !ep.PathIn(e).Slow()
}

// An offerCount counts the reply keys sent to one device within a day.
type offerCount struct {
	since time.Duration
	count int
}

// Offer schedules a reply key for a device that has sent in epoch e. The key goes out once
// transaction t is durable. The last argument is the daily limit for that device.
func (rk *ReplyKeys) Offer(t *history.Tx, e envelope.EpochID, to identity.DeviceID, dailyLimit int) {
	if rk.arch.Archives() || !rk.epochs.Ring.Wanting(e) {
		return
	}
	if rk.epochs.OfEpoch(e).Kind == chat.KindRoom {
		// No reply keys are offered in a room. Each key would travel to all members, and the
		// keys would help only if no member is offline.
		return
	}
	if !rk.epochs.usesReplyKeys(e) {
		return
	}
	t.Finally(func(ctx context.Context) {
		if err := rk.send(ctx, e, to, dailyLimit); err != nil && !history.Quiet(err) {
			// The key is not retried, because the next epoch prompts another offer.
			rk.Cfg.Log.Warn("chat: offer a reply key", "err", err)
		}
	})
}

func (rk *ReplyKeys) send(ctx context.Context, e envelope.EpochID, to identity.DeviceID, dailyLimit int) error {
	now, n := rk.Cfg.Clock.Elapsed(), rk.offered[to]
	if n == nil || now-n.since >= 24*time.Hour {
		n = &offerCount{since: now}
		rk.offered[to] = n
	}
	if n.count >= dailyLimit || rk.epochs.Ring.Spent(e) || !rk.epochs.Ring.Wanting(e) {
		return nil
	}
	n.count++
	keys, err := rk.epochs.Ring.OfferReply(to)
	if err != nil || keys == nil {
		return err
	}
	// The key's tag (bundle address) must be watched before the other device can use the key.
	if err := rk.epochs.Watch(ctx); err != nil {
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

// Take stores the reply keys in receipt m. Once there is one from every device, it starts a new
// epoch with them.
func (rk *ReplyKeys) Take(t *history.Tx, m *envelope.Opened) error {
	keys, err := content.ParseReplyKeys(m.Inner.Body)
	if err != nil || len(keys) == 0 {
		return err
	}
	rk.epochs.Ring.TakeReplies(m.Device, keys)
	c := rk.epochs.OfEpoch(m.Epoch)
	if c.IsZero() || !rk.epochs.usesReplyKeys(m.Epoch) {
		return nil
	}
	t.Finally(func(ctx context.Context) {
		if err := rk.startWithReplyKeys(ctx, c); err != nil && !history.Quiet(err) {
			// The next message to the conversation tries to start the epoch again.
			rk.Cfg.Log.Warn("chat: start an epoch with reply keys", "err", err)
		}
	})
	return nil
}

// startWithReplyKeys starts an epoch with reply keys if that improves on the current epoch. It
// sends an empty receipt in the new epoch, because the keyring reuses an epoch only after a
// first message.
func (rk *ReplyKeys) startWithReplyKeys(ctx context.Context, c identity.Conversation) error {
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

// ReplyKeys offers one-time reply keys to other devices, and starts epochs with theirs.
type ReplyKeys struct {
	history.Owner
	arch   *Archive
	epochs *Epochs

	offered map[identity.DeviceID]*offerCount
}
