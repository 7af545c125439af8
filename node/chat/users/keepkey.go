package users

import (
	"outrider/mesh/identity"
	"outrider/node/chat/internal/chat"
)

// KeepKey returns the key for a user's unsent content that is stored outside the message
// history, such as drafts in a browser and parts of an upload. It returns ErrLocked unless the
// user is unlocked.
func (s *Service) KeepKey(user identity.UserID) ([32]byte, error) {
	u, ok := s.Session(user)
	if !ok {
		return [32]byte{}, chat.ErrLocked
	}
	if err := u.lock(); err != nil {
		return [32]byte{}, err
	}
	defer u.mu.Unlock()
	return identity.Derive(u.parts.Hist.Master, identity.LabelKeystoreVault, []byte("unsent")), nil
}
