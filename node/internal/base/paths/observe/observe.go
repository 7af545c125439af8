// Package observe turns the mesh agent's measurements into the State of package paths.
package observe

import (
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
)

// An Agent reports the contacts of a node.
type Agent interface {
	Neighbours() []mesh.Neighbour
	Channels() []mesh.ChannelStatus
}

// Neighbours returns the paths to the agent's neighbours at this moment. It suits a caller that acts
// on a new contact at once, before the node's paths.Service has observed it. The core counts as a
// neighbour like any other.
func Neighbours(agent Agent) paths.Finder {
	return Fixed(Media(agent.Neighbours(), agent.Channels(), identity.NodeID{}))
}

// Fixed returns the paths over some media. They never change.
func Fixed(media paths.State) paths.Finder {
	media.PacketRadio = slices.ContainsFunc(media.Radios, func(r paths.Radio) bool { return r.Packet })
	s := paths.New(paths.Config{}, media.PacketRadio)
	s.Update(media)
	return s
}

// Media describes the agent's links and channels. The core is the neighbour with that ID. A USB drive is no path.
func Media(neighbours []mesh.Neighbour, channels []mesh.ChannelStatus, core identity.NodeID) (s paths.State) {
	for _, n := range neighbours {
		switch {
		case n.Link == 0 || n.Addr == mesh.StickAddr:
		case n.Peer == core:
			s.Core = true
		case n.OverRadio && !fastWiFi(n):
			s.Links = append(s.Links, paths.Link{Peer: n.Peer, RateBps: max(n.Rate*8, 1)})
		default:
			s.Links = append(s.Links, paths.Link{Peer: n.Peer})
		}
	}
	for _, c := range channels {
		s.Radios = append(s.Radios, paths.Radio{Channel: measured(c), Neighbours: c.Neighbours})
	}
	return s
}

// radioBps is the rate below which probes and links call a medium a radio.
const radioBps = 1_200_000

// fastWiFi reports whether a link counts as a radio only because of the profile wifi.
func fastWiFi(n mesh.Neighbour) bool { return n.Class == cla.WiFi && n.Rate*8 >= radioBps }

func measured(c mesh.ChannelStatus) paths.Channel {
	return paths.Channel{
		Name: c.Name, RateBps: c.RateBps, Nodes: len(c.Neighbours) + 1, Packet: c.Packet, Keying: c.Keying, Wait: c.Wait,
		Mail: c.Airtime["urgent"] + c.Airtime["messages"], Backlog: c.Backlog, BacklogAge: c.BacklogAge, Overloaded: Overloaded(c),
		Load: c.LoadPercent, Loss: c.LossPercent, MessageLoad: c.LoadByKind["urgent"] + c.LoadByKind["messages"],
		FileLoad: c.LoadByKind["files"], PositionLoad: c.LoadByKind["positions"], OverheadLoad: c.LoadByKind["overhead"],
	}
}

// fullLoad is the load of a full channel, in per cent. Lost frames and the pauses
// between senders take the rest, and are not counted.
const fullLoad = 60

// Overloaded reports whether more is offered than a channel carries. Files take
// whatever airtime is spare, so their load and their backlog alone mean nothing.
func Overloaded(c mesh.ChannelStatus) bool {
	return c.LoadPercent >= fullLoad && c.MessageAge >= 30*time.Second ||
		c.LoadPercent-c.LoadByKind["files"] >= fullLoad && c.BacklogAge >= 2*time.Minute
}
