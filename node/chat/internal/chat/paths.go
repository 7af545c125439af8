package chat

import (
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
)

// A Channel is what the node has measured of a shared radio channel. The zero value stands for none.
type Channel = paths.Channel

// PathFinder returns Config.Paths, or else an adapter for the callbacks that describe the network.
func (c *Config) PathFinder() paths.Finder {
	if c.Paths != nil {
		return c.Paths
	}
	return callbackPaths{c}
}

// PathTo returns the path to some readers.
func (c *Config) PathTo(readers ...paths.Reader) paths.Path { return c.PathFinder().To(readers...) }

// PathToUsers returns the path to all devices of some users.
func (c *Config) PathToUsers(users ...identity.UserID) paths.Path {
	return c.PathTo(c.ReadersAt(c.devicesOf(users))...)
}

// UnknownPath returns the path to a reader of whom nothing is known.
func (c *Config) UnknownPath() paths.Path { return c.PathTo(paths.Reader{}) }

// PathsChanged returns a channel that is closed when paths may have changed. Call it before asking
// for a path. It is nil without Config.Paths.
func (c *Config) PathsChanged() <-chan struct{} { return c.PathFinder().Changed() }

// devicesOf stands in a zero device for a user who has none, and so is on an unknown path.
func (c *Config) devicesOf(users []identity.UserID) (all []Device) {
	for _, u := range users {
		devices := c.Roster.Devices(u)
		if len(devices) == 0 {
			devices = []Device{{User: u}}
		}
		all = append(all, devices...)
	}
	return all
}

// maxInferred bounds the readers of one path whose nodes are inferred, since each takes a search
// through all node certificates. The others count as unknown.
const maxInferred = 32

// ReadersAt describes devices as readers. A device that states no node is taken to be on the nodes
// that were issued for its user.
func (c *Config) ReadersAt(devices []Device) []paths.Reader {
	readers := make([]paths.Reader, len(devices))
	inferred := 0
	for i, d := range devices {
		r := paths.Reader{User: d.User, PacketRadio: d.PacketRadio}
		r.Compact = c.Policies != nil && c.Policies.Policy(d.User).Compact
		if !d.Node.IsZero() {
			r.Nodes = []identity.NodeID{d.Node}
		} else if inferred < maxInferred {
			r.Nodes = c.Roster.NodesOf(d.User)
			inferred++
		}
		readers[i] = r
	}
	return readers
}

// HasPacketRadio tells whether the node has a radio without IP, working or not. It selects the form
// of messages, which must suit any path that they may take later. For all else, ask for a path.
func (c *Config) HasPacketRadio() bool { return c.PacketRadio != nil && c.PacketRadio() }
