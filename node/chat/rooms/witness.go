package rooms

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A message and its sender's removal or revocation reach the members in different orders. A member
// cannot take back a message that it has shown, so the other members show it too. That member's
// receipt, which all of them receive anyway, makes it the witness that the message arrived in time
// somewhere.

// recWitness, followed by an epoch and a slot, names the record of a testimony.
const recWitness = "witness/"

// Limits on the testimonies, the witnesses per testimony, and the ranges per witness.
const maxTestimonies, maxWitnesses, maxWitnessed = 2048, 16, 64

// A sender identifies one device in one epoch.
type sender struct {
	Epoch envelope.EpochID `cbor:"1,keyasint"`
	Slot  uint16           `cbor:"2,keyasint"`
}

func (s sender) record() string { return fmt.Sprintf("%s%v/%d", recWitness, s.Epoch, s.Slot) }

// A testimony lists a sender's messages that other devices have confirmed and this device has not
// accepted.
type testimony struct {
	Of   sender                                 `cbor:"1,keyasint"`
	By   map[identity.DeviceID][]envelope.Range `cbor:"2,keyasint"` // message indexes, by confirming device
	Ends int64                                  `cbor:"3,keyasint"` // expiry, s of Clock.Elapsed
}

// witnessesOf returns the devices that have confirmed the message with the given index.
func (ts *testimony) witnessesOf(index uint32) (out []identity.DeviceID) {
	for d, ranges := range ts.By {
		if slices.ContainsFunc(ranges, func(r envelope.Range) bool { return r.From <= index && index <= r.To }) {
			out = append(out, d)
		}
	}
	return out
}

// witnesses holds the testimonies of one user.
type witnesses struct {
	history.Owner
	recs   *history.Records
	epochs *epochs.Epochs

	kept    map[sender]*testimony
	awaited map[sender]bool // senders with a message that is waiting for a witness
}

func (w *witnesses) load() {
	w.kept, w.awaited = map[sender]*testimony{}, map[sender]bool{}
	for name := range w.recs.Records(recWitness) {
		if ts := new(testimony); w.recs.Read(name, ts) {
			w.kept[ts.Of] = ts
		}
	}
}

// lacking yields the message indexes in told that this device has not accepted.
func (w *witnesses) lacking(s sender, told []envelope.Range) func(func(uint32) bool) {
	return epochs.News(told, w.epochs.Ring.Accepted(envelope.ChainRanges{Epoch: s.Epoch, Slot: s.Slot, Ranges: told}))
}

// note records the messages that a device has confirmed, and reports whether a message may be
// waiting for that. It keeps two witnesses per message, in case one is removed too. Each index
// examined is deducted from budget.
func (w *witnesses) note(t *history.Tx, by identity.DeviceID, c envelope.ChainRanges, budget *int) (awaited bool) {
	s := sender{c.Epoch, c.Slot}
	ts, known := w.kept[s]
	if !known {
		ts = &testimony{Of: s, By: map[identity.DeviceID][]envelope.Range{}}
	}
	ranges := ts.By[by]
	if !known && len(w.kept) >= maxTestimonies && !w.awaited[s] || ranges == nil && len(ts.By) >= maxWitnesses {
		return false
	}
	for n := range w.lacking(s, c.Ranges) {
		*budget--
		if *budget < 0 {
			break
		}
		if len(ts.witnessesOf(n)) < 2 {
			ranges = epochs.AddIndex(ranges, n)
		}
	}
	ranges = ranges[max(0, len(ranges)-maxWitnessed):]
	if slices.Equal(ranges, ts.By[by]) {
		return false
	}
	ts.By[by] = ranges
	ts.Ends = w.Elapsed() + int64(w.Cfg.MaxTTL.Seconds())
	w.kept[s] = ts
	w.recs.Set(t, s.record(), ts)
	return w.awaited[s]
}

// sweep deletes the testimonies whose messages have been accepted or have expired.
func (w *witnesses) sweep(t *history.Tx) {
	clear(w.awaited) // waiting messages are retried next, which fills it again
	for s, ts := range w.kept {
		if w.Elapsed() >= ts.Ends || !w.needs(ts) {
			delete(w.kept, s)
			w.recs.Set(t, s.record(), nil)
		}
	}
}

func (w *witnesses) needs(ts *testimony) bool {
	for _, ranges := range ts.By {
		for range w.lacking(ts.Of, ranges) {
			return true
		}
	}
	return false
}

// NoteWitness records which messages of other senders a member's receipt confirms.
func NoteWitness(rs *Rooms, t *history.Tx, m *envelope.Opened, chains []envelope.ChainRanges) {
	if c := rs.epochs.OfEpoch(m.Epoch); c.Kind != chat.KindRoom || !rs.isMember(c.ID, m.User) {
		return
	}
	var info envelope.EpochInfo
	budget := 4 * epochs.MaxNews
	for _, c := range chains {
		if c.Epoch != info.ID {
			info, _ = rs.epochs.Ring.Info(c.Epoch) // the epoch's start may still be in transit
		}
		if own := c.Epoch == info.ID && int(c.Slot) == info.Slot; !own && rs.witnesses.note(t, m.Device, c, &budget) {
			rs.changed = true
		}
	}
}

// Witnessed reports whether a member other than the author has confirmed a message in a room. The
// witness must still be a member with a valid key; otherwise removed members could vouch for each
// other.
func Witnessed(rs *Rooms, at envelope.Ref, author identity.UserID) bool {
	w, s := &rs.witnesses, sender{at.Epoch, at.Slot}
	info, _ := rs.epochs.Ring.Info(at.Epoch)
	if info.Group.Kind != chat.KindRoom {
		return false
	}
	w.awaited[s] = true
	return w.kept[s] != nil && slices.ContainsFunc(w.kept[s].witnessesOf(at.Index), func(id identity.DeviceID) bool {
		d, valid := rs.epochs.LookupDevice(id)
		return valid && d.User != author && rs.isMember(info.Group.ID, d.User) && epochs.IsMember(info, id)
	})
}

func witnessed(rs *Rooms, m *envelope.Opened) bool {
	return Witnessed(rs, envelope.Ref{Epoch: m.Epoch, Slot: m.Slot, Index: m.Index}, m.User)
}
