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

// asideEvery is how often content that was set aside is looked at. Nobody
// reads it, so nobody is misled by what is an hour too old.
const asideEvery = time.Hour

// endAside deletes what was set aside and has expired since, and with the last
// message all else of it. That no key of it is here changes nothing: a
// lifetime is a promise, also about what only the old password opens.
func (s *Service) endAside(ctx context.Context) error {
	if s.cfg.Aside == nil {
		return nil
	}
	naps, err := s.naps.After(0)
	if err != nil {
		return err
	}
	for _, id := range s.cfg.Aside() {
		if err := s.endOneAside(ctx, id, naps); err != nil {
			return fmt.Errorf("chat: end what was set aside: %w", err)
		}
	}
	return nil
}

func (s *Service) endOneAside(ctx context.Context, aside identity.UserID, naps []history.Nap) error {
	now, left := int64(s.cfg.Clock.Elapsed()/time.Second), false
	var ops []chat.Op
	for p, err := range s.cfg.Store.List(history.BucketChat, string(aside[:])+string(rune(history.KindExpiry))) {
		if err != nil {
			return err
		}
		minute, msg, ok := history.ParseExpiry(p.Key[len(aside)+1:])
		if !ok {
			return history.ErrShape
		}
		ends := int64(minute) * 60
		if ends-history.Lacking(naps, p.Value) > now {
			left = true
			if ends-history.Lacking(naps, nil) > now {
				break // and so do those behind it
			}
			continue
		}
		ops = append(ops, chat.DeleteRow{User: aside, Msg: msg}, chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key})
		ops = append(ops, s.unpinAll(ctx, msg)...)
	}
	for part := range history.Commits(ops) {
		if err := s.cfg.Store.Commit(ctx, part...); err != nil {
			return err
		}
	}
	if left {
		return nil
	}
	return s.move(ctx, string(aside[:]), func(p chat.Pair) ([]chat.Op, error) {
		return []chat.Op{chat.DeleteKV{Bucket: history.BucketChat, Key: p.Key}}, nil
	})
}

// unpinAll lets go of the files of a message, and drops those that no other
// message needs.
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
