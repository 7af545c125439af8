package delivery

import (
	"context"
	"slices"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/receipts"
)

// An epoch is the period for which a sender uses one key. That key reaches a device in a bundle
// called the epoch start. A device that missed the bundle cannot know that it did, so the
// author of a message watches for two signs. First, the device sends receipts in a later epoch
// without confirming the message. Second, the device that started the epoch was revoked, so
// that its epoch start can never be opened. The first sign is needed only for readers of releases
// 1 to 4, who answer no repair query.

// maxMissedEpochReseals limits how often a message is re-encrypted because a reader missed its epoch.
const maxMissedEpochReseals = 3

// A deviceInConversation identifies one device in one conversation. It is the key of progress.heard.
type deviceInConversation struct {
	device identity.DeviceID
	in     envelope.ConversationID
}

// noteTallyEpoch records the epoch in which a device sent a tally (a receipt summary).
func (pr *progress) noteTallyEpoch(m *envelope.Opened) {
	if len(pr.undelivered.Ids) == 0 || supportsRepair(pr.Cfg, m.User) {
		return
	}
	info, _ := pr.epochs.Ring.Info(m.Epoch)
	if s := (deviceInConversation{m.Device, m.Conversation}); info.Sent > pr.heard[s] {
		if pr.heard == nil {
			pr.heard = map[deviceInConversation]uint64{}
		}
		pr.heard[s], pr.Regrouped = info.Sent, true
	}
}

// Ripen schedules another check for missed epochs, if the user is in a room and has undelivered
// messages.
func (pr *progress) Ripen() {
	for _, c := range pr.hist.Convs {
		pr.Regrouped = pr.Regrouped || c.Kind == chat.KindRoom && len(pr.undelivered.Ids) > 0
	}
}

// readerMissedEpoch reports whether a room message must be re-encrypted for a reader that
// missed its epoch. At the first sign it only stores a suspicion in r.Doubt.
func (pr *progress) readerMissedEpoch(ctx context.Context, r *history.Record) bool {
	if r.Kind != chat.KindRoom || !pr.outbox.canReseal(r) || !r.Taken() || r.Settled() || r.Unreceipted() || r.State == chat.StateRecalled || r.SealedInVain() || len(r.Past) >= maxMissedEpochReseals {
		return false
	}
	revoked := func(d identity.DeviceID) bool { _, good := pr.epochs.LookupDevice(d); return !good && d != pr.Device }
	if slices.ContainsFunc(pr.epochs.Ring.Issuers(r.Sealed.Epoch), revoked) {
		return pr.epochs.Reachable(r.To())
	}
	info, _ := pr.epochs.Ring.Info(r.Sealed.Epoch)
	if r.Doubt != nil && slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == r.Doubt.Device && !d.Got }) {
		// The message may merely be as delayed as the tally, so wait long enough for another tally.
		return time.Duration(pr.Elapsed()-r.Doubt.Since)*time.Second > receipts.Patience(len(r.Devices)+1)+time.Hour
	}
	i := slices.IndexFunc(r.Devices, func(d history.DeviceRecord) bool {
		return info.Large && !d.Got && pr.heard[deviceInConversation{d.ID, info.Conversation}] > info.Sent
	})
	if i >= 0 {
		r.Doubt = &history.Doubt{Device: r.Devices[i].ID, Since: pr.Elapsed()}
		if pr.hist.Save(ctx, r) != nil {
			pr.Regrouped = true
		}
	}
	return false
}
