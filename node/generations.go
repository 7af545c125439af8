package node

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/cla/p2p"
	"outrider/mesh/identity"
	"outrider/node/home"
	"outrider/node/reach"
	"outrider/offline/roster"
)

// gossipGrace is how long an older network secret still opens gossip datagrams, so
// that neighbours that were away are found; none is sealed under it any more.
const gossipGrace = 7 * 24 * time.Hour

// handover gives the links the hand-over of network secrets.
type handover struct{ n *member }

var _ p2p.Secrets = handover{}

func (h handover) Held() []byte { return h.n.roster.HeldSecrets() }

func (h handover) Give(peer identity.NodeID, held []byte) ([]byte, error) {
	return h.n.roster.GiveSecretsTo(peer, held)
}

// Take keeps what is new before anything is sealed under it.
func (h handover) Take(peer identity.NodeID, given []byte) error {
	h.n.taking.Lock() // several neighbours give the same at once
	defer h.n.taking.Unlock()
	news, err := h.n.roster.ReadSecrets(given)
	if err != nil || len(news) == 0 {
		return err
	}
	if err := h.n.home.AddGenerations(news, h.n.clock.Now()); err != nil {
		return fmt.Errorf("node: keep network secret: %w", err)
	}
	for i := range news {
		news[i].From = peer
	}
	h.n.learn(news)
	h.n.log.Info("network secret handed over", "peer", peer.Short(), "generation", news[0].Secret.Generation)
	return nil
}

// learn tells the roster of secrets that are kept, and everybody else soon.
func (n *member) learn(news []roster.Generation) {
	for _, g := range news {
		n.roster.AddGeneration(g)
	}
	select {
	case n.newSecrets <- struct{}{}:
	default:
	}
}

// followSecrets keeps gossip, tags, control objects and reconciliation on the
// newest network secret while the node runs, and forgets older ones in time.
func (n *member) followSecrets(ctx context.Context) error {
	tick := time.NewTicker(time.Hour)
	defer tick.Stop()
	for {
		if err := n.useSecrets(ctx); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-n.newSecrets:
		case <-tick.C:
		}
	}
}

func (n *member) useSecrets(ctx context.Context) error {
	n.reach.Spread() // before all that takes time here
	m, now := n.home.Network(), n.clock.Now()
	if err := n.rekeyGossip(gossipKeys(m, now)); err != nil {
		return fmt.Errorf("node: use network secret: %w", err)
	}
	n.retag(ctx)
	n.control.Listen()
	newest := m.Newest()
	n.agent.SetGeneration(uint64(newest.Generation), newest.ReconcileSalt())
	n.agent.Rejudge()
	n.publishSoon()
	n.reach.MeetAgain()
	return nil
}

// sealAfter is how long gossip is sealed under the former secret when a new one has
// come. Neighbours open it under both. Were it sealed under the new one at once, all
// who get that a moment later would take each other for lost.
const sealAfter = 3 * time.Second

// rekeyGossip has gossip opened under all keys now, and sealed under the first soon.
func (n *member) rekeyGossip(keys reach.Keys) error {
	is := func(k []byte) bool { return bytes.Equal(k, n.sealed) }
	at := slices.IndexFunc(keys.Now, is)
	n.sealed = keys.Now[0]
	if at > 0 {
		keys.Now[0], keys.Now[at] = keys.Now[at], keys.Now[0]
		time.AfterFunc(sealAfter, func() {
			if err := n.reach.SetKeys(gossipKeys(n.home.Network(), n.clock.Now())); err != nil {
				n.log.Error("gossip stays under the former network secret", "err", err)
			}
		})
	}
	return n.reach.SetKeys(keys)
}

func gossipKeys(m *home.Membership, now time.Time) (keys reach.Keys) {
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

func tagKeysOf(secrets []identity.NetworkSecret) (keys [][32]byte) {
	for _, s := range secrets {
		keys = append(keys, s.TagKey())
	}
	return keys
}

// applied acts on what the roster has learnt. Whoever was put out loses the link at
// once; the neighbours that stay hear a digest of the revocations known here, and get
// the secrets that were kept back for want of one. Only the desk for control objects
// calls it.
func (n *member) applied() {
	barred := n.roster.Barred()
	if barred == n.barred {
		return
	}
	n.barred = barred
	n.reach.Recheck()
	heads := n.roster.Heads()
	if string(heads) == n.heads {
		return
	}
	n.heads = string(heads)
	n.agent.SetHeads(heads)
	if slices.ContainsFunc(n.roster.Admins(), func(a roster.Admin) bool { return a.Removed }) {
		n.agent.Reconsider() // whom a thief had revoked is back
	}
	n.reach.Spread()
}
