package delivery

import (
	"fmt"

	"outrider/mesh/bundle"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// undelivered tracks the user's outgoing messages that have not reached all recipients. It also
// stores their encrypted bundles until the mesh agent has accepted them.
type undelivered struct {
	history.Owner
	hist *history.History

	Ids map[chat.MessageID]bool // per message, true if a bundle still has to be submitted

	timers    receiptTimers
	unfetched unfetchedIndex
}

// Load reads the stored index of undelivered messages, and marks each for a submission attempt.
func (un *undelivered) Load() error {
	for p, err := range un.Cfg.Store.List(history.BucketChat, un.hist.Key(history.KindOpen)) {
		if err != nil {
			return fmt.Errorf("read outgoing: %w", err)
		}
		if len(p.Key) != len(un.User)+1+16 {
			return history.ErrShape
		}
		un.Ids[chat.MessageID([]byte(p.Key[len(un.User)+1:]))] = true
	}
	return nil
}

// track adds a message to Ids. Set unsent if the mesh agent does not have all of the message's
// bundles yet.
func (un *undelivered) track(id chat.MessageID, unsent bool) { un.Ids[id] = unsent }

func (un *undelivered) forget(id chat.MessageID) {
	delete(un.Ids, id)
	delete(un.timers.byMessage, id)
}

// awaitReceipts starts the time after which the readers of an undelivered message are asked about it.
func (un *undelivered) awaitReceipts(r *history.Record) {
	if _, open := un.Ids[r.Msg]; open && r.Taken() && !r.Gone && !r.Live() {
		un.timers.start(r.Msg, un.Cfg.Clock.Elapsed())
	}
}

// reopen adds to transaction t the changes that track a message again which had been delivered.
func (un *undelivered) reopen(t *history.Tx, r *history.Record) {
	if _, open := un.Ids[r.Msg]; !open {
		t.Add(un.openOp(r, history.OpenSent))
		t.Then(func() { un.track(r.Msg, r.Unsent()) })
	}
}

// finish adds to transaction t the changes that stop tracking a message.
func (un *undelivered) finish(t *history.Tx, r *history.Record) {
	t.Add(un.openDrops(r)...)
	t.Then(func() { un.forget(r.Msg) })
}

// The bundles of one message in the outbox, where they are stored from encryption until the
// mesh agent accepts them.
const (
	partMessage = 0
	partBlob    = 1
)

type outboxValue struct {
	Bundle []byte `cbor:"1,keyasint"`
}

func (un *undelivered) outboxKey(id chat.MessageID, part byte) string {
	return un.hist.Key(history.KindOutbox, id[:], []byte{part})
}

func (un *undelivered) outboxOp(id chat.MessageID, part byte, b bundle.Bundle) (chat.Op, error) {
	return un.hist.SealValue(un.outboxKey(id, part), outboxValue{b.Append(nil)})
}

// openOp returns the write that lists r in the index of undelivered messages.
func (un *undelivered) openOp(r *history.Record, state byte) chat.Op {
	return chat.PutKV{Bucket: history.BucketChat, Key: un.hist.Key(history.KindOpen, r.Msg[:]), Value: []byte{state}}
}

// openDrops returns the deletions that remove r from the index of undelivered messages and from
// the outbox.
func (un *undelivered) openDrops(r *history.Record) []chat.Op {
	return append(un.outboxDrops(r), chat.DeleteKV{Bucket: history.BucketChat, Key: un.hist.Key(history.KindOpen, r.Msg[:])})
}

func (un *undelivered) outboxDrops(r *history.Record) []chat.Op {
	return []chat.Op{
		chat.DeleteKV{Bucket: history.BucketChat, Key: un.outboxKey(r.Msg, partMessage)},
		chat.DeleteKV{Bucket: history.BucketChat, Key: un.outboxKey(r.Msg, partBlob)},
	}
}
