package delivery

import (
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// readers returns the entries of r.Devices after an encryption in epoch e (the period of one key).
// The epoch's devices come first, and keep their receipts from earlier encryptions.
func (ob *outbox) readers(e envelope.EpochID, r *history.Record) (out []history.DeviceRecord) {
	info, _ := ob.epochs.Ring.Info(e)
	earlier, sealedFor := map[identity.DeviceID]history.DeviceRecord{}, map[identity.UserID]bool{}
	served := map[identity.UserID]bool{}
	for _, d := range r.Devices {
		earlier[d.ID] = d
		if d.Served {
			served[recipientOf(r, d)] = true
		}
	}
	for i, m := range info.Members {
		if i == info.Slot || m.Flags&envelope.MemberCompliance != 0 {
			continue
		}
		d, ok := earlier[m.Device]
		if !ok {
			d = r.Device(m.User, m.Device, ob.User)
		}
		d.AwaitsConsent = false
		d.Served = d.Served || served[m.User] // the entry that says so may be replaced
		delete(earlier, m.Device)
		out = append(out, d)
		sealedFor[m.User] = true
	}
	if ob.isNote(r) {
		return out
	}
	entries := entriesByRecipient(r)
	for _, u := range ob.addressees(r) {
		// An entry outside the epoch stays if claimOf needs it to judge the person's next device.
		kept := slices.DeleteFunc(entries[u], func(d history.DeviceRecord) bool {
			_, outside := earlier[d.ID]
			evidence := r.ReachedPerson(d) && r.Item == nil
			replaced := sealedFor[u] && !evidence
			empty := d.ID.IsZero() && d.AgreedKey == identity.PublicKey{}
			return empty || !outside || replaced
		})
		out = append(out, kept...)
		delete(entries, u)
		// A recipient without known keys gets an entry without a device. The message is encrypted
		// again when the keys arrive; see nextDevices.follow.
		if !sealedFor[u] && len(kept) == 0 && r.Kind != identity.Direct {
			out = append(out, history.DeviceRecord{User: u})
		}
	}
	// A former member who has the message stays its reader, and gets its recall.
	for _, d := range r.Devices {
		if _, departed := entries[recipientOf(r, d)]; departed && !d.Own && r.CompleteOn(d) {
			out = append(out, d)
		}
	}
	return out
}

// readersTellFetches reports whether the recipients' devices for which r is encrypted say when a
// client has fetched it.
func (ob *outbox) readersTellFetches(r *history.Record) bool {
	for _, d := range r.Devices {
		if d.Own || d.ID.IsZero() || ob.tellsFetches[d.ID] {
			continue
		}
		if !chat.DeviceUnderstands(ob.Cfg.Roster, recipientOf(r, d), d.ID, uint64(content.KindFetched)) {
			return false
		}
		ob.tellsFetches[d.ID] = true
	}
	return true
}
