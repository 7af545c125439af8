package node

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/apitoken"
)

// apitokenUnlock opens an account with the keys that a token has decrypted.
func apitokenUnlock(ctx context.Context, service *users.Service, user identity.UserID, keys chat.Keys) (*users.Session, error) {
	s, err := service.UnlockKeys(ctx, user, keys)
	if err == nil && s.Device != keys.Device.Public().DeviceID() { // the user is logged in with newer keys
		return nil, apitoken.ErrInvalid
	}
	return s, err
}
