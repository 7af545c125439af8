package node

import (
	"context"
	"fmt"

	"outrider/mesh/identity"
	"outrider/node/admin"
	"outrider/node/internal/apierr"
	"outrider/offline/deeplink"
)

// provision gives the API what the operator may do to network and users.
type provision struct {
	*admin.Office
	n *member
}

var _ admin.Provision = provision{}

// Network is part of admin.Provision.
func (p provision) Network(context.Context) (admin.Network, error) { return aboutNetwork(p.n.home) }

func aboutNetwork(h *Home) (admin.Network, error) {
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
func (p provision) Join(ctx context.Context, j admin.NewJoin) (admin.Joined, error) {
	out, err := Join(ctx, p.n.home, j)
	if err != nil {
		return out, err
	}
	if err := p.n.rejoined(); err != nil {
		return out, admin.Sorted(err)
	}
	p.n.publishSoon()
	out.Reached = len(p.n.linked()) > 0
	return out, nil
}

// rejoined takes up what a join has changed while the node runs: after a void
// one, this node has a new certificate and maybe a new network secret.
func (n *member) rejoined() error {
	m := n.home.Network()
	chain, err := identity.ParseChain(m.Chain)
	if err == nil {
		err = n.roster.SetOwn(chain)
	}
	if err != nil {
		return fmt.Errorf("node: join: own certificate: %w", err)
	}
	n.learn(m.Generations())
	n.reach.Recheck()
	return nil
}
