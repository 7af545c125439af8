package users

import (
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// KeepKey returns the key of what a user has not sent yet and keeps outside the vault:
// drafts in a browser, parts of an upload. It is there only while the user is unlocked.
func (s *Service) KeepKey(user identity.UserID) ([32]byte, error) {
	u, ok := s.Session(user)
	if !ok {
		return [32]byte{}, chat.ErrLocked
	}
	if err := u.enter(); err != nil {
		return [32]byte{}, err
	}
	defer u.mu.Unlock()
	return identity.Derive(u.parts.Hist.Master, identity.LabelKeystoreVault, []byte("unsent")), nil
}

// CopyKey returns the key for a copy of a message's file that is kept outside chat. Once the
// message has ended, the error wraps ErrGone or ErrNotFound and the key cannot be derived again.
func (ms *messages) CopyKey(id chat.MessageID) ([32]byte, error) {
	if err := ms.enter(); err != nil {
		return [32]byte{}, err
	}
	defer ms.mu.Unlock()
	return ms.files.CopyKey(id)
}
