package gateway

import (
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/cla"
	"outrider/mesh/identity"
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

// withoutSilent returns the linked neighbours, except those that lead to a gateway and have
// stopped answering. It pings no radio, where that would cost too much airtime.
func (s *Service) withoutSilent(linked []identity.NodeID, gateways []*record, now time.Time) []identity.NodeID {
	var hops []identity.NodeID
	for _, r := range s.inTouch(gateways, linked, now) {
		switch {
		case r.Status.State != stateUp:
		case slices.Contains(linked, r.signer):
			hops = append(hops, r.signer)
		default:
			hops = append(hops, r.via)
		}
	}
	before := s.heard
	s.heard = map[mesh.LinkID]lastHeard{}
	if len(hops) == 0 {
		return linked
	}
	answering := slices.Clone(linked)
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
			answering = slices.DeleteFunc(answering, func(id identity.NodeID) bool { return id == n.Peer })
		}
	}
	return answering
}
