package control

import (
	"context"
	"fmt"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/rewrap"
	"outrider/store"
)

// lasting reads the stored control objects (certificates, revocations and policies) that must
// outlive their bundles, the expiring units in which the mesh carries them. See Roster.Keeps.
func (k *Replicator) lasting() (out []rewrap.Held, err error) {
	for _, tag := range tags(k.d.Roster) {
		for r, err := range k.d.Store.Bundles(store.Query{Index: store.ByTag, Tag: tag}) {
			if err != nil {
				return nil, fmt.Errorf("node: read control objects: %w", err)
			}
			h, err := bundle.ParseHeader(r.Header)
			if err != nil {
				continue // the mesh agent does not load such a bundle either
			}
			payload, err := k.d.Store.Payload(r.ID)
			if err == nil && k.d.Roster.Keeps(payload) {
				out = append(out, rewrap.Held{ID: r.ID, Lifetime: h.Lifetime, Payload: payload})
			}
		}
	}
	return out, nil
}

// keepAlive republishes control objects before their bundles expire. It reads the list of
// objects before each pause, not after it. The reason is that the mesh agent may learn during
// the pause how long the node was switched off. It then at once drops every bundle that expired
// in that time, and only the list still has those objects.
func (k *Replicator) keepAlive(ctx context.Context, list []rewrap.Held) {
	keeper := rewrap.New(rewrap.Deps{Self: k.d.Self, Roster: k.d.Roster, Agent: k.agent, Tag: k.tagOf})
	for firstRound := true; ctx.Err() == nil; firstRound = false {
		wait := 10 * time.Minute
		if k.d.Trusted() && !firstRound {
			wait = rewrap.Period
		}
		renewed, err := keeper.Round(ctx, list)
		if err == nil && (renewed > 0 || !firstRound) { // Open has just read the list for the first round
			list, err = k.lasting()
		}
		if err != nil && ctx.Err() == nil {
			k.d.Log.Warn("cannot renew the bundles of control objects", "err", err)
		} else if renewed > 0 {
			k.d.Log.Info("control objects got new bundles", "count", renewed)
		}
		select {
		case <-ctx.Done():
		case <-k.rewrapWake:
		case <-time.After(wait):
		}
	}
}

// RewrapSoon triggers a check for expiring bundles. Call it when the agent has accounted for
// the node's downtime.
func (k *Replicator) RewrapSoon() {
	select {
	case k.rewrapWake <- struct{}{}:
	default:
	}
}
