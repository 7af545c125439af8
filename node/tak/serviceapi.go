package tak

import (
	"context"

	"outrider/mesh/identity"
	"outrider/node/api/devices"
	"outrider/node/api/wire"
	"outrider/node/internal/identity/credentials"
)

// Callers that outlive a bridge reach the current one through the Service.
var _ interface {
	ATAK
	devices.Bridge
	devices.Switch
	credentials.Source
} = (*Service)(nil)

// Devices is [Bridge.Devices], and says whether a member could turn the bridge on.
func (s *Service) Devices(ctx context.Context, user identity.UserID) (wire.TAKDevices, error) {
	out, err := s.Current().Devices(ctx, user)
	out.CanEnable = !out.Enabled && s.undecided()
	return out, err
}

// Credentials lists a user's certificates and one-time passwords, also while the bridge is off.
func (s *Service) Credentials(user identity.UserID) ([]credentials.Credential, error) {
	return Credentials(s.Current(), s.deps).Credentials(user)
}

// Drop is [Bridge.Drop].
func (s *Service) Drop(user identity.UserID) { s.Current().Drop(user) }

// Enroll is [Bridge.Enroll].
func (s *Service) Enroll(ctx context.Context, c NewTAKClient) ([]byte, TAKClient, error) {
	return s.Current().Enroll(ctx, c)
}

// Clients is [Bridge.Clients].
func (s *Service) Clients(ctx context.Context) ([]TAKClient, error) {
	return s.Current().Clients(ctx)
}

// Withdraw is [Bridge.Withdraw].
func (s *Service) Withdraw(ctx context.Context, id string) error {
	return s.Current().Withdraw(ctx, id)
}

// Forget is [Bridge.Forget].
func (s *Service) Forget(ctx context.Context, user identity.UserID, id string) error {
	return s.Current().Forget(ctx, user, id)
}

// Trust is [Bridge.Trust].
func (s *Service) Trust(host, layout string) ([]byte, error) {
	return s.Current().Trust(host, layout)
}

// Package is [Bridge.Package].
func (s *Service) Package(ctx context.Context, c wire.NewTAKClient) (wire.TAKPackage, error) {
	return s.Current().Package(ctx, c)
}

// Invite is [Bridge.Invite].
func (s *Service) Invite(ctx context.Context, c wire.NewTAKClient) (wire.TAKInvitation, error) {
	return s.Current().Invite(ctx, c)
}

// Gateway is [Bridge.Gateway].
func (s *Service) Gateway(ctx context.Context, c wire.NewTAKClient) (wire.TAKClient, error) {
	return s.Current().Gateway(ctx, c)
}
