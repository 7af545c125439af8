package tak

import (
	"context"
	"errors"
	"io/fs"
	"sync"
	"time"

	"outrider/atak/enrol"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/credentials"
)

// Credentials returns the certificates and one-time passwords of a bridge that was made of d.
// One that is off still has its certificates, which would work again once it is on.
func Credentials(b *Bridge, d Deps) credentials.Source {
	if b == nil {
		b = &Bridge{node: d}
	}
	return issued{b}
}

type issued struct{ b *Bridge }

func (i issued) Credentials(user identity.UserID) (out []credentials.Credential, err error) {
	add := func(c wire.Credential) {
		out = append(out, credentials.Credential{Credential: c, End: func() error { return i.end(user, c.ID) }})
	}
	if c, ok := i.b.invited.of(user); ok {
		add(c)
	}
	own, err := i.b.Devices(context.Background(), user)
	if errors.Is(err, fs.ErrNotExist) {
		return out, nil // the bridge was never on
	}
	for _, c := range own.Clients {
		kind := wire.CredentialTAK
		if c.Gateway {
			kind = wire.CredentialGateway
		}
		add(wire.Credential{ID: c.ID, Kind: kind, Since: c.Since})
	}
	return out, err
}

// end also catches a one-time password that was used since it was listed: its certificate has the same id.
func (i issued) end(user identity.UserID, id string) error {
	_, _ = i.b.invited.spend(user, id, func() error { return nil })
	if err := i.b.Withdraw(context.Background(), id); !errors.Is(err, chat.ErrNotFound) {
		return err
	}
	return nil
}

// invitations are the unused one-time passwords, at most one for each user.
type invitations struct {
	mu sync.Mutex
	by map[identity.UserID]invitation
}

type invitation struct {
	wire.Credential
	made time.Time // monotonic, as the password's timer is
}

func (v *invitations) put(user identity.UserID, c wire.Credential) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.by == nil {
		v.by = map[identity.UserID]invitation{}
	}
	v.by[user] = invitation{c, time.Now()}
}

func (v *invitations) of(user identity.UserID) (wire.Credential, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	c, ok := v.by[user]
	return c.Credential, ok && time.Since(c.made) < enrol.Life
}

// spend runs use if the invitation is still there, and removes it unless use fails.
func (v *invitations) spend(user identity.UserID, id string, use func() error) (found bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.by[user].ID != id {
		return false, nil
	}
	if err = use(); err == nil {
		delete(v.by, user)
	}
	return true, err
}
