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

// A device that has missed the start of an epoch cannot know of it. So authors watch for
// signs: it confirms things in a later epoch and not their message, or it can never open the
// start, because its issuer was revoked meanwhile.

// maxAgain is how often a message is sealed again for that.
const maxAgain = 3

type speaker struct {
	device identity.DeviceID
	in     envelope.ConversationID
}

// heardIn notes the epoch of a tally.
func (pr *progress) heardIn(m *envelope.Opened) {
	if len(pr.undelivered.Ids) == 0 {
		return
	}
	info, _ := pr.epochs.Ring.Info(m.Epoch)
	if s := (speaker{m.Device, m.Conversation}); info.Sent > pr.heard[s] {
		if pr.heard == nil {
			pr.heard = map[speaker]uint64{}
		}
		pr.heard[s], pr.Regrouped = info.Sent, true
	}
}

// Ripen has doubts looked at again, if there can be any.
func (pr *progress) Ripen() {
	for _, c := range pr.hist.Convs {
		pr.Regrouped = pr.Regrouped || c.Kind == chat.KindRoom && len(pr.undelivered.Ids) > 0
	}
}

// overtaken tells whether a message to a room is to be sealed again for a reader who has missed its epoch.
func (pr *progress) overtaken(ctx context.Context, r *history.Record) bool {
	if r.Kind != chat.KindRoom || !pr.outbox.canGive(r) || !r.Taken() || r.Settled() || r.Unreceipted() || r.State == chat.StateRecalled || r.SealedInVain() || len(r.Past) >= maxAgain {
		return false
	}
	revoked := func(d identity.DeviceID) bool { _, good := pr.epochs.LookupDevice(d); return !good && d != pr.Device }
	if slices.ContainsFunc(pr.epochs.Ring.Issuers(r.Sealed.Epoch), revoked) {
		return pr.epochs.Reachable(r.To())
	}
	info, _ := pr.epochs.Ring.Info(r.Sealed.Epoch)
	if r.Doubt != nil && slices.ContainsFunc(r.Devices, func(d history.DeviceRecord) bool { return d.ID == r.Doubt.Device && !d.Got }) {
		// The message may have been as late as the tally, and the next tally takes its time.
		return time.Duration(pr.Elapsed()-r.Doubt.Since)*time.Second > receipts.Patience(len(r.Devices)+1)+time.Hour
	}
	i := slices.IndexFunc(r.Devices, func(d history.DeviceRecord) bool {
		return info.Large && !d.Got && pr.heard[speaker{d.ID, info.Conversation}] > info.Sent
	})
	if i >= 0 {
		r.Doubt = &history.Doubt{Device: r.Devices[i].ID, Since: pr.Elapsed()}
		if pr.hist.Save(ctx, r) != nil {
			pr.Regrouped = true
		}
	}
	return false
}
