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
	"outrider/node/chat/internal/commit"
)

// asideBatch limits how many values one commit of setAside moves. A stored message has up to 32
// KiB, and an unsubmitted bundle up to 64 KiB.
const asideBatch = 64

// setAside runs after a user's keys were replaced. It moves the content encrypted under the old
// keys to a separate ID (chat.AsideID), where it stays encrypted. This must happen before the
// new session loads, which would delete that content as unreadable. After a crash, the next
// unlock moves the rest.
func (s *Service) setAside(ctx context.Context, user identity.UserID) error {
	if s.cfg.Outgrown == nil {
		return nil
	}
	number, done, err := s.cfg.Outgrown(user)
	if err != nil || done == nil {
		return err
	}
	asideID := chat.AsideID(user, number)
	if err := s.moveRows(ctx, user, asideID); err != nil {
		return fmt.Errorf("chat: set content aside: %w", err)
	}
	if err := s.moveValues(ctx, user, asideID); err != nil {
		return fmt.Errorf("chat: set content aside: %w", err)
	}
	if err := s.moveVaultLog(ctx, user, asideID); err != nil {
		return fmt.Errorf("chat: set content aside: %w", err)
	}
	if err := s.unwatch(ctx, user); err != nil {
		return fmt.Errorf("chat: set content aside: %w", err)
	}
	if err := s.countUnsent(ctx, user, asideID); err != nil {
		return fmt.Errorf("chat: count unsent messages: %w", err)
	}
	return done()
}

// moveRows moves messages together with their entries in the expiry index,
// by which they are found.
func (s *Service) moveRows(ctx context.Context, user, asideID identity.UserID) error {
	return s.move(ctx, history.BucketChat, string(user[:])+string(rune(history.KindExpiry)), func(p chat.Pair) ([]chat.Op, error) {
		_, id, ok := history.ParseExpiry(p.Key[len(user)+1:])
		if !ok {
			return nil, history.ErrShape
		}
		ops := rename(p, asideID)
		row, err := s.cfg.Store.Row(user, id)
		if errors.Is(err, chat.ErrNotFound) {
			return ops, nil
		}
		if err != nil {
			return nil, err
		}
		row.User = asideID
		return append(ops, chat.PutRow{Row: row}, chat.DeleteRow{User: user, Msg: id}), nil
	})
}

func (s *Service) moveValues(ctx context.Context, user, asideID identity.UserID) error {
	return s.move(ctx, history.BucketChat, string(user[:]), func(p chat.Pair) ([]chat.Op, error) { return rename(p, asideID), nil })
}

// moveVaultLog keeps the log that a crash has left of the old vault, which holds the keys of the
// newest rows. In BucketChat it expires with those rows, and does not prevent a rollback.
func (s *Service) moveVaultLog(ctx context.Context, user, asideID identity.UserID) error {
	return s.move(ctx, commit.BucketLog, string(user[:]), func(p chat.Pair) ([]chat.Op, error) {
		return []chat.Op{
			chat.PutKV{Bucket: history.BucketChat, Key: kindKey(asideID, history.KindVaultLog) + p.Key, Value: slices.Clone(p.Value)},
			chat.DeleteKV{Bucket: commit.BucketLog, Key: p.Key},
		}, nil
	})
}

// rename returns the operations that move a value of BucketChat to another user ID.
func rename(p chat.Pair, to identity.UserID) []chat.Op {
	key := string(to[:]) + p.Key[len(to):]
	return []chat.Op{chat.PutKV{Bucket: history.BucketChat, Key: key, Value: slices.Clone(p.Value)}, chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key}}
}

// move calls the function for every value under prefix and commits the returned operations in
// batches. The operations must remove the value, because move repeats until none is left.
func (s *Service) move(ctx context.Context, bucket, prefix string, each func(chat.Pair) ([]chat.Op, error)) error {
	for {
		var ops []chat.Op
		n := 0
		for p, err := range s.cfg.Store.List(bucket, prefix) {
			if err != nil {
				return err
			}
			more, err := each(p)
			if err != nil {
				return err
			}
			ops = append(ops, more...)
			n++
			if n == asideBatch {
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

// unwatch stops watching the tags (bundle addresses) of a user's old keys, whose bundles can no
// longer be decrypted.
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
