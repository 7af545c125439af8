package epochs

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
)

// rekeyPause is the minimum interval between two rekey requests that this device sends to one
// party, and between two that it answers for one party. A rekey request asks for a new key.
const rekeyPause = 24 * time.Hour

// RekeyDue is a persistent rate limit. It returns true at most once per rekeyPause for each
// value of its argument, which names the party that is limited.
func (ep *Epochs) RekeyDue(who string) bool {
	name := history.RecAsked + who
	var last int64
	if ep.recs.Read(name, &last) && ep.Elapsed()-last < int64(rekeyPause/time.Second) {
		return false
	}
	b, err := identity.Marshal(ep.Elapsed())
	if err == nil {
		err = ep.recs.PutRecord(name, b)
	}
	return err == nil
}

// AskRekey asks the authors of an epoch (the period of one key) to start a new epoch, and to
// resend the messages that this device can no longer decrypt. The tag t, a bundle's address,
// identifies the epoch.
func (ep *Epochs) AskRekey(ctx context.Context, t identity.Tag, why content.RekeyReason) {
	old, ok := ep.EpochOf(t)
	if !ok || ep.IsArchive(old) { // an archive user never sends
		return
	}
	c := ep.OfEpoch(old)
	if c.IsZero() || !ep.RekeyDue("to/"+history.RecordName(c)) {
		return
	}
	if err := ep.sendNeedRekey(ctx, old, c, why); err != nil && !history.Quiet(err) {
		ep.Cfg.Log.Warn("chat: ask for a new epoch", "err", err)
	}
}

func (ep *Epochs) sendNeedRekey(ctx context.Context, old envelope.EpochID, c identity.Conversation, why content.RekeyReason) error {
	if err := ep.Ring.Refresh(ep.SealedAs(c)); err != nil {
		return err
	}
	return ep.SendRekey(ctx, content.NeedRekey{Reason: why, Epochs: []envelope.EpochID{old}, Missing: Trim(ep.Ring.Missing(old))}, c)
}

// SendRekey sends request n to a conversation's devices, together with this device's current prekeys.
func (ep *Epochs) SendRekey(ctx context.Context, n content.NeedRekey, c identity.Conversation) error {
	raw, err := ep.Ring.Prekeys()
	if err != nil {
		return err
	}
	// Only the current prekey and the next one are sent.
	for _, b := range raw[max(0, len(raw)-2):] {
		p, err := identity.ParsePrekey(b)
		if err != nil {
			return err
		}
		n.Prekeys = append(n.Prekeys, p)
	}
	body, err := n.Encode()
	if err != nil {
		return err
	}
	epoch, err := ep.EpochFor(ctx, c, bundle.Priority)
	if err != nil {
		return err
	}
	_, err = ep.SendControl(ctx, epoch, content.TypeNeedRekey, body, bundle.Priority, ReceiptLife)
	return err
}
