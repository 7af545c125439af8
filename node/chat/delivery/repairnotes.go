package delivery

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
	"outrider/node/chat/internal/repair"
)

const (
	// maxNotesPerDevice limits the opened notes of one device. Further ones stay pending bundles.
	maxNotesPerDevice = 8
	// noteInterval is the least time between acting on two notes of one device.
	noteInterval = time.Second
)

// repairNotes sends repair notes, and holds those that have arrived until they are acted on.
type repairNotes struct {
	history.Owner
	hist   *history.History
	epochs *epochs.Epochs

	key     identity.PrivateKey // of this device; zero while the user is locked
	tagKeys func() [][32]byte
	arrived map[identity.DeviceID][]*arrivedNote
}

// An arrivedNote is a note whose bundle is not purged yet.
type arrivedNote struct {
	repair.Received
	id      bundle.ID
	purge   bundle.PurgeRecord
	age     time.Duration // on arrival
	due     time.Duration // by Clock.Elapsed
	lastDue time.Duration // beyond which a query is not postponed; 0 until it is
	keyTime time.Duration // Config.KeyTime when it was last postponed
	taken   bool          // the notice is recorded
}

func (rn *repairNotes) open(key identity.PrivateKey, tagKeys func() [][32]byte) {
	rn.key = key
	rn.tagKeys = tagKeys
	rn.hist.OnShut(func() { rn.key = identity.PrivateKey{} })
}

// peer finds a device with which notes may be exchanged now.
func (rn *repairNotes) peer(id identity.DeviceID) (chat.Device, bool) {
	if _, accepted := rn.epochs.LookupDevice(id); !accepted || id == rn.Device {
		return chat.Device{}, false
	}
	return rn.Cfg.Roster.Device(id)
}

// isNote reports whether a bundle of kind message with this tag is a note for this device.
func (rn *repairNotes) isNote(t identity.Tag) bool {
	return rn.tagKeys != nil && slices.ContainsFunc(rn.tagKeys(), func(k [32]byte) bool { return repair.Tag(k, rn.Device) == t })
}

// openAndQueue opens an arrived note, and queues it for repairs.Review. It returns nil if it has not.
func (rn *repairNotes) openAndQueue(o *Opening, ev chat.Arrived, b bundle.Bundle) (queued *arrivedNote) {
	n, err := repair.Open(rn.key, rn.epochs.LookupDevice, b.Header.Raw(), b.Payload)
	queue := rn.arrived[n.Device]
	purge := bundle.NewPurgeRecord(b, n.Purge)
	forLaterMachine := !n.Answer && isLaterRestore(n.Restore, prekey.RestoredAt(rn.epochs.Ring.NextPrekey()))
	switch {
	case errors.Is(err, envelope.ErrUnknownSender), forLaterMachine, len(queue) >= maxNotesPerDevice:
		o.later = append(o.later, ev)
	case err != nil, !purge.Valid():
		rn.Cfg.Log.Debug("chat: dropped a repair note", "bundle", ev.ID, "err", err)
		o.done = append(o.done, ev)
	case !slices.ContainsFunc(queue, func(other *arrivedNote) bool { return other.id == ev.ID }):
		due := rn.Cfg.Clock.Elapsed() + time.Duration(len(queue))*noteInterval
		queued = &arrivedNote{Received: n, id: ev.ID, purge: purge, age: b.Hop.AgeDuration(), due: due}
		rn.arrived[n.Device] = append(queue, queued)
	}
	return queued
}

func (rn *repairNotes) deadline() time.Duration {
	next := chat.Never
	for _, queue := range rn.arrived {
		for _, n := range queue {
			next = min(next, n.due)
		}
	}
	return next
}

// due returns the notes whose time has come, the earliest first.
func (rn *repairNotes) due() (notes []*arrivedNote) {
	now := rn.Cfg.Clock.Elapsed()
	for _, queue := range rn.arrived {
		for _, n := range queue {
			if n.due <= now {
				notes = append(notes, n)
			}
		}
	}
	slices.SortFunc(notes, func(a, b *arrivedNote) int { return cmp.Compare(a.due, b.due) })
	return notes
}

// finish purges a note that was acted on.
func (rn *repairNotes) finish(ctx context.Context, n *arrivedNote) error {
	if err := rn.hist.Writer.Purge(ctx, n.purge); err != nil && !errors.Is(err, chat.ErrNotFound) {
		return err
	}
	rn.arrived[n.Device] = slices.DeleteFunc(rn.arrived[n.Device], func(other *arrivedNote) bool { return other == n })
	if len(rn.arrived[n.Device]) == 0 {
		delete(rn.arrived, n.Device)
	}
	return nil
}

// send submits a note for a device.
func (rn *repairNotes) send(ctx context.Context, to chat.Device, n repair.Note, p bundle.Precedence, life time.Duration) (history.SealedRecord, error) {
	if rn.hist.Closed() {
		return history.SealedRecord{}, chat.ErrLocked
	}
	tag := repair.Tag(rn.tagKeys()[0], to.ID)
	var flags bundle.Flags
	if partner := rn.Cfg.Partners.Of(to.User); partner != nil {
		tag = repair.Tag(partner.Abroad.TagKey, to.ID)
		if err := rn.Cfg.Partners.Cross(ctx, partner, tag); err != nil {
			return history.SealedRecord{}, err
		}
	} else if p == bundle.Routine && !rn.Cfg.Unmarked {
		flags = bundle.FlagReceipt
	}
	var purge bundle.PurgeKey
	rand.Read(purge[:])
	h, err := rn.epochs.Header(tag, p, life, purge, bundle.KindMessage, flags)
	if err != nil {
		return history.SealedRecord{}, err
	}
	payload, err := repair.Seal(rn.key, to.Key, h.Raw(), purge, n)
	if err != nil {
		return history.SealedRecord{}, err
	}
	b, err := rn.epochs.Made(h, payload, purge)
	if err != nil {
		return history.SealedRecord{}, err
	}
	rn.Cfg.Log.Debug("chat: sending a repair note", "bundle", b.Rec.ID, "answer", n.Answer, "bytes", len(payload))
	return b.Rec, rn.hist.Writer.Submit(ctx, b.Bundle, rn.epochs.NodesOf(to))
}
