package tak

import (
	"context"
	"net"
	"slices"

	"outrider/mesh/here"
	"outrider/node/config"
	"outrider/node/internal/admin/status"
)

// Networks returns a function for Deps.Networks. It uses the addresses of actual contacts, because
// those that peers advertise include their own hotspots, whose subnet is often the same as ours.
func Networks(c config.Config, links func(context.Context) []status.Link) func() ([]here.Addr, []string) {
	return func() ([]here.Addr, []string) {
		mesh := slices.Concat(c.MeshListen(), c.MeshAdvertise(), c.Seeds())
		for _, l := range links(context.Background()) {
			mesh = append(mesh, l.Addr)
		}
		return here.Addrs(), mesh
	}
}

// Hosts returns the names and addresses at which others may reach this machine, best first.
func Hosts(c config.Config) (out []string) {
	for _, a := range c.Reachable() {
		if host, _, err := net.SplitHostPort(a); err == nil {
			out = append(out, host)
		}
	}
	return out
}
