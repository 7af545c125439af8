package gateway

import (
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
	"outrider/node/internal/base/paths"
)

// An idle link to a node that has left looks alive for minutes, and meanwhile nobody would
// fetch that gateway's share of the mail. So gateways that share work keep their links busy.
const (
	pingAfter   = 3 * time.Second           // without anything from the neighbour
	silentAfter = pingAfter + 6*time.Second // a shorter time would catch nodes that are short of CPU
)

// lastHeard is when the received bytes of a link were last seen to grow.
type lastHeard struct {
	rx uint64
	at time.Time
}

// hop returns the neighbour that leads to the gateway of a status. A link to the gateway itself
// comes first: a status may have come through a neighbour that the gateway has left as well.
func (r *record) hop(linked []identity.NodeID) identity.NodeID {
	if slices.Contains(linked, r.signer) {
		return r.signer
	}
	return r.via
}

// withoutPacketRadios returns the neighbours that something other than a packet radio reaches.
// Gateways share no work over such a radio: it is slower than their backhauls, and takes
// many minutes to notice that a neighbour has left.
func withoutPacketRadios(linked []identity.NodeID, ways paths.Finder) []identity.NodeID {
	return slices.DeleteFunc(slices.Clone(linked), func(id identity.NodeID) bool {
		return ways.To(paths.Reader{Nodes: []identity.NodeID{id}}).Packet
	})
}

// withoutDrives returns the neighbours that are not USB drives. A status that a drive brings may
// be fresh, but shows no path to its gateway.
func (s *Service) withoutDrives(linked []identity.NodeID) []identity.NodeID {
	for _, n := range s.d.Agent.Neighbours() {
		if n.Addr == mesh.StickAddr {
			linked = slices.DeleteFunc(slices.Clone(linked), func(id identity.NodeID) bool { return id == n.Peer })
		}
	}
	return linked
}

// unwatched reports whether one of the other workers has no link of its own that withoutSilent pings.
func (s *Service) unwatched(workers []name) bool {
	if !slices.ContainsFunc(workers, func(n name) bool { return n != nameOf(s.self) }) {
		return false
	}
	watched := []name{nameOf(s.self)}
	for _, n := range s.d.Agent.Neighbours() {
		if n.Class != cla.Radio {
			watched = append(watched, nameOf(n.Peer))
		}
	}
	return slices.ContainsFunc(workers, func(n name) bool { return !slices.Contains(watched, n) })
}

// withoutSilent removes from near the gateways whose hop has stopped answering. It pings no
// radio, where that would cost too much airtime.
func (s *Service) withoutSilent(near []*record, linked []identity.NodeID, now time.Time) []*record {
	var hops []identity.NodeID
	for _, r := range near {
		if r.Status.State == stateUp {
			hops = append(hops, r.hop(linked))
		}
	}
	before := s.heard
	s.heard = map[mesh.LinkID]lastHeard{}
	if len(hops) == 0 {
		return near
	}
	for _, n := range s.d.Agent.Neighbours() {
		if n.Class == cla.Radio || !slices.Contains(hops, n.Peer) {
			continue
		}
		last, ok := before[n.Link]
		if !ok || last.rx != n.Rx {
			last = lastHeard{n.Rx, now}
		}
		s.heard[n.Link] = last
		if now.Sub(last.at) >= pingAfter {
			s.d.Agent.Ping(n.Peer)
		}
		if now.Sub(last.at) >= silentAfter {
			near = slices.DeleteFunc(near, func(r *record) bool { return r.hop(linked) == n.Peer })
		}
	}
	return near
}
