package node

import (
	"context"
	"fmt"
	"log/slog"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/apierr"
	"outrider/node/internal/httpd"
	"outrider/node/internal/invitation"
	"outrider/node/internal/status"
	"outrider/node/reach"
	"outrider/node/rules"
)

// errEnrolling is what users are told while the root record is missing.
var errEnrolling = fmt.Errorf("node: still looking for a first neighbour, which this needs: %w", apierr.ErrNotMet)

// joiningPending answers the API while the node looks for its first neighbour. It reports what
// the data directory holds; nobody can log in or be admitted yet.
type joiningPending struct {
	Home  *home.Home
	Gate  *reach.Gate
	About func() status.Status
	Log   *slog.Logger
}

var (
	_ status.Node     = (*joiningPending)(nil)
	_ httpd.Chat      = (*joiningPending)(nil)
	_ admin.Provision = (*joiningPending)(nil)
	_ rules.Configs   = (*joiningPending)(nil)
)

// The node itself.

func (e *joiningPending) Status(context.Context) status.Status { return e.About() }

func (e *joiningPending) Peers(context.Context) []status.Peer                { return nil }
func (e *joiningPending) Links(context.Context) []status.Link                { return nil }
func (e *joiningPending) Contacts(context.Context) ([]status.Contact, error) { return nil, nil }

func (e *joiningPending) SetLink(_ context.Context, node identity.NodeID, up bool) error {
	if err := e.Gate.Set(node, up); err != nil {
		return err
	}
	e.Log.Info("gate changed", "peer", node.Short(), "up", up)
	return nil
}

// Its users.

func (e *joiningPending) Login(context.Context, string, []byte) (httpd.User, error) {
	return nil, errEnrolling
}

func (e *joiningPending) AcceptInvitation(context.Context, invitation.Request) (identity.UserID, error) {
	return identity.UserID{}, errEnrolling
}

func (e *joiningPending) Lock(identity.UserID)  {}
func (e *joiningPending) Banner() chat.Banner   { return chat.Banner{State: chat.BannerAlone} }
func (e *joiningPending) Hosted() []chat.Hosted { return nil }

// Its network.

func (e *joiningPending) Network(context.Context) (admin.Network, error) { return aboutNetwork(e.Home) }

func (e *joiningPending) Join(ctx context.Context, j admin.NewJoin) (admin.Joined, error) {
	return joiningJoin(ctx, e.Home, j)
}

func (e *joiningPending) AddUser(context.Context, admin.NewUser) (admin.AddedUser, error) {
	return admin.AddedUser{}, errEnrolling
}

func (e *joiningPending) Revoke(context.Context, admin.NewRevocation) (admin.Revoked, error) {
	return admin.Revoked{}, errEnrolling
}

func (e *joiningPending) Enrolments(context.Context) ([]admin.Enrolment, error) {
	return nil, errEnrolling
}
func (e *joiningPending) Endings(context.Context) ([]admin.Expiry, error) { return nil, errEnrolling }

func (e *joiningPending) Accept(context.Context, admin.Acceptance) (admin.Admitted, error) {
	return admin.Admitted{}, errEnrolling
}

func (e *joiningPending) Refuse(context.Context, string, []byte) (admin.Revoked, error) {
	return admin.Revoked{}, errEnrolling
}

func (e *joiningPending) Renew(context.Context, []byte) (admin.Admitted, error) {
	return admin.Admitted{}, errEnrolling
}

// UnlockAdmin has no key to open: whoever founded a network has its root record.
func (e *joiningPending) UnlockAdmin(context.Context, []byte) error {
	return fmt.Errorf("node: open admin keys: %w", apierr.ErrNotAdmin)
}

func (e *joiningPending) LockAdmin(context.Context) error { return nil }

// Its policies.

func (e *joiningPending) Policy(context.Context, identity.UserID) (rules.Policy, error) {
	return rules.Policy{}, errEnrolling
}

func (e *joiningPending) Issued(context.Context) ([]rules.IssuedConfig, error) {
	return nil, errEnrolling
}

func (e *joiningPending) IssueConfig(context.Context, rules.NewConfig) (rules.IssuedConfig, error) {
	return rules.IssuedConfig{}, errEnrolling
}

func (e *joiningPending) ReadConfig(context.Context, rules.GivenConfig) (rules.OpenedConfig, error) {
	return rules.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}

func (e *joiningPending) ApplyConfig(context.Context, rules.GivenConfig) (rules.OpenedConfig, error) {
	return rules.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}
