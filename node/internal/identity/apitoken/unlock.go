package apitoken

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
)

// Unlock opens an account with the keys that a token has decrypted. Without keys, it returns the
// account only if that is open already.
func Unlock(ctx context.Context, service *users.Service, user identity.UserID, keys chat.Keys) (*users.Session, error) {
	if empty(keys) {
		if s, ok := service.Session(user); ok {
			return s, nil
		}
		return nil, errNotUnlocked
	}
	s, err := service.UnlockKeys(ctx, user, keys)
	if err == nil && s.Device != keys.Device.Public().DeviceID() { // the user is logged in with newer keys
		return nil, ErrInvalid
	}
	return s, err
}
