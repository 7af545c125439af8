package paths

import (
	"cmp"
	"slices"

	"outrider/mesh/identity"
)

// A State is what a node observes of its contacts at one moment.
type State struct {
	Links  []Link
	Radios []Radio
	// Members are the nodes that gossip and discovery list on the LAN. Mail reaches those without
	// a link through the linked ones.
	Members     []identity.NodeID
	Core        bool // the node is connected to the core
	PacketRadio bool // the node has one, working or not
	Map         Map  // nil while no bridge is known
	// JoiningBps is the rate of the slowest radio on which nodes are heard, but none is a neighbour yet.
	JoiningBps uint64
}

// A Link is a connection to one neighbour.
type Link struct {
	Peer    identity.NodeID
	RateBps uint64 // 0 unless the link counts as a radio
}

// A Radio is a shared channel, with the neighbours on it.
type Radio struct {
	Channel
	Neighbours []identity.NodeID
}

// A Map knows the nodes behind bridges. It does not change.
type Map interface {
	// Beyond returns the neighbour through which a node is in contact, and whether the way from
	// that neighbour crosses a radio channel.
	Beyond(node identity.NodeID) (neighbour identity.NodeID, byRadio, ok bool)
	// Slowest returns the slowest channel on the ways to some nodes that lead over a bridge: a node
	// on that channel, and its rate. The rate is 0 if there is none.
	Slowest(nodes []identity.NodeID) (at identity.NodeID, rateBps uint64)
}

// A way is the best medium to a neighbour. The zero value is a fast link.
type way struct {
	channel Channel // zero for a link
	rateBps uint64
}

// rank orders the kinds of media, the best first. A link below thinBps beside an IP channel
// usually runs over the same radio.
func (w way) rank() int {
	switch {
	case w.channel.Packet:
		return 3
	case w.channel.Nodes > 0 || w.rateBps >= thinBps:
		return 1
	case w.rateBps > 0:
		return 2
	}
	return 0
}

func (w way) better(than way) bool {
	return cmp.Or(cmp.Compare(w.rank(), than.rank()), cmp.Compare(than.rateBps, w.rateBps)) < 0
}

// A view answers for one State. It does not change.
type view struct {
	cfg         Config
	packetRadio bool
	bridges     Map
	radios      int // channels that are served, with or without neighbours

	ways map[identity.NodeID]way  // to the neighbours, and the members of the LAN
	lost map[identity.NodeID]bool // whose fast link ended lately

	inUse      Channel // the thinnest channel that mail without a routing hint enters
	slowestBps uint64  // of the ways, and of State.JoiningBps
	core       bool
	overIP     bool // the core or a neighbour is in contact by other means than a packet radio
	byPacket   bool // a neighbour is in contact by a packet radio alone
}

func newView(cfg Config, s State, lost map[identity.NodeID]bool) *view {
	v := &view{
		cfg: cfg, packetRadio: s.PacketRadio, bridges: s.Map, radios: len(s.Radios),
		ways: map[identity.NodeID]way{}, lost: lost, core: s.Core, overIP: s.Core,
	}
	for _, l := range s.Links {
		v.offer(l.Peer, way{rateBps: l.RateBps})
	}
	for _, r := range s.Radios {
		for _, id := range r.Neighbours {
			v.offer(id, way{r.Channel, r.RateBps})
		}
		// A packet radio skips neighbours that have a faster way. An IP channel needs routing for that.
		if cfg.Floods && !r.Packet && len(r.Neighbours) > 0 {
			v.inUse = thinner(v.inUse, r.Channel)
		}
	}
	v.addMembers(s)
	slowest := Path{RateBps: s.JoiningBps}
	for _, w := range v.ways {
		slowest.crosses(w.rateBps)
		v.inUse = thinner(v.inUse, w.channel)
		v.byPacket = v.byPacket || w.channel.Packet
		v.overIP = v.overIP || !w.channel.Packet
	}
	v.slowestBps = slowest.RateBps
	return v
}

func (v *view) offer(to identity.NodeID, w way) {
	if old, known := v.ways[to]; !known || w.better(old) {
		v.ways[to] = w
	}
}

// addMembers adds the LAN's members that are no neighbours. Their list outlives a failed LAN by
// minutes, so it counts only beside a fast link, and not for a member whose own link has ended.
func (v *view) addMembers(s State) {
	if !slices.ContainsFunc(s.Links, func(l Link) bool { return l.RateBps == 0 }) {
		return
	}
	for _, id := range s.Members {
		if _, neighbour := v.ways[id]; !neighbour && !v.lost[id] {
			v.ways[id] = way{}
		}
	}
}

