package joining

import (
	"context"
	"fmt"
	"log/slog"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/node/internal/admin/status"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/invitation"
	"outrider/node/reach"
	"outrider/node/rules"
)

// errEnrolling is what users are told while the root record is missing.
var errEnrolling = fmt.Errorf("node: still looking for a first neighbour, which this needs: %w", apierr.ErrNotMet)

// Pending answers the API while the node looks for its first neighbour. It reports what
// the data directory holds; nobody can log in or be admitted yet.
type Pending struct {
	Home  *home.Home
	Gate  *reach.Gate
	About func() status.Status
	Log   *slog.Logger
}

var (
	_ status.Node     = (*Pending)(nil)
	_ httpd.Chat      = (*Pending)(nil)
	_ admin.Provision = (*Pending)(nil)
	_ rules.Configs   = (*Pending)(nil)
)

// The node itself.

func (e *Pending) Status(context.Context) status.Status { return e.About() }

func (e *Pending) Peers(context.Context) []status.Peer                { return nil }
func (e *Pending) Links(context.Context) []status.Link                { return nil }
func (e *Pending) Contacts(context.Context) ([]status.Contact, error) { return nil, nil }

func (e *Pending) SetLink(_ context.Context, node identity.NodeID, up bool) error {
	if err := e.Gate.Set(node, up); err != nil {
		return err
	}
	e.Log.Info("gate changed", "peer", node.Short(), "up", up)
	return nil
}

// Its users.

func (e *Pending) Login(context.Context, string, []byte) (httpd.User, error) {
	return nil, errEnrolling
}

func (e *Pending) AcceptInvitation(context.Context, invitation.Request) (identity.UserID, error) {
	return identity.UserID{}, errEnrolling
}

func (e *Pending) Lock(identity.UserID)  {}
func (e *Pending) Banner() chat.Banner   { return chat.Banner{State: chat.BannerAlone} }
func (e *Pending) Hosted() []chat.Hosted { return nil }

// Its network.

func (e *Pending) Network(context.Context) (admin.Network, error) { return aboutNetwork(e.Home) }

func (e *Pending) Join(ctx context.Context, j admin.NewJoin) (admin.Joined, error) {
	return Join(ctx, e.Home, j)
}

func (e *Pending) AddUser(context.Context, admin.NewUser) (admin.AddedUser, error) {
	return admin.AddedUser{}, errEnrolling
}

func (e *Pending) Revoke(context.Context, admin.NewRevocation) (admin.Revoked, error) {
	return admin.Revoked{}, errEnrolling
}

func (e *Pending) Enrolments(context.Context) ([]admin.Enrolment, error) {
	return nil, errEnrolling
}
func (e *Pending) Endings(context.Context) ([]admin.Expiry, error) { return nil, errEnrolling }

func (e *Pending) Accept(context.Context, admin.Acceptance) (admin.Admitted, error) {
	return admin.Admitted{}, errEnrolling
}

func (e *Pending) Refuse(context.Context, string, []byte) (admin.Revoked, error) {
	return admin.Revoked{}, errEnrolling
}

func (e *Pending) Renew(context.Context, []byte) (admin.Admitted, error) {
	return admin.Admitted{}, errEnrolling
}

// UnlockAdmin has no key to open: whoever founded a network has its root record.
func (e *Pending) UnlockAdmin(context.Context, []byte) error {
	return fmt.Errorf("node: open admin keys: %w", apierr.ErrNotAdmin)
}

func (e *Pending) LockAdmin(context.Context) error { return nil }

// Its policies.

func (e *Pending) Policy(context.Context, identity.UserID) (rules.Policy, error) {
	return rules.Policy{}, errEnrolling
}

func (e *Pending) Issued(context.Context) ([]rules.IssuedConfig, error) {
	return nil, errEnrolling
}

func (e *Pending) IssueConfig(context.Context, rules.NewConfig) (rules.IssuedConfig, error) {
	return rules.IssuedConfig{}, errEnrolling
}

func (e *Pending) ReadConfig(context.Context, rules.GivenConfig) (rules.OpenedConfig, error) {
	return rules.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}

func (e *Pending) ApplyConfig(context.Context, rules.GivenConfig) (rules.OpenedConfig, error) {
	return rules.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}
