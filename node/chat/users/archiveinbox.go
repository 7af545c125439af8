package users

import (
	"context"
	"errors"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/chat/delivery"
	"outrider/node/chat/epochs"
	"outrider/node/chat/internal/chat"
	"outrider/node/internal/base/nodekey"
)

// ArchiveInbox returns the receiving side of an archive user's session.
func ArchiveInbox(s *Session) chat.ArchiveInbox { return s.archiveInbox }

// archiveInbox implements chat.ArchiveInbox and chat.SpareInbox.
type archiveInbox struct {
	base
	inbox  *delivery.Inbox
	queue  *delivery.Queue
	arch   *epochs.Archive
	epochs *epochs.Epochs

	public  identity.PublicKey
	key     identity.PrivateKey // of the device; zero once the user is locked
	userKey identity.PrivateKey // likewise, and zero unless the user has logged in as an archive user
}

var _ chat.SpareInbox = (*archiveInbox)(nil)

func (a *archiveInbox) holdKey(key identity.PrivateKey) {
	a.key = key
	a.hist.OnShut(func() { a.key, a.userKey = identity.PrivateKey{}, identity.PrivateKey{} })
}

// holdUserKey is called at each login. No other user's key stays in memory, because it can certify devices.
func (a *archiveInbox) holdUserKey(key identity.PrivateKey) {
	if a.lock() != nil {
		return
	}
	defer a.mu.Unlock()
	if a.arch.HasArchived() && !key.IsZero() {
		a.userKey = key
	}
}

// decrypt opens a spare key or a description. It returns nil if neither key here does.
func (a *archiveInbox) decrypt(sealed []byte) []byte {
	for _, key := range []identity.PrivateKey{a.key, a.userKey} {
		if key.IsZero() {
			continue
		}
		if plain, err := nodekey.Decrypt(key, identity.LabelSpareKey.Prefix(), sealed); err == nil {
			return plain
		}
	}
	return nil
}

func (a *archiveInbox) Device() identity.PublicKey { return a.public }

func (a *archiveInbox) SharedSecret(node identity.NodeID) ([32]byte, error) {
	if err := a.lock(); err != nil {
		return [32]byte{}, err
	}
	defer a.mu.Unlock()
	return nodekey.Shared(a.key, node.PublicKey())
}

// UserKey returns the user's public key, or zero unless the session holds the private one.
func (a *archiveInbox) UserKey() (key identity.PublicKey) {
	if a.lock() != nil {
		return key
	}
	defer a.mu.Unlock()
	if a.userKey.IsZero() {
		return key
	}
	return a.userKey.Public()
}

// UserSecret is SharedSecret for the user's key.
func (a *archiveInbox) UserSecret(node identity.NodeID) ([32]byte, error) {
	if err := a.lock(); err != nil {
		return [32]byte{}, err
	}
	defer a.mu.Unlock()
	if a.userKey.IsZero() {
		return [32]byte{}, chat.ErrLocked
	}
	return nodekey.Shared(a.userKey, node.PublicKey())
}

func (a *archiveInbox) Open(ctx context.Context, carrier bundle.ID, messages []bundle.Bundle) error {
	return a.OpenWithKeys(ctx, carrier, messages, nil)
}

func (a *archiveInbox) OpenWithKeys(ctx context.Context, carrier bundle.ID, messages []bundle.Bundle, sealed map[bundle.ID][]byte) (err error) {
	if err := a.lock(); err != nil {
		return err
	}
	defer a.mu.Finish(&err)
	a.inbox.OpenCopies(ctx, carrier, messages) // first, so that a held epoch uses up its own keys
	keys := map[bundle.ID]envelope.SpareKey{}
	for id, s := range sealed {
		if plain := a.decrypt(s); len(plain) == len(envelope.SpareKey{}) {
			keys[id] = envelope.SpareKey(plain)
		}
	}
	return a.inbox.OpenWithSpareKeys(ctx, carrier, messages, keys)
}

func (a *archiveInbox) OpenWithPrekey(sealed []byte) ([]byte, error) {
	if err := a.lock(); err != nil {
		return nil, err
	}
	defer a.mu.Unlock()
	return a.epochs.Ring.OpenWithPrekey(sealed)
}

func (a *archiveInbox) Describe(descriptions [][]byte) (done bool, err error) {
	if err := a.lock(); err != nil {
		return false, err
	}
	defer a.mu.Finish(&err)
	done = true
	for _, sealed := range descriptions {
		plain := a.decrypt(sealed)
		if plain == nil {
			done = false // the next login brings the user's key
			continue
		}
		err := a.epochs.Ring.AddDescription(plain)
		if err != nil && !errors.Is(err, envelope.ErrForged) && !errors.Is(err, envelope.ErrMalformed) {
			done = false
		}
	}
	return done, nil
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
