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
