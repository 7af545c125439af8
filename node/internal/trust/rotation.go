package trust

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"outrider/mesh"
	"outrider/mesh/identity"
	"outrider/node/control"
	"outrider/node/home"
	"outrider/node/reach"
)

// gossipGrace is how long an older network secret still opens gossip datagrams, so
// that neighbours that were away are found; none is sealed under it any more.
const gossipGrace = 7 * 24 * time.Hour

// A Rotation switches the node's components to each new network secret.
type Rotation struct {
	Secrets *Secrets
	Home    *home.Home
	Agent   *mesh.Shell
	Reach   *reach.Reach
	Control *control.Replicator
	Now     func() time.Time
	Log     *slog.Logger

	TagKeys    func() [][32]byte
	SetTagKeys func(context.Context, [][32]byte)

	retagging sync.Mutex // so that SetTagKeys gets the keys in their order
	sealed    []byte     // the key that encrypts gossip, or soon will; only Run uses it
}

// Retag passes the current tag keys on.
func (r *Rotation) Retag(ctx context.Context) {
	r.retagging.Lock()
	defer r.retagging.Unlock()
	r.SetTagKeys(ctx, r.TagKeys())
}

// Run keeps gossip, tags, control objects and reconciliation on the
// newest network secret while the node runs, and forgets older ones in time.
func (r *Rotation) Run(ctx context.Context) error {
	tick := time.NewTicker(time.Hour)
	defer tick.Stop()
	for {
		if err := r.useSecrets(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.Secrets.changed:
		case <-tick.C:
		}
	}
}

func (r *Rotation) useSecrets(ctx context.Context) error {
	r.Reach.Spread() // before all that takes time here
	m, now := r.Home.Network(), r.Now()
	if err := r.rekeyGossip(GossipKeys(m, now)); err != nil {
		return fmt.Errorf("node: use network secret: %w", err)
	}
	r.Retag(ctx)
	r.Control.Listen()
	newest := m.Newest()
	r.Agent.SetGeneration(uint64(newest.Generation), newest.ReconcileSalt())
	r.Agent.Rejudge()
	r.Control.PublishSoon()
	r.Reach.MeetAgain()
	return nil
}

// sealAfter is how long gossip is sealed under the former secret when a new one has
// come. Neighbours open it under both. Were it sealed under the new one at once, all
// who get that a moment later would take each other for lost.
const sealAfter = 3 * time.Second

// rekeyGossip has gossip opened under all keys now, and sealed under the first soon.
func (r *Rotation) rekeyGossip(keys reach.Keys) error {
	is := func(k []byte) bool { return bytes.Equal(k, r.sealed) }
	at := slices.IndexFunc(keys.Now, is)
	r.sealed = keys.Now[0]
	if at > 0 {
		keys.Now[0], keys.Now[at] = keys.Now[at], keys.Now[0]
		time.AfterFunc(sealAfter, func() {
			if err := r.Reach.SetKeys(GossipKeys(r.Home.Network(), r.Now())); err != nil {
				r.Log.Error("gossip stays under the former network secret", "err", err)
			}
		})
	}
	return r.Reach.SetKeys(keys)
}

// GossipKeys returns the keys that encrypt gossip, the newest first.
func GossipKeys(m *home.Membership, now time.Time) (keys reach.Keys) {
	for _, s := range m.Live(now, gossipGrace) {
		k := s.GossipKey()
		keys.Now = append(keys.Now, k[:])
	}
	for _, s := range m.All() {
		k := s.GossipKey()
		keys.All = append(keys.All, k[:])
	}
	return keys
}

// TagKeys returns the tag key of each secret.
func TagKeys(secrets []identity.NetworkSecret) (keys [][32]byte) {
	for _, s := range secrets {
		keys = append(keys, s.TagKey())
	}
	return keys
}
