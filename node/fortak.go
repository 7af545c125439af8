package node

import (
	"context"
	"slices"

	"outrider/mesh/here"
	"outrider/mesh/identity"
	"outrider/node/rules"
	"outrider/offline/policy"
)

func takOptions(r *rules.Rules) func(identity.UserID) policy.Switches {
	return func(user identity.UserID) policy.Switches { return r.State().Policy(user).Switches }
}

// takNetworks is tak.Deps.Networks. It takes the addresses of actual contacts: those that
// peers advertise include their own hotspots, whose subnet is often the same as ours.
func takNetworks(n *member) func() ([]here.Addr, []string) {
	return func() ([]here.Addr, []string) {
		mesh := slices.Concat(n.cfg.MeshListen(), n.cfg.MeshAdvertise(), n.cfg.Seeds())
		for _, l := range n.reach.Links(context.Background()) {
			mesh = append(mesh, l.Addr)
		}
		return here.Addrs(), mesh
	}
}
