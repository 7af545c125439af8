package users

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// lossNotice is how long a user is told what new keys or a restore have cost, from their first login after it.
const lossNotice = 72 * time.Hour

// recNewKeys holds the first login with keys that replace earlier ones, in s of Clock.Elapsed.
const recNewKeys = "newkeys"

// unsentCount is the value of history.KindUnsent. It is written before the new vault is open.
type unsentCount struct {
	Count int   `cbor:"1,keyasint"`
	At    int64 `cbor:"2,keyasint"` // s of Clock.Elapsed
}

func kindKey(user identity.UserID, kind byte) string { return string(append(user[:], kind)) }

// countUnsent records how many of the messages that were set aside had not been sent.
func (s *Service) countUnsent(ctx context.Context, user, aside identity.UserID) error {
	n := 0
	for p, err := range s.cfg.Store.List(history.BucketChat, kindKey(aside, history.KindOpen)) {
		if err != nil {
			return err
		}
		if !slices.Equal(p.Value, []byte{history.OpenSent}) {
			n++
		}
	}
	if n == 0 {
		return nil
	}
	b, err := identity.Marshal(unsentCount{n, int64(s.cfg.Clock.Elapsed() / time.Second)})
	if err != nil {
		return err
	}
	return s.cfg.Store.Commit(ctx, chat.PutKV{Bucket: history.BucketChat, Key: kindKey(user, history.KindUnsent), Value: b})
}

// notices reports who archives, and what was held back or lost. It owns the recNewKeys record.
type notices struct {
	base
	recs      *history.Records
	people    *epochs.People
	board     *epochs.Board
	arch      *epochs.Archive
	epochs    *epochs.Epochs
	oneSecret *epochs.OneSecret
	oldKeys   *delivery.OldKeys
	inbox     *delivery.Inbox
}

// noteNewKeys knows a first login by the absence of records, so it runs before any is written.
func (nt *notices) noteNewKeys(chain identity.Chain) error {
	replaces := func(c identity.Certificate) bool { return c.Class == identity.ClassUser && c.Generation > 1 }
	if len(nt.recs.Vals) > 0 || !slices.ContainsFunc(chain, replaces) {
		return nil
	}
	b, err := identity.Marshal(nt.Elapsed())
	if err != nil {
		return err
	}
	return nt.recs.PutRecord(recNewKeys, b)
}

// losses lists the notices that follow new keys or a restore.
func (nt *notices) losses() (out []chat.Refused, err error) {
	recent := func(at int64) bool { return nt.Elapsed()-at < int64(lossNotice/time.Second) }
	var unsent unsentCount
	b, err := nt.Cfg.Store.Get(history.BucketChat, kindKey(nt.User, history.KindUnsent))
	if err == nil {
		err = identity.UnmarshalOpen(b, &unsent)
	}
	if err != nil && !errors.Is(err, chat.ErrNotFound) {
		return nil, fmt.Errorf("chat: read the count of unsent messages: %w", err)
	}
	if unsent.Count > 0 && recent(unsent.At) {
		out = append(out, chat.Refused{Code: chat.RefusedUnsent, Count: unsent.Count})
	}
	var at int64
	if back := nt.board.Back; back.Began != 0 && recent(back.Elapsed) || nt.recs.Read(recNewKeys, &at) && recent(at) {
		out = append(out, chat.Refused{Code: chat.RefusedIncomplete})
	}
	return out, nil
}
