package home

import (
	"context"
	"errors"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/internal/base/release1"
)

// Names of release 1: see node/COMPATIBILITY.md.

// Deprecated: use [Accounts.Users].
func (h *Home) Users() ([]identity.UserID, error) { return h.Accounts.Users() }

// Deprecated: use [Accounts.Keystore].
func (h *Home) Keystore(user identity.UserID) ([]byte, error) { return h.Accounts.Keystore(user) }

// Deprecated: use [Accounts.SaveKeystore].
func (h *Home) SaveKeystore(user identity.UserID, sealed []byte) error {
	return h.Accounts.SaveKeystore(user, sealed)
}

// Deprecated: use [Accounts.OpenVault].
func (h *Home) OpenVault(user identity.UserID, kek [32]byte) (chat.Vault, error) {
	return h.Accounts.OpenVault(user, kek)
}

var errNoAdmin = errors.New("home: this deprecated method works only in programs that import outrider/node; use admin.Of")

// Deprecated: use admin.Of(h).CreateNetwork.
func (h *Home) CreateNetwork(ctx context.Context, name string, preset identity.Preset, adminPassword []byte) (*identity.RootRecord, error) {
	if release1.AdminOf == nil {
		return nil, errNoAdmin
	}
	return release1.AdminOf(h).CreateNetwork(ctx, name, preset, adminPassword)
}

// Deprecated: use admin.Of(h).InviteUser.
func (h *Home) InviteUser(ctx context.Context, q release1.UserRequest) (release1.UserLink, error) {
	if release1.AdminOf == nil {
		return release1.UserLink{}, errNoAdmin
	}
	return release1.AdminOf(h).InviteUser(ctx, q)
}

// Deprecated: use admin.Of(h).HostUser.
func (h *Home) HostUser(ctx context.Context, q release1.UserRequest, password []byte) (identity.UserID, error) {
	if release1.AdminOf == nil {
		return identity.UserID{}, errNoAdmin
	}
	return release1.AdminOf(h).HostUser(ctx, q, password)
}
