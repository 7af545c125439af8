package delivery

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// A sender may take a message for alive when its reader does not any more: nobody
// told the sender's board for how long it was off. If it then seals the message
// again, for a device that was put back from a copy or has lost its keys, it must not be
// shown a second time. So a message that was read, and of which no row is left, is known
// by its name for as long as a message may live at most.

// endedDay is how exactly an entry says when its message ended: whoever finds the
// board learns no more.
const endedDay = int64(24 * time.Hour / time.Second)

// noteEnded remembers a message whose row goes, if it was read here or another device
// of this user has sent it.
func (lt *Lifetimes) noteEnded(t *history.Tx, r *history.Record) {
	if r.Arch != nil || r.Out != r.Synced || !r.Out && !r.Read {
		return
	}
	t.Add(chat.PutKV{Bucket: history.BucketChat, Key: lt.hist.EndedKey(r), Value: history.Uint32Bytes(uint32(lt.Elapsed() / endedDay))})
}

// hasEnded tells whether a message was read here before its time was over.
func (lt *Lifetimes) hasEnded(r *history.Record) (bool, error) {
	_, err := lt.Cfg.Store.Get(history.BucketChat, lt.hist.EndedKey(r))
	if errors.Is(err, chat.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// ForgetEnded drops, once a day, what cannot come again.
func (lt *Lifetimes) ForgetEnded(ctx context.Context) error {
	today := lt.Elapsed()/endedDay + 1
	if lt.forgot == today {
		return nil
	}
	t := lt.hist.Begin()
	for p, err := range lt.Cfg.Store.List(history.BucketChat, lt.hist.Key(history.KindEnded)) {
		if err != nil {
			return fmt.Errorf("chat: forget ended messages: %w", err)
		}
		if len(p.Value) != 4 {
			return fmt.Errorf("chat: forget ended messages: %w", history.ErrShape)
		}
		if ended := int64(binary.BigEndian.Uint32(p.Value)); ended+1+int64(lt.Cfg.MaxTTL/time.Second)/endedDay < today {
			t.Add(chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key})
		}
	}
	if err := lt.hist.CommitRows(ctx, t); err != nil {
		return err
	}
	lt.forgot = today
	return nil
}
