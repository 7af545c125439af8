package cascade

import (
	"maps"
	"slices"

	"outrider/mesh/cla/datagram"
	"outrider/mesh/identity"
)

// Flags that share a byte with the class and flagDirected in a frame on a medium.
const (
	flagOrigin = 0x40 // the origin is not the sender
	flagRelays = 0x80
)

// A sharedFrame is a frame on a medium. It describes its flow itself, so it needs no label.
type sharedFrame struct {
	kind
	id        uint32
	seq       uint16
	addressee uint32 // of a directed frame: the mark of its destination
	origin    short  // 0 for the sender
	relays    []relay
	data      []byte
}

// A relay is a neighbour that is to forward a frame, with the destinations behind it. All are marks.
type relay struct {
	by uint32
	to []uint32
}

func (s sharedFrame) append(p []byte) []byte {
	flags := len(p)
	p = append(append(p, byte(s.class)), s.topic[:]...)
	p = be.AppendUint16(appendNum(be.AppendUint32(p, s.id), s.stream), s.seq)
	if s.directed {
		p[flags] |= flagDirected
		p = be.AppendUint32(p, s.addressee)
	}
	if s.origin != 0 {
		p[flags] |= flagOrigin
		p = be.AppendUint64(p, uint64(s.origin))
	}
	if len(s.relays) > 0 {
		p[flags] |= flagRelays
		p = appendNum(p, len(s.relays))
	}
	for _, r := range s.relays {
		p = appendNum(be.AppendUint32(p, r.by), len(r.to))
		for _, node := range r.to {
			p = be.AppendUint32(p, node)
		}
	}
	return append(p, s.data...)
}

func parseSharedFrame(raw []byte) (s sharedFrame, ok bool) {
	r := &datagram.Reader{Rest: raw}
	flags := byte(r.Fixed(1))
	s.class = Class(flags &^ (flagDirected | flagOrigin | flagRelays))
	s.directed = flags&flagDirected != 0
	copy(s.topic[:], r.Bytes(len(s.topic)))
	s.id = uint32(r.Fixed(4))
	s.stream = uint32(r.Num(1<<32 - 1))
	s.seq = uint16(r.Fixed(2))
	if s.directed {
		s.addressee = uint32(r.Fixed(4))
	}
	if flags&flagOrigin != 0 {
		s.origin = short(r.Fixed(8))
	}
	if flags&flagRelays != 0 {
		for range r.Num(maxStateRoutes) {
			s.relays = append(s.relays, parseRelay(r))
		}
	}
	s.data = r.Rest
	most := MaxMedia
	if s.class == Control {
		most = MaxControl
	}
	return s, !r.Bad && s.class <= Voice && len(s.data) > 0 && len(s.data) <= most
}

func parseRelay(r *datagram.Reader) relay {
	out := relay{by: uint32(r.Fixed(4))}
	for range r.Num(maxStateRoutes) {
		out.to = append(out.to, uint32(r.Fixed(4)))
	}
	return out
}

// appendState encodes a node's state on a medium: its own topics, and its routes as adverts. The
// state of a node that has neither is empty.
func appendState(own []Topic, routes map[short]*route) (p []byte) {
	if len(own)+len(routes) == 0 {
		return nil
	}
	p = appendNum(p, len(own))
	for _, t := range own {
		p = append(p, t[:]...)
	}
	for i, node := range slices.Sorted(maps.Keys(routes)) {
		if i == maxStateRoutes || len(p) > maxStateBytes {
			break
		}
		r := routes[node]
		a := advert{has: hasNode | hasWay | hasTopics, node: r.node, way: r.way, topics: r.topics}.append(nil)
		p = append(appendNum(p, len(a)), a...)
	}
	return p
}

// parseState returns the routes of a neighbour's state, including the one to itself. A malformed
// state has none. Messages other than complete adverts are skipped.
func parseState(from identity.NodeID, state []byte) map[short]*route {
	r, routes := &datagram.Reader{Rest: state}, map[short]*route{}
	add := func(node identity.NodeID, w way, topics []Topic) {
		if len(topics) > 0 && len(routes) <= maxStateRoutes {
			slices.SortFunc(topics, compareTopics)
			routes[shortOf(node)] = &route{node: node, way: w, topics: slices.Compact(topics)}
		}
	}
	own := make([]Topic, r.Num(MaxTopics))
	for i := range own {
		copy(own[i][:], r.Bytes(len(own[i])))
	}
	add(from, way{rate: maxRate}, own)
	for r.More() {
		a, ok := parseMessage(r.Bytes(int(r.Num(maxStateBytes)))).(advert)
		if ok && a.has == hasNode|hasWay|hasTopics && shortOf(a.node) != shortOf(from) {
			add(a.node, a.way, a.topics)
		}
	}
	if r.Bad {
		return nil
	}
	return routes
}
