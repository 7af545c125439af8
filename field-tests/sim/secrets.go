package sim

import (
	"math/rand/v2"
	"time"

	"outrider/mesh"
	"outrider/mesh/reconcile"
)

// This file simulates the rotation of the network secret, a key that all nodes share. One node
// gets the next generation first, and it spreads over current and later contacts. A transfer
// sometimes fails while the link stays up.

// saltOf returns the salt for short bundle IDs in a generation of the secret.
func saltOf(generation uint64) reconcile.Salt { return reconcile.Salt{1, 2, 2 + byte(generation)} }

// planSecrets schedules one to four rotations of the secret.
func (w *World) planSecrets() {
	if !w.faults.Secrets {
		return
	}
	r := w.Rand("secrets", 0)
	for range 1 + r.IntN(4) {
		w.After(time.Duration(r.Int64N(int64(w.cfg.Faulty))), func() {
			w.generation++
			w.trace("generation %d", w.generation)
			w.nodes[0].adoptGeneration(w.generation)
		})
	}
}

// adoptGeneration switches the node to a newer generation and passes that to its neighbours.
func (n *node) adoptGeneration(generation uint64) {
	if generation <= n.generation {
		return
	}
	n.generation = generation
	if n.Machine == nil {
		return // a node that is off reads it from disk when it boots
	}
	n.Step(mesh.GenerationChanged{Salt: saltOf(generation), Generation: generation})
	for _, c := range sortedContacts(n.w.pairs) {
		if c.link.Ends[0].Node == n.Node || c.link.Ends[1].Node == n.Node {
			n.w.countFault(secretInContact, true)
			c.exchangeSecrets(c.w.Rand("hand over", c.key[0]<<20|c.key[1]<<8|int(generation)))
		}
	}
}

// exchangeSecrets brings both ends to the newer of their generations, after the time needed for
// 3 kB. Until the network heals, one exchange in eight fails.
func (c *contact) exchangeSecrets(r *rand.Rand) {
	if !c.w.faults.Secrets {
		return
	}
	if !c.w.healed && r.IntN(8) == 0 {
		c.w.countFault(secretLost, c.w.nodes[c.key[0]].generation != c.w.nodes[c.key[1]].generation)
		return
	}
	took := 4*c.link.Medium.Delay + time.Duration(3000*int64(time.Second)/c.link.Medium.Rate) + time.Duration(r.IntN(500))*time.Millisecond
	c.w.After(took, func() {
		if c.link.Ended {
			return
		}
		a, b := c.w.nodes[c.key[0]], c.w.nodes[c.key[1]]
		newest := max(a.generation, b.generation)
		a.adoptGeneration(newest)
		b.adoptGeneration(newest)
	})
}

// checkSecrets checks that every node has the newest generation.
func (w *World) checkSecrets() {
	for _, n := range w.nodes {
		if n.generation != w.generation {
			w.fail("node %d is at generation %d of the network secret, the newest is %d", n.Index, n.generation, w.generation)
		}
	}
}
