package reach

import (
	"context"
	"math/rand/v2"
	"slices"

	"outrider/node/internal/base/sleep"
	"outrider/node/internal/transport/radio"
)

// meetBroadcasters connects the nodes of a subnet that disagree about its rate, until ctx ends. Those
// on the broadcast link neither gossip nor announce themselves. So a node that uses links asks one of
// them for its ID. The dialer then makes a link, and the node is served as a unicast node.
func (r *Reach) meetBroadcasters(ctx context.Context) error {
	near, asker := r.d.Near, r.d.asker(r.profile, nil)
	for sleep.For(ctx, sleep.Aligned(asker.Pause)) {
		for subnet, heard := range near.radios.Broadcasters() {
			hasTurn := rand.N(1+len(near.inSubnet(subnet))) == 0 // all together ask about once in a pause
			if !hasTurn || r.knowsAny(heard) {
				continue
			}
			if addr := heard[rand.N(len(heard))].At.String(); near.pathTo(addr).Open() {
				asker.ask(ctx, addr)
			}
		}
	}
	return nil
}

// knowsAny reports whether one of the nodes is discovered already, or has a link.
func (r *Reach) knowsAny(heard []radio.Broadcaster) bool {
	known := map[radio.ShortID]bool{}
	for _, nb := range r.d.Near.Members() {
		known[radio.Short(nb.ID)] = true
	}
	for _, peer := range r.m.Linked() {
		if r.d.Layers.Connected(peer) {
			known[radio.Short(peer)] = true
		}
	}
	return slices.ContainsFunc(heard, func(b radio.Broadcaster) bool { return known[b.Node] })
}
