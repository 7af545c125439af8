package sim

import (
	"math/rand/v2"
	"time"

	"outrider/mesh"
	"outrider/mesh/reconcile"
)

// The network secret changes now and then. One node has the next generation first.
// It hands it to all in contact, as they do, and a contact that begins later makes
// both ends equal, too. On the way that fails at times, and the link goes on.

// saltOf is what short ids are made with in a generation.
func saltOf(generation uint64) reconcile.Salt { return reconcile.Salt{1, 2, 2 + byte(generation)} }

// planSecrets draws when the secret changes.
func (w *World) planSecrets() {
	if !w.faults.Secrets {
		return
	}
	r := w.Rand("secrets", 0)
	for range 1 + r.IntN(4) {
		w.After(time.Duration(r.Int64N(int64(w.cfg.Faulty))), func() {
			w.generation++
			w.say("generation %d", w.generation)
			w.nodes[0].goOver(w.generation)
		})
	}
}

// goOver takes a generation and hands it on.
func (n *node) goOver(generation uint64) {
	if generation <= n.generation {
		return
	}
	n.generation = generation
	if n.Machine == nil {
		return // a node that is off finds it on its disk
	}
	n.Step(mesh.GenerationChanged{Salt: saltOf(generation), Generation: generation})
	for _, c := range sortedContacts(n.w.pairs) {
		if c.link.Ends[0].Node == n.Node || c.link.Ends[1].Node == n.Node {
			n.w.strike(secretInContact, true)
			c.handOver(c.w.Rand("hand over", c.key[0]<<20|c.key[1]<<8|int(generation)))
		}
	}
}

// handOver makes the generations of both ends equal, a few kilobytes later.
func (c *contact) handOver(r *rand.Rand) {
	if !c.w.faults.Secrets {
		return
	}
	if !c.w.healed && r.IntN(8) == 0 {
		c.w.strike(secretLost, c.w.nodes[c.key[0]].generation != c.w.nodes[c.key[1]].generation)
		return
	}
	took := 4*c.link.Medium.Delay + time.Duration(3000*int64(time.Second)/c.link.Medium.Rate) + time.Duration(r.IntN(500))*time.Millisecond
	c.w.After(took, func() {
		if c.link.Ended {
			return
		}
		a, b := c.w.nodes[c.key[0]], c.w.nodes[c.key[1]]
		newest := max(a.generation, b.generation)
		a.goOver(newest)
		b.goOver(newest)
	})
}

// checkSecrets: the healed network is at one generation.
func (w *World) checkSecrets() {
	for _, n := range w.nodes {
		if n.generation != w.generation {
			w.fail("node %d is at generation %d of the network secret, the newest is %d", n.Index, n.generation, w.generation)
		}
	}
}
