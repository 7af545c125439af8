package monitor

import (
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/transport/radio"
	"outrider/node/reach"
)

// fullLoad is the load of a full channel, in per cent. Lost frames and the pauses
// between senders take the rest, and are not counted.
const fullLoad = 60

// jammedQueue is the wait in the radios from which a channel is jammed. The nodes keep their own
// backlog out of the radios, so something that they do not control fills the channel.
const jammedQueue = 10 * time.Second

// overloaded reports whether more is offered than a channel carries. Files take
// whatever airtime is spare, so their load and their backlog alone mean nothing.
func overloaded(c mesh.ChannelStatus) bool {
	return c.LoadPercent >= fullLoad && c.MessageAge >= 30*time.Second ||
		c.LoadPercent-c.LoadByKind["files"] >= fullLoad && c.BacklogAge >= 2*time.Minute
}

// channelViews joins the probes' verdicts with the broadcast link's measurements.
func channelViews(interfaces []reach.Interface, served []mesh.ChannelStatus) (out []wire.Channel) {
	for _, in := range interfaces {
		if in.Mode != radio.Broadcast.String() && in.Mode != radio.Sparse.String() && !in.Jammed && len(in.Saturated) == 0 {
			continue
		}
		c := mesh.ChannelStatus{RateBps: in.RateBps}
		if i := slices.IndexFunc(served, func(c mesh.ChannelStatus) bool { return c.Name == in.Name }); i >= 0 {
			c = served[i]
		}
		v := wire.Channel{
			Interface: in.Name, Mode: in.Mode, RateBps: c.RateBps, Neighbours: len(c.Neighbours),
			LoadPercent: c.LoadPercent, LossPercent: c.LossPercent, QueueDelayMS: c.QueueDelay.Milliseconds(),
			LoadByKind: map[string]int{}, AirtimeS: map[string]float64{},
			Backlog: c.Backlog, BacklogBytes: c.BacklogBytes, BacklogAgeS: int64(c.BacklogAge / time.Second),
			MessageAgeS: int64(c.MessageAge / time.Second), Overloaded: overloaded(c), Rejected: c.Rejected,
			KeyingMS: c.Keying.Milliseconds(), Unmeasured: in.Unmeasured, Jammed: in.Jammed || len(c.Neighbours) > 0 && c.QueueDelay >= jammedQueue,
			UnfitForSpeech: len(c.Neighbours) > 0 && c.SpeechPercent > 0 && c.SpeechPercent < 100, TalkOpen: c.TalkOpen,
		}
		for kind, d := range c.Airtime {
			v.LoadByKind[kind], v.AirtimeS[kind] = c.LoadByKind[kind], float64(d.Milliseconds())/1000
		}
		for _, addr := range in.Unicast {
			v.Unicast = append(v.Unicast, addr.String())
		}
		if in.Routed {
			v.Device = in.Device
		}
		for _, addr := range in.Saturated {
			v.Saturated = append(v.Saturated, addr.String())
		}
		for _, b := range in.Blocks {
			v.Blocked = append(v.Blocked, wire.BlockedPath{
				Address: b.Addr.String(), Method: either(b.Multicast, "multicast", b.Subnet, "subnet"), Direction: either(b.Outbound, "to", b.Inbound, "from"),
			})
		}
		out = append(out, v)
	}
	return out
}

// either names the one of two conditions that holds, or returns "both" or "".
func either(a bool, nameA string, b bool, nameB string) string {
	switch {
	case a && b:
		return "both"
	case a:
		return nameA
	case b:
		return nameB
	}
	return ""
}

// Thinnest is the channel that leaves the least to each node. One on which nobody is heard
// does not count: its rate is a guess.
func Thinnest(channels []mesh.ChannelStatus) (out chat.Channel) {
	for _, c := range channels {
		nodes := len(c.Neighbours) + 1
		if nodes > 1 && (out.Nodes == 0 || c.RateBps/uint64(nodes) < out.RateBps/uint64(out.Nodes)) {
			out = chat.Channel{RateBps: c.RateBps, Nodes: nodes, Mail: c.Airtime["urgent"] + c.Airtime["messages"], BacklogAge: c.BacklogAge}
			out.Keying = c.Keying
			out.Packet = c.Packet
			out.Backlog = c.Backlog
			out.Overloaded = overloaded(c)
			out.Load = c.LoadPercent
			out.Loss = c.LossPercent
			out.MessageLoad = c.LoadByKind["urgent"] + c.LoadByKind["messages"]
			out.FileLoad = c.LoadByKind["files"]
			out.PositionLoad = c.LoadByKind["positions"]
		}
	}
	return out
}

// NodesOverIP is the set of the nodes that are in contact by other means than a packet radio.
func NodesOverIP(neighbours []mesh.Neighbour, channels []mesh.ChannelStatus) map[identity.NodeID]bool {
	nodes := map[identity.NodeID]bool{}
	for _, n := range neighbours {
		if n.Rx > 0 { // only links count bytes
			nodes[n.Peer] = true
		}
	}
	for _, c := range channels {
		for _, id := range c.Neighbours {
			if !c.Packet {
				nodes[id] = true
			}
		}
	}
	return nodes
}

// OverIP tells whether another node is in contact by other means than a packet radio.
func OverIP(neighbours []mesh.Neighbour, channels []mesh.ChannelStatus) bool {
	return len(NodesOverIP(neighbours, channels)) > 0
}

// AllOverIP tells whether other nodes are in contact, and none of them by a packet radio alone.
func AllOverIP(neighbours []mesh.Neighbour, channels []mesh.ChannelStatus) bool {
	overIP := NodesOverIP(neighbours, channels)
	needsRadio := func(c mesh.ChannelStatus) bool {
		return slices.ContainsFunc(c.Neighbours, func(id identity.NodeID) bool { return !overIP[id] })
	}
	return len(overIP) > 0 && !slices.ContainsFunc(channels, needsRadio)
}
