package control

import (
	"context"
	"fmt"
	"time"

	"outrider/mesh/bundle"
	"outrider/node/rewrap"
	"outrider/store"
)

// lasting reads the control objects on disk that last.
func (k *Replicator) lasting() (out []rewrap.Held, err error) {
	for _, tag := range tags(k.d.Roster) {
		for r, err := range k.d.Store.Bundles(store.Query{Index: store.ByTag, Tag: tag}) {
			if err != nil {
				return nil, fmt.Errorf("node: read control objects: %w", err)
			}
			h, err := bundle.ParseHeader(r.Header)
			if err != nil {
				continue // the agent will not start with it either
			}
			payload, err := k.d.Store.Payload(r.ID)
			if err == nil && k.d.Roster.Keeps(payload) {
				out = append(out, rewrap.Held{ID: r.ID, Lifetime: h.Lifetime, Payload: payload})
			}
		}
	}
	return out, nil
}

// keepAlive sees to it that control objects outlive their bundles. The list is
// read before each pause: once the time switched off becomes known, the agent
// drops at a stroke whatever has died meanwhile.
func (k *Replicator) keepAlive(ctx context.Context, list []rewrap.Held) {
	keeper := rewrap.New(rewrap.Deps{Self: k.d.Self, Roster: k.d.Roster, Agent: k.agent, Tag: k.tagOf})
	for start := true; ctx.Err() == nil; start = false {
		wait := 10 * time.Minute
		if k.d.Trusted() && !start {
			wait = rewrap.Period
		}
		done, err := keeper.Round(ctx, list)
		if err == nil && (done > 0 || !start) { // at the start it has just been read
			list, err = k.lasting()
		}
		if err != nil && ctx.Err() == nil {
			k.d.Log.Warn("cannot renew the bundles of control objects", "err", err)
		} else if done > 0 {
			k.d.Log.Info("control objects got new bundles", "count", done)
		}
		select {
		case <-ctx.Done():
		case <-k.aged:
		case <-time.After(wait):
		}
	}
}

// RewrapSoon is told that the agent has counted the time switched off.
func (k *Replicator) RewrapSoon() {
	select {
	case k.aged <- struct{}{}:
	default:
	}
}
