package node

import (
	"context"
	"fmt"

	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/chat"
	"outrider/node/internal/apierr"
	"outrider/node/internal/httpd"
	"outrider/node/internal/invitation"
	"outrider/node/internal/status"
	"outrider/node/rules"
)

// errEnrolling is what users are told while the root record is missing.
var errEnrolling = fmt.Errorf("node: still looking for a first neighbour, which this needs: %w", apierr.ErrNotMet)

// enrolling answers the API while the node looks for its first neighbour. It
// tells what the folder knows; nobody can log in or be admitted yet.
type enrolling struct {
	n          *Node
	turnedAway recent[[]crowd.Report]
}

var (
	_ status.Node     = (*enrolling)(nil)
	_ httpd.Chat      = (*enrolling)(nil)
	_ admin.Provision = (*enrolling)(nil)
	_ rules.Configs   = (*enrolling)(nil)
)

// The node itself.

func (e *enrolling) Status(context.Context) status.Status {
	s := e.n.about()
	s.Refused = e.turnedAway.get(e.n.guests.refused)
	return s
}

func (e *enrolling) Peers(context.Context) []status.Peer                { return nil }
func (e *enrolling) Links(context.Context) []status.Link                { return nil }
func (e *enrolling) Contacts(context.Context) ([]status.Contact, error) { return nil, nil }

func (e *enrolling) SetLink(_ context.Context, node identity.NodeID, up bool) error {
	if err := e.n.gate.Set(node, up); err != nil {
		return err
	}
	e.n.log.Info("gate changed", "peer", node.Short(), "up", up)
	return nil
}

// Its users.

func (e *enrolling) Login(context.Context, string, []byte) (httpd.User, error) {
	return nil, errEnrolling
}

func (e *enrolling) acceptInvitation(context.Context, invitation.Request) (identity.UserID, error) {
	return identity.UserID{}, errEnrolling
}

func (e *enrolling) Lock(identity.UserID)  {}
func (e *enrolling) Banner() chat.Banner   { return chat.Banner{State: chat.BannerAlone} }
func (e *enrolling) Hosted() []chat.Hosted { return nil }

// Its network.

func (e *enrolling) Network(context.Context) (admin.Network, error) { return aboutNetwork(e.n.home) }

func (e *enrolling) Join(ctx context.Context, j admin.NewJoin) (admin.Joined, error) {
	return Join(ctx, e.n.home, j)
}

func (e *enrolling) AddUser(context.Context, admin.NewUser) (admin.AddedUser, error) {
	return admin.AddedUser{}, errEnrolling
}

func (e *enrolling) Revoke(context.Context, admin.NewRevocation) (admin.Revoked, error) {
	return admin.Revoked{}, errEnrolling
}

func (e *enrolling) Enrolments(context.Context) ([]admin.Enrolment, error) { return nil, errEnrolling }
func (e *enrolling) Endings(context.Context) ([]admin.Expiry, error)       { return nil, errEnrolling }

func (e *enrolling) Accept(context.Context, admin.Acceptance) (admin.Admitted, error) {
	return admin.Admitted{}, errEnrolling
}

func (e *enrolling) Refuse(context.Context, string, []byte) (admin.Revoked, error) {
	return admin.Revoked{}, errEnrolling
}

func (e *enrolling) Renew(context.Context, []byte) (admin.Admitted, error) {
	return admin.Admitted{}, errEnrolling
}

// UnlockAdmin has no key to open: whoever founded a network has its root record.
func (e *enrolling) UnlockAdmin(context.Context, []byte) error {
	return fmt.Errorf("node: open admin keys: %w", apierr.ErrNotAdmin)
}

func (e *enrolling) LockAdmin(context.Context) error { return nil }

// Its policies.

func (e *enrolling) Policy(context.Context, identity.UserID) (rules.Policy, error) {
	return rules.Policy{}, errEnrolling
}

func (e *enrolling) Issued(context.Context) ([]rules.IssuedConfig, error) { return nil, errEnrolling }

func (e *enrolling) IssueConfig(context.Context, rules.NewConfig) (rules.IssuedConfig, error) {
	return rules.IssuedConfig{}, errEnrolling
}

func (e *enrolling) ReadConfig(context.Context, rules.GivenConfig) (rules.OpenedConfig, error) {
	return rules.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}

func (e *enrolling) ApplyConfig(context.Context, rules.GivenConfig) (rules.OpenedConfig, error) {
	return rules.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}
