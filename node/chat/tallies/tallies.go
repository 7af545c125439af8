// Package tallies sums up what a device has to confirm in a large room, and says when.
//
// A receipt travels to all members, so those of one text cost as much as a text from each.
// A tally names everything since the last one, and waits until the messages that it
// confirms have cost as much as a tally from everybody does. What is urgent, and a room in
// which little is said, do not wait for that.
package tallies

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/envelope/content"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
)

// Patience is how long a tally waits at most among so many devices. Its cost grows with
// their square, and so does this: 17 s among 10, 11 minutes among 64, 12 hours among 500.
func Patience(devices int) time.Duration {
	return min(time.Duration(devices*devices)*time.Second/6, 12*time.Hour)
}

// tallyBytes is about what a tally takes on air beside its ranges, and rangeBytes what each of those adds.
const tallyBytes, rangeBytes = 220, 4

// recOwed + room: an owed.
const recOwed = "tally/"

// owed is the next tally of a room.
type owed struct {
	Body   []byte `cbor:"1,keyasint"`           // content.Tally
	Due    int64  `cbor:"2,keyasint"`           // ms of Clock.Elapsed
	Earned int64  `cbor:"3,keyasint,omitempty"` // bytes of the messages in it
}

// Tallies are those that one device owes. The session's lock guards them.
type Tallies struct {
	history.Owner
	below epochs.Parts

	due map[identity.Conversation]time.Duration
	// staged are the records as the transaction tx leaves them.
	staged map[identity.Conversation]owed
	tx     *history.Tx
}

// New returns the tallies of a user, to be loaded.
func New(own history.Owner, below epochs.Parts) *Tallies {
	return &Tallies{Owner: own, below: below, due: map[identity.Conversation]time.Duration{}}
}

func name(c identity.Conversation) string { return recOwed + history.RecordName(c) }

// Load finds what was owed before the last lock or crash.
func (ts *Tallies) Load() {
	for _, v := range ts.below.Hist.Convs {
		if o := new(owed); v.Kind == chat.KindRoom && ts.below.Recs.Read(name(v.To()), o) {
			ts.due[v.To()] = time.Duration(o.Due) * time.Millisecond
		}
	}
}

// A Note is something to be confirmed of one message.
type Note struct {
	Kind envelope.Type // as in content.Mark
	At   envelope.Ref
	Prec bundle.Precedence
	Size int64 // bytes that it brought
}

// Note adds to a tx that something is to be confirmed. It is false if the message's epoch has receipts.
func (ts *Tallies) Note(t *history.Tx, n Note) bool {
	info, _ := ts.below.Epochs.Ring.Info(n.At.Epoch)
	if !info.Large {
		return false
	}
	wait := Patience(len(info.Members))
	if n.Prec >= bundle.Immediate {
		wait = 0
	}
	ts.change(t, info.Group, len(info.Members), wait, n.Size, func(tally *content.Tally) {
		if n.Kind == content.TypeRead { // which says that too
			mark(tally, content.TypeReceipt, n.At, epochs.WithoutIndex)
		}
		if tally.Ranges() < content.MaxTallied { // else none could be sent for long
			mark(tally, n.Kind, n.At, epochs.AddIndex)
		}
	})
	return true
}

// NoteRemoval adds to a tx that the members of a room are to hear of which removal this device knows.
func (ts *Tallies) NoteRemoval(t *history.Tx, c identity.Conversation, members int, removal [8]byte) {
	ts.change(t, c, members, Patience(members), 0, func(tally *content.Tally) { tally.Removal = removal })
}

