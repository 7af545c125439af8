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

// gossipGrace is how long a replaced network secret still decrypts gossip (peer discovery)
// datagrams, so that neighbours that missed the rotation are still discovered. The replaced
// secret no longer encrypts any.
const gossipGrace = 7 * 24 * time.Hour

// A Rotation switches the node's components to each new network secret. That is the key, shared
// by all nodes, that protects discovery and control objects (signed certificates, revocations
// and policies).
type Rotation struct {
	Secrets *Secrets
	Home    *home.Home
	Agent   *mesh.Shell
	Reach   *reach.Reach
	Control *control.Replicator
	Now     func() time.Time
	Log     *slog.Logger

	// TagKeys returns the current keys from which tags (opaque bundle addresses) are derived.
	// SetTagKeys passes them to the components that use them.
	TagKeys    func() [][32]byte
	SetTagKeys func(context.Context, [][32]byte)

	retagging sync.Mutex // keeps calls of SetTagKeys in order
	sendKey   []byte     // the key that encrypts gossip, or soon will; only Run uses it
}

// Retag calls SetTagKeys with the current tag keys.
func (r *Rotation) Retag(ctx context.Context) {
	r.retagging.Lock()
	defer r.retagging.Unlock()
	r.SetTagKeys(ctx, r.TagKeys())
}

// Run keeps gossip, tags, control objects and reconciliation on the newest network secret until
// ctx ends. It also checks hourly, to retire older secrets.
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

// useSecrets gives the current secrets to every component.
func (r *Rotation) useSecrets(ctx context.Context) error {
	r.Reach.Spread() // first, because the steps below take time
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

// gossipSwitchDelay is how long gossip is still encrypted with the previous secret after a new
// one arrives. Neighbours decrypt with both. After an immediate switch, nodes that receive the
// new secret a moment later would be taken for failed.
const gossipSwitchDelay = 3 * time.Second

// rekeyGossip makes gossip accept all the given keys immediately, and encrypt with the newest
// one after gossipSwitchDelay.
func (r *Rotation) rekeyGossip(keys reach.Keys) error {
	isCurrent := func(k []byte) bool { return bytes.Equal(k, r.sendKey) }
	at := slices.IndexFunc(keys.Now, isCurrent)
	r.sendKey = keys.Now[0]
	if at > 0 {
		keys.Now[0], keys.Now[at] = keys.Now[at], keys.Now[0]
		time.AfterFunc(gossipSwitchDelay, func() {
			if err := r.Reach.SetKeys(GossipKeys(r.Home.Network(), r.Now())); err != nil {
				r.Log.Error("gossip stays under the former network secret", "err", err)
			}
		})
	}
	return r.Reach.SetKeys(keys)
}

// GossipKeys returns the gossip keys, newest first. keys.Now has those of the current secret
// and of secrets replaced within gossipGrace. keys.All has those of every known secret.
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
