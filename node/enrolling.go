package node

import (
	"context"
	"fmt"

	"outrider/mesh/crowd"
	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/chat"
	"outrider/node/internal/apierr"
	"outrider/node/internal/httpd"
	"outrider/node/internal/invitation"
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
	_ api.Node      = (*enrolling)(nil)
	_ httpd.Chat    = (*enrolling)(nil)
	_ api.Provision = (*enrolling)(nil)
	_ api.Configs   = (*enrolling)(nil)
)

// The node itself.

func (e *enrolling) Status(context.Context) api.Status {
	s := e.n.about()
	s.Refused = e.turnedAway.get(e.n.guests.refused)
	return s
}

func (e *enrolling) Peers(context.Context) []api.Peer                { return nil }
func (e *enrolling) Links(context.Context) []api.Link                { return nil }
func (e *enrolling) Contacts(context.Context) ([]api.Contact, error) { return nil, nil }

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

func (e *enrolling) Network(context.Context) (api.Network, error) { return aboutNetwork(e.n.home) }

func (e *enrolling) Join(ctx context.Context, j api.NewJoin) (api.Joined, error) {
	return Join(ctx, e.n.home, j)
}

func (e *enrolling) AddUser(context.Context, api.NewUser) (api.AddedUser, error) {
	return api.AddedUser{}, errEnrolling
}

func (e *enrolling) Revoke(context.Context, api.NewRevocation) (api.Revoked, error) {
	return api.Revoked{}, errEnrolling
}

func (e *enrolling) Enrolments(context.Context) ([]api.Enrolment, error) { return nil, errEnrolling }
func (e *enrolling) Endings(context.Context) ([]api.Ending, error)       { return nil, errEnrolling }

func (e *enrolling) Accept(context.Context, api.Acceptance) (api.Admitted, error) {
	return api.Admitted{}, errEnrolling
}

func (e *enrolling) Refuse(context.Context, string, []byte) (api.Revoked, error) {
	return api.Revoked{}, errEnrolling
}

func (e *enrolling) Renew(context.Context, []byte) (api.Admitted, error) {
	return api.Admitted{}, errEnrolling
}

// UnlockAdmin has no key to open: whoever founded a network has its root record.
func (e *enrolling) UnlockAdmin(context.Context, []byte) error {
	return fmt.Errorf("node: open admin keys: %w", apierr.ErrNotAdmin)
}

func (e *enrolling) LockAdmin(context.Context) error { return nil }

// Its policies.

func (e *enrolling) Policy(context.Context, identity.UserID) (api.Policy, error) {
	return api.Policy{}, errEnrolling
}

func (e *enrolling) Issued(context.Context) ([]api.IssuedConfig, error) { return nil, errEnrolling }

func (e *enrolling) IssueConfig(context.Context, api.NewConfig) (api.IssuedConfig, error) {
	return api.IssuedConfig{}, errEnrolling
}

func (e *enrolling) ReadConfig(context.Context, api.GivenConfig) (api.OpenedConfig, error) {
	return api.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}

func (e *enrolling) ApplyConfig(context.Context, api.GivenConfig) (api.OpenedConfig, error) {
	return api.OpenedConfig{}, fmt.Errorf("%w: %w", apierr.ErrConfig, rules.ErrNoRootYet)
}
