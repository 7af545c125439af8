package users

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// Release opens what is held back because the key of its sender had ended. Of a key that was
// only replaced, all takes effect. Of any other, texts, files and single positions are shown as
// unverified, on this device alone, and the rest is left.
func (nt *notices) Release(ctx context.Context, from identity.UserID) (opened, left int, err error) {
	if err := nt.enter(); err != nil {
		return 0, 0, err
	}
	defer nt.mu.Unlock()
	if opened, left = nt.inbox.Release(context.WithoutCancel(ctx), from); nt.hist.Closed() {
		return 0, 0, chat.ErrLocked
	}
	return opened, left, nil
}