func (v *view) to(readers []Reader) Path {
	p := Path{Known: true, PacketOnly: v.packetRadio && !v.overIP}
	var distant []identity.NodeID
	for _, r := range readers {
		found := len(r.Nodes) > 0
		for _, id := range r.Nodes {
			if id == v.cfg.Self {
				continue
			}
			if v.cfg.Floods { // also over the packet radios of the nodes that get it
				p.Channel = thinner(p.Channel, v.inUse)
				p.PacketPossible = p.PacketPossible || v.byPacket || r.mayUsePacketRadio()
			}
			if w, neighbour := v.ways[id]; neighbour {
				p.takes(w)
				continue
			}
			distant = append(distant, id)
			found = v.addBridged(&p, r, id) && found
		}
		if !found {
			v.addMissing(&p, r)
		}
	}
	if v.bridges != nil && len(distant) > 0 {
		p.Bridged.At, p.Bridged.RateBps = v.bridges.Slowest(distant)
		p.crosses(p.Bridged.RateBps)
	}
	if p.Packet && p.RateBps == 0 && slices.ContainsFunc(readers, func(r Reader) bool { return r.PacketRadio }) {
		p.RateBps = AssumedPacketBps
	}
	p.PacketPossible = p.PacketPossible || p.Packet
	p.PacketBack = p.PacketBack || p.Packet
	return p
}

func (p *Path) takes(w way) {
	p.crosses(w.rateBps)
	p.Channel = thinner(p.Channel, w.channel)
	p.Packet = p.Packet || w.channel.Packet
}

// addBridged adds the way to a node behind a bridge, and reports whether there is one. The map is
// some seconds old, and the announcements in it minutes, so this node's own contacts overrule it.
func (v *view) addBridged(p *Path, r Reader, id identity.NodeID) bool {
	if v.bridges == nil {
		return false
	}
	neighbour, byRadio, ok := v.bridges.Beyond(id)
	first, inContact := v.ways[neighbour]
	leftTheLAN := v.lost[id] && !byRadio
	if !ok || !inContact || leftTheLAN {
		return false
	}
	p.takes(first)
	// Announcements give the rate of a net, but not the kind of its radios.
	if _, rate := v.bridges.Slowest([]identity.NodeID{id}); rate > 0 && rate <= maxPacketBps {
		farPacket := byRadio && r.mayUsePacketRadio()
		p.Packet = p.Packet || farPacket
		p.PacketBack = p.PacketBack || v.packetRadio
	}
	return true
}

// addMissing adds a reader who is out of contact, or whose node is unknown. Mail for such a reader
// enters every channel in use.
func (v *view) addMissing(p *Path, r Reader) {
	p.Known = false
	p.Missing++
	p.Channel = thinner(p.Channel, v.inUse)
	p.crosses(v.slowestBps)
	p.crosses(v.cfg.ProfileBps)
	if v.packetRadio || r.mayUsePacketRadio() {
		idle := v.packetRadio && v.overIP && !v.byPacket
		p.PacketPossible = true
		p.Packet = p.Packet || !idle
	}
}

// nearest returns the path to the neighbour with the best medium, if there is a neighbour. The
// core counts as one on a fast link.
func (v *view) nearest() (p Path, ok bool) {
	var best way
	ok = v.core
	for _, w := range v.ways {
		if !ok || w.better(best) {
			best, ok = w, true
		}
	}
	p.Known = ok
	p.takes(best)
	p.PacketPossible = p.Packet
	return p, ok
}

// rateStep is the factor by which a rate must move to count as a change. Estimates move all the time.
const rateStep = 2

// differs reports whether a view gives other paths than an earlier one, apart from loads and small
// changes of rates.
func (v *view) differs(old *view) bool {
	if v.packetRadio != old.packetRadio || v.overIP != old.overIP || v.bridges != old.bridges || len(v.ways) != len(old.ways) {
		return true
	}
	for id, w := range v.ways {
		was, known := old.ways[id]
		sameMedium := known && w.channel.Name == was.channel.Name && w.channel.Thin() == was.channel.Thin()
		if !sameMedium || max(w.rateBps, was.rateBps) > rateStep*min(w.rateBps, was.rateBps) {
			return true
		}
	}
	return false
}