func mark(t *content.Tally, kind envelope.Type, at envelope.Ref, change func([]envelope.Range, uint32) []envelope.Range) {
	m := content.Mark{Kind: kind, ChainRanges: envelope.ChainRanges{Epoch: at.Epoch, Slot: at.Slot}}
	i, found := slices.BinarySearchFunc(t.Marks, m, content.Mark.Compare)
	if !found {
		t.Marks = slices.Insert(t.Marks, i, m)
	}
	if ranges := change(t.Marks[i].Ranges, at.Index); len(ranges) == 0 {
		t.Marks = slices.Delete(t.Marks, i, i+1)
	} else if t.Ranges()+len(ranges)-len(t.Marks[i].Ranges) <= content.MaxTallied {
		t.Marks[i].Ranges = ranges
	}
}

func (ts *Tallies) change(t *history.Tx, c identity.Conversation, devices int, wait time.Duration, earned int64, do func(*content.Tally)) {
	if ts.tx != t {
		ts.tx, ts.staged = t, map[identity.Conversation]owed{}
	}
	o, begun := ts.staged[c]
	begun = begun || ts.below.Recs.Read(name(c), &o)
	tally, _ := content.ParseTally(o.Body) // none yet, or of a later version
	do(&tally)
	o.Earned += earned
	if ranges := tally.Ranges(); o.Earned >= int64(devices*(tallyBytes+ranges*rangeBytes)) || ranges > content.MaxTallied/2 {
		wait = 0
	}
	if due := (ts.Cfg.Clock.Elapsed() + max(wait, ts.Cfg.ReceiptDelay)).Milliseconds(); !begun || due < o.Due {
		o.Due = due
	}
	var err error
	o.Body, err = tally.Encode()
	t.Err = errors.Join(t.Err, err)
	ts.staged[c] = o
	ts.below.Recs.Set(t, name(c), o)
	t.Then(func() { ts.due[c] = time.Duration(o.Due) * time.Millisecond })
}

// SendDue sends the tallies whose time has come.
func (ts *Tallies) SendDue(ctx context.Context) {
	for _, c := range slices.Collect(maps.Keys(ts.due)) {
		if ts.below.Hist.Closed() || ts.Cfg.Clock.Elapsed() < ts.due[c] || ts.below.Board.MayWrite() != nil {
			continue
		}
		if err := ts.send(ctx, c); err != nil {
			ts.due[c] = ts.Cfg.Clock.Elapsed() + time.Minute
			if !history.Quiet(err) {
				ts.Cfg.Log.Warn("chat: send a tally", "err", err)
			}
			continue
		}
		delete(ts.due, c)
	}
}

func (ts *Tallies) send(ctx context.Context, c identity.Conversation) error {
	var o owed
	ts.below.Recs.Read(name(c), &o)
	tally, _ := content.ParseTally(o.Body)
	body, err := ts.accepted(tally).Encode()
	if err != nil {
		return err
	}
	e, err := ts.epochFor(ctx, c)
	if err == nil {
		_, err = ts.below.Epochs.SendControl(ctx, e, content.TypeTally, body, bundle.Priority, ts.Cfg.MaxTTL) // no later one repeats it
	}
	if err != nil && !errors.Is(err, epochs.ErrNoKeys) { // else nobody is left to be told
		return err
	}
	return ts.below.Recs.PutRecord(name(c), nil)
}

// accepted leaves out what a crash has kept from becoming durable. It is noted anew when it is opened again.
func (ts *Tallies) accepted(t content.Tally) content.Tally {
	for i, m := range t.Marks {
		if m.Kind == content.TypeReceipt {
			t.Marks[i].Ranges = ts.below.Epochs.Ring.Accepted(m.ChainRanges)
		}
	}
	t.Marks = slices.DeleteFunc(t.Marks, func(m content.Mark) bool { return len(m.Ranges) == 0 })
	return t
}

// epochFor starts no epoch if it can be helped: all members would.
func (ts *Tallies) epochFor(ctx context.Context, c identity.Conversation) (envelope.EpochID, error) {
	ep := ts.below.Epochs
	if e, ok := ep.Ring.Newest(ep.SealedAs(c)); ok && !ep.Ring.Spent(e) {
		return e, nil
	}
	return ep.EpochFor(ctx, c, bundle.Priority)
}
