package users

import (
	"context"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/nodekey"
)

// ArchiveInbox returns the receiving side of an archive user's session.
func ArchiveInbox(s *Session) chat.ArchiveInbox { return s.archiveInbox }

// archiveInbox implements chat.ArchiveInbox.
type archiveInbox struct {
	base
	inbox *delivery.Inbox
	queue *delivery.Queue

	public identity.PublicKey
	key    identity.PrivateKey // of the device; zero once the user is locked
}

func (a *archiveInbox) holdKey(key identity.PrivateKey) {
	a.key = key
	a.hist.OnShut(func() { a.key = identity.PrivateKey{} })
}

func (a *archiveInbox) Device() identity.PublicKey { return a.public }

func (a *archiveInbox) SharedSecret(node identity.NodeID) ([32]byte, error) {
	if err := a.lock(); err != nil {
		return [32]byte{}, err
	}
	defer a.mu.Unlock()
	return nodekey.Shared(a.key, node.PublicKey())
}

func (a *archiveInbox) Open(ctx context.Context, carrier bundle.ID, messages []bundle.Bundle) (err error) {
	if err := a.lock(); err != nil {
		return err
	}
	defer a.mu.Finish(&err)
	a.inbox.OpenCopies(ctx, carrier, messages)
	return nil
}

func (a *archiveInbox) States(ids []chat.CopyID) (_ []chat.CopyState, err error) {
	if err := a.lock(); err != nil {
		return nil, err
	}
	defer a.mu.Finish(&err)
	a.mu.Require() // senders delete the copies that the answer confirms
	states := make([]chat.CopyState, len(ids))
	for i, id := range ids {
		state, err := a.queue.CopyState(id)
		if err != nil {
			return nil, err
		}
		states[i] = state
	}
	return states, nil
}

func (a *archiveInbox) OldestUnwritten() (time.Time, error) {
	if err := a.lock(); err != nil {
		return time.Time{}, err
	}
	defer a.mu.Unlock()
	return a.queue.OldestUnwritten()
}
