package users

import (
	"context"
	"fmt"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/history"
	"outrider/node/chat/internal/chat"
)

// asideEvery is how often set-aside content is checked for expiry. When a user's keys are
// replaced, the content encrypted under the old keys is moved to a separate ID, or "set aside"
// (see setAside). Nobody reads that content, so an hour's delay does no harm.
const asideEvery = time.Hour

// endAside deletes the set-aside messages that have expired. When a user's last such message is
// gone, it deletes that user's other set-aside values too. Lifetimes apply even though only the
// old password could decrypt this content.
func (s *Service) endAside(ctx context.Context) error {
	if s.cfg.Aside == nil {
		return nil
	}
	downtimes, err := s.naps.After(0)
	if err != nil {
		return err
	}
	for _, id := range s.cfg.Aside() {
		if err := s.endOneAside(ctx, id, downtimes); err != nil {
			return fmt.Errorf("chat: end what was set aside: %w", err)
		}
	}
	return nil
}

// endOneAside does the work of endAside for one set-aside ID. The node's downtimes count
// towards the messages' age.
func (s *Service) endOneAside(ctx context.Context, asideID identity.UserID, downtimes []history.Nap) error {
	now, unexpired := int64(s.cfg.Clock.Elapsed()/time.Second), false
	var ops []chat.Op
	for p, err := range s.cfg.Store.List(history.BucketChat, string(asideID[:])+string(rune(history.KindExpiry))) {
		if err != nil {
			return err
		}
		minute, msg, ok := history.ParseExpiry(p.Key[len(asideID)+1:])
		if !ok {
			return history.ErrShape
		}
		ends := int64(minute) * 60
		if ends-history.Lacking(downtimes, p.Value) > now {
			unexpired = true
			if ends-history.Lacking(downtimes, nil) > now {
				break // all later entries are unexpired too
			}
			continue
		}
		ops = append(ops, chat.DeleteRow{User: asideID, Msg: msg}, chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key})
		ops = append(ops, s.unpinAll(ctx, msg)...)
	}
	for part := range history.Commits(ops) {
		if err := s.cfg.Store.Commit(ctx, part...); err != nil {
			return err
		}
	}
	if unexpired {
		return nil
	}
	return s.move(ctx, history.BucketChat, string(asideID[:]), func(p chat.Pair) ([]chat.Op, error) {
		return []chat.Op{chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key}}, nil
	})
}

// unpinAll releases the files of a message and deletes those that no other message needs. It
// returns the store operations that remove the pins.
func (s *Service) unpinAll(ctx context.Context, msg chat.MessageID) (ops []chat.Op) {
	for _, root := range s.pins.Of(msg) {
		ops = append(ops, chat.DeleteKV{Bucket: chat.BucketPin, Key: delivery.PinKey(root, msg)})
		if !s.pins.Unpin(root, msg) {
			continue
		}
		if err := s.cfg.Blobs.Drop(ctx, root); err != nil {
			s.cfg.Log.Warn("chat: drop a file that was set aside", "err", err)
		}
	}
	return ops
}
