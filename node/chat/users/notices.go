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
// A count of 0 marks a recovery on another node, after which the number is unknown.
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
	return s.storeUnsent(ctx, user, n)
}

// NoteRecovery records that a recovery sheet has given a user a device without their history, so
// that they are warned of missing messages. The user need not be logged in.
func NoteRecovery(ctx context.Context, s *Service, user identity.UserID) error {
	return s.storeUnsent(ctx, user, 0)
}

func (s *Service) storeUnsent(ctx context.Context, user identity.UserID, n int) error {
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
	repairs   *delivery.Repairs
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

// losses lists the notices that follow new keys, a restore, or a recovery on another node.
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
	recovered := err == nil && unsent.Count == 0 && recent(unsent.At)
	if unsent.Count > 0 && recent(unsent.At) {
		out = append(out, chat.Refused{Code: chat.RefusedUnsent, Count: unsent.Count})
	}
	var at int64
	newKeys := nt.recs.Read(recNewKeys, &at) && recent(at)
	restored := nt.board.Back.Began != 0 && recent(nt.board.Back.Elapsed)
	if recovered || newKeys || restored {
		out = append(out, chat.Refused{Code: chat.RefusedIncomplete})
	}
	return out, nil
}

// Release opens what is held back because the key of its sender had ended. Of a key that was
// only replaced, all takes effect. Of any other, texts, files and single positions are shown as
// unverified, on this device alone, and the rest is left.
func (nt *notices) Release(ctx context.Context, from identity.UserID) (opened, left int, err error) {
	if err := nt.lock(); err != nil {
		return 0, 0, err
	}
	defer nt.mu.Finish(&err)
	opened, left = nt.inbox.Release(context.WithoutCancel(ctx), from)
	if nt.hist.Closed() {
		return 0, 0, chat.ErrLocked
	}
	return opened, left, nil
}

// Archived lists who archives what this user says and is told, to be shown
// before the next message.
func (nt *notices) Archived(context.Context) ([]chat.Archived, error) {
	if err := nt.lock(); err != nil {
		return nil, err
	}
	defer nt.mu.Unlock()
	var out []chat.Archived
	for _, r := range nt.arch.State.Readers {
		a := chat.Archived{By: nt.people.Person(r.User), Since: time.UnixMilli(r.Since), Self: r.User == nt.User}
		a.Keys = a.Self || slices.ContainsFunc(nt.Cfg.Roster.Devices(r.User), func(d chat.Device) bool { return nt.epochs.PrekeyOf(d) != nil })
		a.Absence = epochs.ArchiveAbsence(nt.Cfg, r.User)
		if a.Absence.Absent && !a.Absence.Refuses {
			a.Keys = true
		}
		out = append(out, a)
	}
	for _, p := range nt.Cfg.Partners.All() {
		for _, r := range p.Readers {
			if p.Lets(nt.User) {
				out = append(out, chat.Archived{By: nt.people.Person(r), Since: p.Signed, Keys: true, Partner: p.Label})
			}
		}
	}
	return out, nil
}

// Refused lists what was not let in since the user unlocked, because of the
// archive or of its sender's key, and what new keys or a restore have cost.
func (nt *notices) Refused(context.Context) ([]chat.Refused, error) {
	if err := nt.lock(); err != nil {
		return nil, err
	}
	defer nt.mu.Unlock()
	var out []chat.Refused
	for err, code := range map[error]string{epochs.ErrUnarchived: chat.RefusedUnarchived, epochs.ErrUnknownReader: chat.RefusedReader} {
		r := chat.Refused{Code: code}
		var from []identity.UserID
		for _, t := range nt.arch.TurnedAway {
			if errors.Is(t.Why, err) {
				r.Count++
				from = append(from, t.From...)
			}
		}
		slices.SortFunc(from, identity.UserID.Compare)
		for _, u := range slices.Compact(from) {
			r.From = append(r.From, nt.people.Person(u))
		}
		if r.Count > 0 {
			out = append(out, r)
		}
	}
	slices.SortFunc(out, func(a, b chat.Refused) int { return len(a.Code) - len(b.Code) })
	losses, err := nt.losses()
	return slices.Concat(out, nt.oneSecret.Refused(), nt.oldKeys.HeldBack(), nt.repairs.Awaited(), losses), err
}
