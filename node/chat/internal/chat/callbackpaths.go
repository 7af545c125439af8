package chat

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
)

// callbackPaths derives paths from the callbacks of a Config that has no Paths. They describe the
// node rather than its readers, so all mail is taken to enter the one channel that they name.
type callbackPaths struct{ *Config }

func (callbackPaths) Changed() <-chan struct{} { return nil }

func (c callbackPaths) To(readers ...paths.Reader) paths.Path {
	p := paths.Path{Known: true, Channel: c.ChannelInUse(), PacketPossible: c.HasPacketRadio()}
	p.PacketOnly = c.HasPacketRadio() && c.OverIP != nil && !c.OverIP()
	var nodes []identity.NodeID
	behindRadio := false
	for _, r := range readers {
		overIP := !r.User.IsZero() && c.UserOverIP(r.User)
		nodes = append(nodes, r.Nodes...)
		behindRadio = behindRadio || r.PacketRadio && !overIP
		p.Known = p.Known && overIP
		p.PacketPossible = p.PacketPossible || r.PacketRadio || r.Compact
	}
	if !p.Known {
		p.Missing = 1 // the callbacks do not tell how many
	}
	p.Packet = p.PacketPossible && !p.Known && !c.BesidePacketRadio()
	p.PacketBack = p.Packet
	if c.SlowestHop != nil {
		p.Bridged.At, p.Bridged.RateBps = c.SlowestHop(nodes)
	}
	p.RateBps = c.slowerThanOwn(p.Bridged.RateBps)
	if p.RateBps == 0 && p.Packet && behindRadio {
		p.RateBps = paths.AssumedPacketBps
	}
	return p
}

// slowerThanOwn returns the lower of a rate and that of the thin channel in use. 0 stands for none.
func (c *Config) slowerThanOwn(rateBps uint64) uint64 {
	own := c.ChannelInUse()
	if own.Thin() && (rateBps == 0 || own.RateBps < rateBps) {
		return own.RateBps
	}
	return rateBps
}

// OnThinChannel tells whether the callbacks name a thin channel or a packet radio.
//
// Deprecated: use PathToUsers.
func (c *Config) OnThinChannel() bool {
	return c.HasPacketRadio() || c.Channel != nil && c.Channel().Thin()
}

// ChannelInUse is Channel, unless that is a packet radio that no neighbour needs now.
//
// Deprecated: use PathToUsers.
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
//
// Deprecated: use PathToUsers.
func (c *Config) SlowestRate(to []identity.UserID) (rateBps uint64) {
	if c.SlowestHop != nil {
		var nodes []identity.NodeID
		for _, u := range to {
			nodes = append(nodes, c.hostsOf(u)...)
		}
		_, rateBps = c.SlowestHop(nodes)
	}
	return c.slowerThanOwn(rateBps)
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
//
// Deprecated: use PathToUsers.
func (c *Config) BesidePacketRadio() bool {
	return c.HasPacketRadio() && c.AllOverIP != nil && c.AllOverIP()
}

// UserOverIP tells whether a user's nodes are known, and all in contact by other means than a packet radio.
//
// Deprecated: use PathToUsers.
func (c *Config) UserOverIP(u identity.UserID) bool {
	if c.NodeOverIP == nil {
		return false
	}
	nodes := c.Roster.NodesOf(u)
	return len(nodes) > 0 && !slices.ContainsFunc(nodes, func(id identity.NodeID) bool { return !c.NodeOverIP(id) })
}
