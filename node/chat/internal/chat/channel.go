package chat

import (
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A Channel is what the node has measured of the shared radio channel that leaves the least
// to each node. The zero value stands for none.
type Channel struct {
	RateBps uint64
	Nodes   int // in range, this one included
	// Mail is the airtime that messages have taken so far. Files, keys, positions and
	// receipts do not count.
	Mail       time.Duration
	BacklogAge time.Duration // of the oldest item that waits, of any kind
	Backlog    int
	Overloaded bool
	Packet     bool          // it is a radio without IP
	Keying     time.Duration // airtime of each frame, however short

	Load, Loss                          int // recent, in per cent
	MessageLoad, FileLoad, PositionLoad int // parts of Load
}

// thinBps is the rate for each node below which chat trades time for bytes.
const thinBps = 200_000

// Thin tells whether airtime is worth saving.
func (c Channel) Thin() bool {
	return c.Nodes > 1 && c.RateBps > 0 && c.RateBps/uint64(c.Nodes) < thinBps
}

// OnThinChannel tells whether the node shares a thin channel now, or has a packet radio.
func (c *Config) OnThinChannel() bool {
	return c.HasPacketRadio() || c.Channel != nil && c.Channel().Thin()
}

// ChannelInUse is Channel, unless that is a packet radio that no neighbour needs now.
func (c *Config) ChannelInUse() Channel {
	if c.Channel == nil {
		return Channel{}
	}
	thinnest := c.Channel()
	if thinnest.Packet && c.BesidePacketRadio() {
		return Channel{}
	}
	return thinnest
}

// SlowestRate returns the rate of the slowest radio that mail to some users is known to cross, or 0.
func (c *Config) SlowestRate(to []identity.UserID) (rateBps uint64) {
	if c.SlowestHop != nil {
		var nodes []identity.NodeID
		for _, u := range to {
			nodes = append(nodes, c.hostsOf(u)...)
		}
		_, rateBps = c.SlowestHop(nodes)
	}
	own := c.ChannelInUse()
	if own.Thin() && (rateBps == 0 || own.RateBps < rateBps) {
		return own.RateBps
	}
	return rateBps
}

// hostsOf returns the nodes that a user's devices state, or else those that were issued for the user.
func (c *Config) hostsOf(u identity.UserID) (nodes []identity.NodeID) {
	for _, d := range c.Roster.Devices(u) {
		if d.Node.IsZero() {
			return c.Roster.NodesOf(u)
		}
		nodes = append(nodes, d.Node)
	}
	return nodes
}

// BesidePacketRadio tells whether the node has a packet radio that no neighbour needs now.
func (c *Config) BesidePacketRadio() bool {
	return c.HasPacketRadio() && c.AllOverIP != nil && c.AllOverIP()
}

// UserOverIP tells whether a user's nodes are known, and all in contact by other means than a packet radio.
func (c *Config) UserOverIP(u identity.UserID) bool {
	nodes := c.Roster.NodesOf(u)
	return c.NodeOverIP != nil && len(nodes) > 0 && !slices.ContainsFunc(nodes, func(id identity.NodeID) bool { return !c.NodeOverIP(id) })
}

// HasPacketRadio tells whether the node has a radio without IP, working or not.
func (c *Config) HasPacketRadio() bool { return c.PacketRadio != nil && c.PacketRadio() }
