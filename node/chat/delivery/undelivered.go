package delivery

import (
	"fmt"

	"outrider/mesh/bundle"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// undelivered knows the messages of this user that have not arrived yet, and keeps
// those that are sealed until the agent has them.
type undelivered struct {
	history.Owner
	hist *history.History

	Ids map[chat.MessageID]bool // true: something is to be handed over
}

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

// track lists a message. unsent says that the agent does not have all of it yet.
func (un *undelivered) track(id chat.MessageID, unsent bool) { un.Ids[id] = unsent }

func (un *undelivered) forget(id chat.MessageID) { delete(un.Ids, id) }

// finish adds to a tx that a message is no longer tracked.
func (un *undelivered) finish(t *history.Tx, r *history.Record) {
	t.Add(un.openDrops(r)...)
	t.Then(func() { un.forget(r.Msg) })
}

// The outbox: sealed bundles between the sealing and the agent's custody.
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

func (un *undelivered) openOp(r *history.Record, state byte) chat.Op {
	return chat.PutKV{Bucket: history.BucketChat, Key: un.hist.Key(history.KindOpen, r.Msg[:]), Value: []byte{state}}
}

func (un *undelivered) openDrops(r *history.Record) []chat.Op {
	return append(un.outboxDrops(r), chat.DeleteKV{Bucket: history.BucketChat, Key: un.hist.Key(history.KindOpen, r.Msg[:])})
}

func (un *undelivered) outboxDrops(r *history.Record) []chat.Op {
	return []chat.Op{
		chat.DeleteKV{Bucket: history.BucketChat, Key: un.outboxKey(r.Msg, partMessage)},
		chat.DeleteKV{Bucket: history.BucketChat, Key: un.outboxKey(r.Msg, partBlob)},
	}
}
