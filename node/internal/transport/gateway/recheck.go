package gateway

import (
	"context"
	"slices"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
)

// Only a gateway can ask the core. So a node passes a check that its user has forced on to the gateways.
const (
	maxRecheckIDs = 16
	idSize        = len(bundle.ID{})
	recheckLife   = 10 * time.Minute
	// A gateway makes one check in recheckEvery for other nodes, after a burst. They cost backhaul.
	recheckEvery = 10 * time.Second
	recheckBurst = 32
)

// askForRecheck names this node's own bundles of a forced check to the gateways that serve it.
func (s *Service) askForRecheck(ctx context.Context, r mesh.Recheck) {
	var ids []bundle.ID
	for _, b := range r.Bundles[:min(len(r.Bundles), maxRecheckIDs)] {
		ids = append(ids, b.ID)
	}
	var own []byte
	precedence := bundle.Priority
	for i, st := range s.d.Agent.Standings(ids) {
		if st.Own {
			own, precedence = append(own, ids[i][:]...), max(precedence, min(r.Bundles[i].Precedence, bundle.Immediate))
		}
	}
	if len(own) > 0 && len(s.serving) > 0 {
		secret := s.d.Secrets()[0]
		s.post.send(ctx, outgoing{note{Recheck: own}, address{unitTag(secret), secret}, precedence, recheckLife})
	}
}

// recheckFor forces the check that another node has asked for, if this one is a gateway.
func (s *Service) recheckFor(ctx context.Context, r *record) {
	if s.backhaul == nil || r.signer == s.self || !s.d.Member(r.signer) || !s.rechecks.Allow() {
		return
	}
	var ids []bundle.ID
	for id := range slices.Chunk(r.Recheck, idSize) {
		ids = append(ids, bundle.ID(id))
	}
	s.d.Agent.Recheck(ids...)
	_ = s.d.Agent.Consumed(ctx, []bundle.ID{r.id}) // else it is checked again after a restart
}
