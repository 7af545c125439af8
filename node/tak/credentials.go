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
	"outrider/node/internal/identity/credentials"
)

// Credentials returns the certificates and one-time passwords of the bridge b, which was created
// from d. b may be nil: a bridge that is off still has certificates, which would work again once it
// is on.
func Credentials(b *Bridge, d Deps) credentials.Source {
	if b == nil {
		b = &Bridge{node: d}
	}
	return issued{b}
}

type issued struct{ b *Bridge }

func (i issued) Credentials(user identity.UserID) (out []credentials.Credential, err error) {
	add := func(c wire.Credential) {
		connected := i.b.srv != nil && i.b.srv.Connected(c.ID)
		out = append(out, credentials.Credential{Credential: c, Connected: connected, End: func() error { return i.end(user, c.ID) }})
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

// use records the use of a certificate, and reports whether it is still valid. The node's own
// certificate for feeds does not expire.
func (b *Bridge) use(serial string) bool {
	if b.node.Expiry.Use(serial, wire.CredentialTAK) {
		return true
	}
	gateway, _ := b.gatewayCredential()
	return gateway.Serial == serial
}

// end cancels an invitation or withdraws a certificate. It does both, because a one-time password
// that was used since it was listed has become a certificate with the same id.
func (i issued) end(user identity.UserID, id string) error {
	_, _ = i.b.invited.spend(user, id, func() error { return nil })
	if err := i.b.Withdraw(context.Background(), id); !errors.Is(err, chat.ErrNotFound) {
		return err
	}
	return nil
}

// pendingInvitations holds the unused one-time passwords, at most one per user.
type pendingInvitations struct {
	mu sync.Mutex
	by map[identity.UserID]invitation
}

type invitation struct {
	wire.Credential
	made time.Time // monotonic, as the password's timer is
}

func (v *pendingInvitations) put(user identity.UserID, c wire.Credential) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.by == nil {
		v.by = map[identity.UserID]invitation{}
	}
	v.by[user] = invitation{c, time.Now()}
}

func (v *pendingInvitations) of(user identity.UserID) (wire.Credential, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	c, ok := v.by[user]
	return c.Credential, ok && time.Since(c.made) < enrol.Life
}

// spend calls use if the invitation still exists, and removes the invitation unless use fails.
func (v *pendingInvitations) spend(user identity.UserID, id string, use func() error) (found bool, err error) {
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
