package credentials

import (
	"context"
	"errors"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat/users"
)

// expiryNotice is how long before its expiry a credential is announced again.
const expiryNotice = 7 * 24 * time.Hour

// Announcements lists a logged-in user's devices, tokens and TAK certificates that are new or
// about to expire, and the new devices of contacts whom the user has verified. After an error it
// also returns what it could list.
func Announcements(ctx context.Context, s Source, session *users.Session, now time.Time) (out []wire.Announcement, err error) {
	all, listErr := s.Credentials(session.User)
	var ids []string
	own := map[string]wire.Credential{}
	for _, c := range all {
		if expires(c.Kind) || c.Kind == wire.CredentialDevice && c.ID != session.Device.String() {
			ids = append(ids, c.ID)
			own[c.ID] = c.Credential
		}
		if expires(c.Kind) && !c.Expires.IsZero() && c.Expires.Sub(now) < expiryNotice {
			out = append(out, wire.Announcement{Credential: c.Credential, Expiring: true})
		}
	}
	fresh, err := users.NewCredentials(ctx, session, ids)
	for _, c := range fresh {
		a := wire.Announcement{Credential: own[c.ID]}
		if !c.Owner.Self {
			a.Credential = wire.Credential{ID: c.ID, Kind: wire.CredentialDevice}
			a.Contact = &wire.Person{ID: c.Owner.ID.String(), Name: c.Owner.Name}
		}
		out = append(out, a)
	}
	return out, errors.Join(listErr, err)
}
