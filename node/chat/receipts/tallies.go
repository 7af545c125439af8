package receipts

import (
	"errors"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A receipt travels to all members, so in a large room the receipts for one text would cost as
// much as a text from every member. A tally is a batched receipt: it confirms everything since
// the previous tally. A tally is delayed until the messages that it confirms have cost as many
// bytes as one tally from every member. The delay is at most Patience, and there is none for an
// urgent message.

// Patience returns the longest delay of a tally in a room with that many devices. Like the cost
// of tallies, it grows with the square of that number: 17 s for 10, 11 minutes for 64, 12 hours
// for 500.
func Patience(devices int) time.Duration {
	return min(time.Duration(devices*devices)*time.Second/6, 12*time.Hour)
}

// gatherTime is Patience, except that a small room does not wait.
func gatherTime(devices int) time.Duration {
	if epochs.Few(devices) {
		return 0
	}
	return Patience(devices)
}

// tallyBytes is a tally's approximate size on air without its ranges, and rangeBytes the size
// of each range.
const tallyBytes, rangeBytes = 220, 4

// manyRanges is the number of ranges above which a tally is sent at once, so that a node's
// tallies still fit in maxJoint.
const manyRanges = 768

// recOwed + room is the record that stores a pendingTally.
const recOwed = "tally/"

// A pendingTally is the next tally that this device will send to a room.
type pendingTally struct {
	Body   []byte   `cbor:"1,keyasint"`           // the encoded content.Tally
	Due    int64    `cbor:"2,keyasint"`           // when to send it, in ms of Clock.Elapsed
	Earned int64    `cbor:"3,keyasint,omitempty"` // total size in bytes of the messages that it confirms
	Room   [16]byte `cbor:"4,keyasint"`
}

// tallies collects and sends one device's batched receipts. The session's lock guards it.
type tallies struct {
	history.Owner
	below      epochs.Parts // the user's storage and key components, on which this package builds
	cost       *cost
	activity   *activity
	radioWaits *radioWaits

	due  map[identity.Conversation]time.Duration // per room, when its pending tally is due, by Clock.Elapsed
	sent map[identity.Conversation]time.Duration // per room, when the last tally went, while that delays the next
	// staged holds the pending tallies with the uncommitted changes of the transaction in tx.
	staged map[identity.Conversation]pendingTally
	tx     *history.Tx
}

func owedName(c identity.Conversation) string { return recOwed + history.RecordName(c) }

// load reads the due times of the tallies that were pending at the last lock or crash.
func (ts *tallies) load() {
	for name := range ts.below.Recs.Records(recOwed) {
		if o := new(pendingTally); ts.below.Recs.Read(name, o) {
			ts.due[identity.Conversation{Kind: chat.KindRoom, ID: o.Room}] = time.Duration(o.Due) * time.Millisecond
		}
	}
}

// A Note is a confirmation of one message that is to be sent.
type Note struct {
	Kind envelope.Type // the kind of receipt, as in content.Tick
	At   envelope.Ref  // the message to confirm
	Prec bundle.Precedence
	Size int64         // the message's size in bytes
	Age  time.Duration // from its writing to its arrival; only for a delivery receipt
}

// usedIn reports whether the messages of an epoch (the period of one key) are confirmed by
// tallies. Large rooms always use tallies. On a slow channel small rooms use them too, because
// one short tally covers all kinds of receipt and all epochs.
func (ts *tallies) usedIn(info envelope.EpochInfo) bool {
	old := func(m envelope.Member) bool { return !ts.Cfg.Roster.Understands(m.User, uint64(content.TypeTally)) }
	return info.Large || info.Group.Kind == chat.KindRoom && info.Border.IsZero() &&
		(ts.below.Epochs.ByRadio(info.Members) || ts.below.Epochs.PathIn(info.ID).Scarce()) && !slices.ContainsFunc(info.Members, old)
}

// note adds a confirmation to the room's pending tally, within t. It returns false if the
// message's epoch uses ordinary receipts.
func (ts *tallies) note(t *history.Tx, n Note) bool {
	info, _ := ts.below.Epochs.Ring.Info(n.At.Epoch)
	if !ts.usedIn(info) {
		return false
	}
	wait := gatherTime(len(info.Members))
	if n.Prec >= bundle.Immediate {
		wait = 0
	}
	if wait < RadioPatience {
		wait = max(wait, ts.radioWaits.begin(t, n.At, n.Prec, n.Age))
	}
	if n.Kind == content.KindFetched && wait < maxRide {
		wait = max(wait, rideTime(ts.below.Epochs, n.At.Epoch, n.Prec))
	}
	least := ts.Cfg.ReceiptDelay
	// On a slow ("thin") channel, an urgent message is confirmed without the minimum delay. The
	// author's node waits for this receipt, and the channel's pacing batches receipts anyway.
	switch path := ts.below.Epochs.PathIn(info.ID); {
	case n.Prec < bundle.Immediate:
		least = max(least, ts.spacingLeft(info.Group, path))
	case path.Scarce():
		least = 0
	}
	ts.change(t, info.Group, len(info.Members), least, wait, n.Size, func(tally *content.Tally) { add(tally, n.Kind, n.At) })
	return true
}

func add(tally *content.Tally, kind envelope.Type, at envelope.Ref) {
	if kind == content.TypeRead { // a read receipt implies the other two
		updateTick(tally, content.TypeReceipt, at, epochs.WithoutIndex)
		updateTick(tally, content.KindFetched, at, epochs.WithoutIndex)
	}
	updateTick(tally, kind, at, epochs.AddIndex)
}

// NoteRemoval adds to a room's pending tally, within t, that this device knows of a removal of
// members.
func (rc *Receipts) NoteRemoval(t *history.Tx, c identity.Conversation, members int, removal [8]byte) {
	rc.tallies.change(t, c, members, rc.Cfg.ReceiptDelay, Patience(members), 0, func(tally *content.Tally) { tally.Removal = removal })
}

// updateTick applies a function to the index ranges of one kind of receipt in the tally. The
// reference selects the sender's ranges, and supplies the index.
func updateTick(t *content.Tally, kind envelope.Type, at envelope.Ref, change func([]envelope.Range, uint32) []envelope.Range) {
	m := content.Tick{Kind: kind, ChainRanges: envelope.ChainRanges{Epoch: at.Epoch, Slot: at.Slot}}
	// A tally fills up only if none could be sent for a long time.
	if t.Ranges() >= content.MaxTallied {
		return
	}
	i, found := slices.BinarySearchFunc(t.Ticks, m, content.Tick.Compare)
	if !found {
		t.Ticks = slices.Insert(t.Ticks, i, m)
	}
	t.Ticks[i].Ranges = change(t.Ticks[i].Ranges, at.Index)
	if len(t.Ticks[i].Ranges) == 0 {
		t.Ticks = slices.Delete(t.Ticks, i, i+1)
	}
}

// change applies a function to a room's pending tally within t. It makes the tally due after
// maxDelay at the latest, but never brings it forward to less than minDelay from now.
// messageBytes is the size of the newly confirmed message.
func (ts *tallies) change(t *history.Tx, c identity.Conversation, devices int, minDelay, maxDelay time.Duration, messageBytes int64, do func(*content.Tally)) {
	if ts.tx != t {
		ts.tx, ts.staged = t, map[identity.Conversation]pendingTally{}
	}
	o, begun := ts.staged[c]
	begun = begun || ts.below.Recs.Read(owedName(c), &o)
	// The tally starts empty if none is stored, or if a later version wrote the stored one.
	tally, _ := content.ParseTally(o.Body)
	do(&tally)
	o.Room, o.Earned = c.ID, o.Earned+messageBytes
	if ranges := tally.Ranges(); o.Earned >= int64(devices*(tallyBytes+ranges*rangeBytes)) || ranges > manyRanges {
		maxDelay = 0
	}
	if due := (ts.Cfg.Clock.Elapsed() + max(maxDelay, minDelay)).Milliseconds(); !begun || due < o.Due {
		o.Due = due
	}
	var err error
	o.Body, err = tally.Encode()
	t.Err = errors.Join(t.Err, err)
	ts.staged[c] = o
	ts.below.Recs.Set(t, owedName(c), o)
	t.Then(func() { ts.due[c] = time.Duration(o.Due) * time.Millisecond })
}

// byEpoch splits a tally by the epoch in which each part is to be sent. If the room's newest
// epoch has exactly the room's current devices, the whole tally is sent in that epoch.
func (ts *tallies) byEpoch(c identity.Conversation, tally content.Tally) map[envelope.EpochID]content.Tally {
	parts := map[envelope.EpochID]content.Tally{}
	if e, hasCurrentDevices := ts.below.Epochs.Current(c); hasCurrentDevices {
		parts[e] = tally
	} else {
		// The newest epoch may lack some authors, or include removed members. So each receipt
		// is sent in the epoch of the message that it confirms.
		if tally.Removal != [8]byte{} {
			parts[e] = content.Tally{Removal: tally.Removal}
		}
		for _, m := range tally.Ticks {
			part := parts[m.Epoch]
			part.Ticks = append(part.Ticks, m)
			parts[m.Epoch] = part
		}
	}
	return parts
}

// accepted returns the tally without the delivery receipts of messages that were lost in a
// crash before they became durable. Those receipts are added again when the messages are
// redelivered.
func (ts *tallies) accepted(t content.Tally) content.Tally {
	for i, m := range t.Ticks {
		if m.Kind == content.TypeReceipt {
			t.Ticks[i].Ranges = ts.below.Epochs.Ring.Accepted(m.ChainRanges)
		}
	}
	t.Ticks = slices.DeleteFunc(t.Ticks, func(m content.Tick) bool { return len(m.Ranges) == 0 })
	return t
}
