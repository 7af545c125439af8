package node

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/apitoken"
	"outrider/node/internal/httpd"
)

// unlockByToken opens an account with the keys that an API token has decrypted.
func unlockByToken(n *member) func(context.Context, identity.UserID, chat.Keys) (httpd.User, error) {
	return func(ctx context.Context, user identity.UserID, keys chat.Keys) (httpd.User, error) {
		u, err := n.unlocks.ForAPI(user, func() (*users.Session, error) {
			s, err := n.chat.UnlockKeys(ctx, user, keys)
			if err == nil && s.Device != keys.Device.Public().DeviceID() { // the user is logged in with newer keys
				return nil, apitoken.ErrInvalid
			}
			return s, err
		})
		if err == nil {
			n.admin.Devices.KeepRenewed(user, keys)
		}
		return u, err
	}
}
