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

// A receipt travels to all members, so in a large room those of one text would cost as much
// as a text from each. A tally names everything since the last one, and waits until the
// messages that it confirms have cost as much as a tally from everybody does. It waits for
// Patience at most, and not at all with something urgent in it.

// Patience is how long a tally waits at most among so many devices. Its cost grows with
// their square, and so does this: 17 s among 10, 11 minutes among 64, 12 hours among 500.
func Patience(devices int) time.Duration {
	return min(time.Duration(devices*devices)*time.Second/6, 12*time.Hour)
}

// tallyBytes is about what a tally takes on air beside its ranges, and rangeBytes what each of those adds.
const tallyBytes, rangeBytes = 220, 4

// manyRanges is with how many a tally goes at once: those of a node then still fit maxJoint.
const manyRanges = 768

// recOwed + room: an owed.
const recOwed = "tally/"

// owed is the next tally of a room.
type owed struct {
	Body   []byte   `cbor:"1,keyasint"`           // content.Tally
	Due    int64    `cbor:"2,keyasint"`           // ms of Clock.Elapsed
	Earned int64    `cbor:"3,keyasint,omitempty"` // bytes of the messages in it
	Room   [16]byte `cbor:"4,keyasint"`
}

// tallies are those that one device owes. The session's lock guards them.
type tallies struct {
	history.Owner
	below    epochs.Parts
	cost     *cost
	activity *activity

	due map[identity.Conversation]time.Duration
	// staged are the records as the transaction tx leaves them.
	staged map[identity.Conversation]owed
	tx     *history.Tx
}

func owedName(c identity.Conversation) string { return recOwed + history.RecordName(c) }

// load finds what was owed before the last lock or crash.
func (ts *tallies) load() {
	for name := range ts.below.Recs.Records(recOwed) {
		if o := new(owed); ts.below.Recs.Read(name, o) {
			ts.due[identity.Conversation{Kind: chat.KindRoom, ID: o.Room}] = time.Duration(o.Due) * time.Millisecond
		}
	}
}

// A Note is something to be confirmed of one message.
type Note struct {
	Kind envelope.Type // as in content.Tick
	At   envelope.Ref
	Prec bundle.Precedence
	Size int64 // bytes that it brought
}

// serve tells whether the messages of an epoch are confirmed by tallies. On a thin channel those
// of small rooms are too: one tally does for all kinds of receipt and all epochs, and stays short.
func (ts *tallies) serve(info envelope.EpochInfo) bool {
	old := func(m envelope.Member) bool { return !ts.Cfg.Roster.Understands(m.User, uint64(content.TypeTally)) }
	return info.Large || info.Group.Kind == chat.KindRoom && info.Border.IsZero() &&
		(ts.Cfg.OnThinChannel() || ts.below.Epochs.ByRadio(info.Members)) && !slices.ContainsFunc(info.Members, old)
}

// note adds to a tx that something is to be confirmed. It is false if the message's epoch has receipts.
func (ts *tallies) note(t *history.Tx, n Note) bool {
	info, _ := ts.below.Epochs.Ring.Info(n.At.Epoch)
	if !ts.serve(info) {
		return false
	}
	wait := Patience(len(info.Members))
	if n.Prec >= bundle.Immediate || epochs.Few(len(info.Members)) {
		wait = 0
	}
	if wait < RadioPatience {
		wait = max(wait, radioWait(ts.below.Epochs, n.At.Epoch, n.Prec))
	}
	if n.Kind == content.KindFetched {
		wait = max(wait, rideTime(ts.Cfg, n.Prec))
	}
	least := ts.Cfg.ReceiptDelay
	if n.Prec >= bundle.Immediate && ts.Cfg.OnThinChannel() { // the author's channel waits for it, and pacing gathers anyway
		least = 0
	}
	ts.change(t, info.Group, len(info.Members), least, wait, n.Size, func(tally *content.Tally) { add(tally, n.Kind, n.At) })
	return true
}

func add(tally *content.Tally, kind envelope.Type, at envelope.Ref) {
	if kind == content.TypeRead { // which says that too
		tick(tally, content.TypeReceipt, at, epochs.WithoutIndex)
		tick(tally, content.KindFetched, at, epochs.WithoutIndex)
	}
	tick(tally, kind, at, epochs.AddIndex)
}

// NoteRemoval adds to a tx that the members of a room are to hear of which removal this device knows.
func (rc *Receipts) NoteRemoval(t *history.Tx, c identity.Conversation, members int, removal [8]byte) {
	rc.tallies.change(t, c, members, rc.Cfg.ReceiptDelay, Patience(members), 0, func(tally *content.Tally) { tally.Removal = removal })
}

func tick(t *content.Tally, kind envelope.Type, at envelope.Ref, change func([]envelope.Range, uint32) []envelope.Range) {
	m := content.Tick{Kind: kind, ChainRanges: envelope.ChainRanges{Epoch: at.Epoch, Slot: at.Slot}}
	if t.Ranges() >= content.MaxTallied { // none could be sent for long
		return
	}
	i, found := slices.BinarySearchFunc(t.Ticks, m, content.Tick.Compare)
	if !found {
		t.Ticks = slices.Insert(t.Ticks, i, m)
	}
	if t.Ticks[i].Ranges = change(t.Ticks[i].Ranges, at.Index); len(t.Ticks[i].Ranges) == 0 {
		t.Ticks = slices.Delete(t.Ticks, i, i+1)
	}
}

func (ts *tallies) change(t *history.Tx, c identity.Conversation, devices int, least, wait time.Duration, earned int64, do func(*content.Tally)) {
	if ts.tx != t {
		ts.tx, ts.staged = t, map[identity.Conversation]owed{}
	}
	o, begun := ts.staged[c]
	begun = begun || ts.below.Recs.Read(owedName(c), &o)
	tally, _ := content.ParseTally(o.Body) // none yet, or of a later version
	do(&tally)
	o.Room, o.Earned = c.ID, o.Earned+earned
	if ranges := tally.Ranges(); o.Earned >= int64(devices*(tallyBytes+ranges*rangeBytes)) || ranges > manyRanges {
		wait = 0
	}
	if due := (ts.Cfg.Clock.Elapsed() + max(wait, least)).Milliseconds(); !begun || due < o.Due {
		o.Due = due
	}
	var err error
	o.Body, err = tally.Encode()
	t.Err = errors.Join(t.Err, err)
	ts.staged[c] = o
	ts.below.Recs.Set(t, owedName(c), o)
	t.Then(func() { ts.due[c] = time.Duration(o.Due) * time.Millisecond })
}

// byEpoch says in which epochs a tally goes.
func (ts *tallies) byEpoch(c identity.Conversation, tally content.Tally) map[envelope.EpochID]content.Tally {
	parts := map[envelope.EpochID]content.Tally{}
	if e, right := ts.below.Epochs.Current(c); right {
		parts[e] = tally
	} else { // authors may not be in it, and who was removed may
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

// accepted leaves out what a crash has kept from becoming durable. It is noted anew when it is opened again.
func (ts *tallies) accepted(t content.Tally) content.Tally {
	for i, m := range t.Ticks {
		if m.Kind == content.TypeReceipt {
			t.Ticks[i].Ranges = ts.below.Epochs.Ring.Accepted(m.ChainRanges)
		}
	}
	t.Ticks = slices.DeleteFunc(t.Ticks, func(m content.Tick) bool { return len(m.Ranges) == 0 })
	return t
}
