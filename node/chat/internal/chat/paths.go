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

// PathToUsers returns the path to all devices of some users. That to a user without one is unknown.
func (c *Config) PathToUsers(users ...identity.UserID) paths.Path {
	var readers []paths.Reader
	for _, u := range users {
		devices := c.Roster.Devices(u)
		if len(devices) == 0 {
			readers = append(readers, paths.Reader{User: u})
		}
		for _, d := range devices {
			readers = append(readers, c.ReaderAt(d))
		}
	}
	return c.PathTo(readers...)
}

// PathsChanged returns a channel that is closed when paths may have changed. Call it before asking
// for a path. It is nil without Config.Paths.
func (c *Config) PathsChanged() <-chan struct{} { return c.PathFinder().Changed() }

// ReaderAt describes a device as a reader. One that states no node is on the nodes that were issued
// for its user, if there is one for each of the user's devices.
func (c *Config) ReaderAt(d Device) paths.Reader {
	r := paths.Reader{User: d.User, PacketRadio: d.PacketRadio}
	r.Compact = c.Policies != nil && c.Policies.Policy(d.User).Compact
	if !d.Node.IsZero() {
		r.Nodes = []identity.NodeID{d.Node}
	} else if issued := c.Roster.NodesOf(d.User); len(issued) == len(c.Roster.Devices(d.User)) {
		r.Nodes = issued
	}
	return r
}

// HasPacketRadio tells whether the node has a radio without IP, working or not. It selects the form
// of messages, which must suit any path that they may take later. For all else, ask for a path.
func (c *Config) HasPacketRadio() bool { return c.PacketRadio != nil && c.PacketRadio() }
