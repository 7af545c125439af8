// Package joining applies join links, and answers the API for a node that has joined a network
// but does not have its root record yet.
package joining

import (
	"context"
	"errors"
	"fmt"
	"time"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/clocks"
	"outrider/node/home"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/identity/trust"
	"outrider/node/reach"
	"outrider/offline/deeplink"
)

// Join applies a join link, whether the node runs or not.
func Join(ctx context.Context, h *home.Home, j admin.NewJoin) (admin.Joined, error) {
	clock := clocks.Set{Clock: h.Clock(time.Now)}
	id, name, err := h.Join(ctx, home.JoinRequest{Link: j.Link, LinkPassword: j.Password, Password: j.UserPassword}, clock)
	if errors.Is(err, deeplink.ErrExpired) {
		err = fmt.Errorf("%w; this node's clock says %s: set it if that is wrong, else ask for a new link", err, clock.Now().Format(time.RFC3339))
	}
	if err != nil {
		return admin.Joined{}, admin.Sorted(err)
	}
	m := h.Network()
	return admin.Joined{Network: m.ID, NetworkName: m.Name, User: id, Name: name, Hint: joinHint(m.Seeds)}, nil
}

// Provision adds joining to the admin service of a running member.
type Provision struct {
	*admin.Office
	Home      *home.Home
	Secrets   *trust.Secrets
	Reach     *reach.Reach
	Published func() // Home has something for the mesh
	Linked    func() []identity.NodeID
}

var _ admin.Provision = Provision{}

// Network is part of admin.Provision.
func (p Provision) Network(context.Context) (admin.Network, error) {
	return aboutNetwork(p.Home)
}

func aboutNetwork(h *home.Home) (admin.Network, error) {
	m := h.Network()
	if m == nil {
		return admin.Network{}, apierr.ErrNoNetwork
	}
	out := admin.Network{ID: m.ID, Name: m.Name, Fingerprint: deeplink.Fingerprint(m.ID), Admin: h.IsAdmin()}
	if root, err := identity.ParseRoot(m.Root); err == nil {
		out.Preset = root.Preset().String()
	}
	return out, nil
}

// Join is part of admin.Provision.
func (p Provision) Join(ctx context.Context, j admin.NewJoin) (admin.Joined, error) {
	out, err := Join(ctx, p.Home, j)
	if err != nil {
		return out, err
	}
	if err := p.Secrets.Rejoined(); err != nil {
		return out, admin.Sorted(err)
	}
	p.Reach.Recheck()
	p.Published()
	out.Reached = len(p.Linked()) > 0
	return out, nil
}
