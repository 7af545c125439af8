package gateway

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/internal/transport/topology"
)

// netsTick is the time between two looks at the nets, on a node that has a channel or knows a bridge.
const netsTick = 5 * time.Second

// bridges is the state of the announcements of package topology, which travel as notes.
type bridges struct {
	tracker *topology.Tracker
	current atomic.Pointer[topology.Map]
	applied map[string]mesh.Bridging // by channel
	purge   *bundle.PurgeRecord      // of this run's last announcement
}

// Map returns the paths to other nodes. It is nil for a nil Service, and while no bridge is known.
func (s *Service) Map() *topology.Map {
	if s == nil {
		return nil
	}
	return s.bridges.current.Load()
}

// Witnesses names the channels that mail for some nodes need not cross. A reader who is out of
// contact may be behind the core, so the gateways then count as readers.
func (s *Service) Witnesses(readers []identity.NodeID) []topology.Name {
	m := s.Map()
	if m != nil && len(readers) > 0 && !m.Reaches(readers) {
		readers = slices.Clone(readers)
		for _, g := range s.Plan().Gateways {
			if !g.Silent {
				readers = append(readers, g.Node)
			}
		}
	}
	return m.Witnesses(readers)
}

// lookAtNets updates the map, the channels and this node's announcement, and returns when to look again.
func (s *Service) lookAtNets(ctx context.Context) <-chan time.Time {
	b := &s.bridges
	var announcements []topology.Announcement
	for _, r := range s.notes {
		if r.nets != nil {
			announcements = append(announcements, *r.nets)
		}
	}
	var media []topology.Medium
	for _, c := range s.d.Agent.Channels() {
		media = append(media, topology.Medium{Channel: c.Name, RateBps: c.RateBps, Nodes: c.Neighbours})
	}
	if len(media)+len(announcements) == 0 && b.current.Load() == nil {
		return nil
	}
	media = append(media, topology.Medium{Nodes: s.d.OnLinks()})
	r := b.tracker.Update(time.Now(), s.d.Now(), media, announcements)
	if old := b.current.Swap(r.Map); old != r.Map && s.d.Remapped != nil {
		s.d.Remapped()
	}
	for name, bridging := range r.Channels {
		if bridging.On || b.applied[name].On { // again each time, since a channel that restarts forgets it
			s.d.Agent.Bridge(name, bridging)
		}
	}
	b.applied = r.Channels
	if r.Announce != nil {
		s.announceNets(ctx, *r.Announce)
	}
	return time.After(netsTick)
}

// announceNets sends an announcement, and purges the one before.
func (s *Service) announceNets(ctx context.Context, a topology.Announcement) {
	b, secret := &s.bridges, s.d.Secrets()[0]
	if !s.post.send(ctx, outgoing{note{Nets: a.Encode()}, address{unitTag(secret), secret}, bundle.Priority, topology.Life}) {
		return
	}
	b.tracker.Sent(a)
	if b.purge != nil {
		_ = s.d.Agent.Purge(ctx, *b.purge) // otherwise it expires
	}
	b.purge = new(s.post.lastSent)
}

// readNets fills in the announcement of a note, if it has a valid one.
func (r *record) readNets() {
	if a, err := topology.Parse(r.Nets); err == nil {
		a.Bridge, a.Made = r.signer, r.made
		r.nets = &a
	}
}
