package commit

import (
	"context"
	"errors"
	"fmt"

	"outrider/node/chat/internal/chat"
)

// A keyring must start over if its log may have lost entries, or it could use a key twice. On a
// full disk it cannot, but its user must still be able to read. The Writer is then frozen: it
// refuses all writes, and with them all sending, until there is room to start over.

var errFrozen = fmt.Errorf("chat: free some space, so that the user's keys can be repaired: %w", chat.ErrFull)

// probeStore tries a write that changes nothing.
func (v *loggedVault) probeStore() error {
	return v.store.Stage(context.Background(), chat.DeleteKV{Bucket: BucketLog})
}

func (v *loggedVault) storeIsFull() bool { return errors.Is(v.probeStore(), chat.ErrFull) }

// thaw makes the keyring start over, if that is owed and there is room. The caller holds the lock.
func (w *Writer) thaw() {
	if !w.frozen || w.store == nil || w.vault.closed || w.vault.storeIsFull() {
		return
	}
	w.frozen = false
	if err := w.startOver(); err != nil {
		w.cfg.Log.Debug("chat: a user's keys are not repaired yet", "err", err)
		w.frozen = true
	}
}
