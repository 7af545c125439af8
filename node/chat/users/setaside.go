package users

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/node/chat/epochs"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// asideBatch bounds what one commit moves: a row has up to 32 KiB, a bundle
// that was never handed over up to 64 KiB.
const asideBatch = 64

// setAside moves what a user's old keys sealed out of the way of the new
// ones, before these see any of it: they would take it for rubbish. It stays
// on the disk, under a name of its own, as sealed as it was. A crash in
// between leaves the rest to the next unlocking.
func (s *Service) setAside(ctx context.Context, user identity.UserID) error {
	if s.cfg.Outgrown == nil {
		return nil
	}
	number, done, err := s.cfg.Outgrown(user)
	if err != nil || done == nil {
		return err
	}
	aside := chat.AsideID(user, number)
	if err := s.moveRows(ctx, user, aside); err != nil {
		return fmt.Errorf("chat: set content aside: %w", err)
	}
	if err := s.moveValues(ctx, user, aside); err != nil {
		return fmt.Errorf("chat: set content aside: %w", err)
	}
	if err := s.unwatch(ctx, user); err != nil {
		return fmt.Errorf("chat: set content aside: %w", err)
	}
	if err := s.countUnsent(ctx, user, aside); err != nil {
		return fmt.Errorf("chat: count unsent messages: %w", err)
	}
	return done()
}

// moveRows moves messages together with their entries in the expiry index,
// by which they are found.
func (s *Service) moveRows(ctx context.Context, user, aside identity.UserID) error {
	return s.move(ctx, string(user[:])+string(rune(history.KindExpiry)), func(p chat.Pair) ([]chat.Op, error) {
		_, id, ok := history.ParseExpiry(p.Key[len(user)+1:])
		if !ok {
			return nil, history.ErrShape
		}
		ops := rename(p, aside)
		row, err := s.cfg.Store.Row(user, id)
		if errors.Is(err, chat.ErrNotFound) {
			return ops, nil
		}
		if err != nil {
			return nil, err
		}
		row.User = aside
		return append(ops, chat.PutRow{Row: row}, chat.DeleteRow{User: user, Msg: id}), nil
	})
}

func (s *Service) moveValues(ctx context.Context, user, aside identity.UserID) error {
	return s.move(ctx, string(user[:]), func(p chat.Pair) ([]chat.Op, error) { return rename(p, aside), nil })
}

// rename gives a value of BucketChat to another user.
func rename(p chat.Pair, to identity.UserID) []chat.Op {
	key := string(to[:]) + p.Key[len(to):]
	return []chat.Op{chat.PutKV{Bucket: history.BucketChat, Key: key, Value: slices.Clone(p.Value)}, chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key}}
}

// move commits what each makes of the values below prefix, batch by batch,
// until none is left there.
func (s *Service) move(ctx context.Context, prefix string, each func(chat.Pair) ([]chat.Op, error)) error {
	for {
		var ops []chat.Op
		n := 0
		for p, err := range s.cfg.Store.List(history.BucketChat, prefix) {
			if err != nil {
				return err
			}
			more, err := each(p)
			if err != nil {
				return err
			}
			ops = append(ops, more...)
			if n++; n == asideBatch {
				break
			}
		}
		if n == 0 {
			return nil
		}
		for part := range history.Commits(ops) {
			if err := s.cfg.Store.Commit(ctx, part...); err != nil {
				return err
			}
		}
	}
}

// unwatch forgets the tags of keys that nobody can open mail for any more.
func (s *Service) unwatch(ctx context.Context, user identity.UserID) error {
	var tags []identity.Tag
	var ops []chat.Op
	for p, err := range s.cfg.Store.List(epochs.BucketWatch, string(user[:])) {
		if err != nil {
			return err
		}
		if len(p.Key) != len(user)+len(identity.Tag{}) {
			return history.ErrShape
		}
		tags = append(tags, identity.Tag([]byte(p.Key[len(user):])))
		ops = append(ops, chat.DeleteKV{Bucket: epochs.BucketWatch, Key: p.Key})
	}
	for part := range history.Commits(ops) {
		if err := s.cfg.Store.Commit(ctx, part...); err != nil {
			return err
		}
	}
	s.watched.Change(user, nil, tags)
	return nil
}
