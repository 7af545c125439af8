package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"time"

	"outrider/mesh"
	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/sim"
)

// A node is a box with faults, and somebody who reads.
type node struct {
	*sim.Node
	w    *World
	tag  identity.Tag
	rand *rand.Rand

	generation uint64 // of the network secret

	diskFull bool
	doom     time.Duration      // if not 0, the power goes for so long amid the next write
	consumed map[bundle.ID]bool // durably
	applied  map[[16]byte]uint64
}

var background = context.Background()

func (w *World) newNode(i int) *node {
	n := &node{Node: w.AddNode(), w: w, rand: w.Rand("node", i), generation: 1, consumed: map[bundle.ID]bool{}}
	binary.BigEndian.PutUint64(n.tag[:], w.Rand("tag", i).Uint64())
	n.Forgetful = w.faults.Forgetful
	if w.faults.Drift {
		n.Drift = w.Rand("drift", i).Int64N(2001) - 1000
	}
	n.WriteTime = n.writeTime
	n.Store.Fail = func([]mesh.Op) error {
		if n.diskFull {
			w.strike(diskRefuses, true)
			return mesh.ErrStoreFull
		}
		return nil
	}
	return n
}

// writeTime is asked when a write begins.
func (n *node) writeTime() time.Duration {
	d := time.Duration(1+n.rand.IntN(20)) * time.Millisecond
	if off := n.doom; off > 0 {
		n.doom = 0
		n.Later(d/2, func() { n.kill(off) })
	}
	return d
}

// small reports whether the node begins with a store that holds only a few messages.
func (n *node) small() bool { return n.w.faults.Small && n.Index%3 == 0 }

// boot starts the agent from what is on disk.
func (n *node) boot() {
	c := n.Config()
	c.Generation, c.Salt = n.generation, saltOf(n.generation)
	if n.small() && !n.w.enlarged {
		c.Limits.Bytes = 60_000
	}
	n.applied = map[[16]byte]uint64{}
	n.Boot(c)
	for r := range n.Store.Records() {
		if _, payload, err := n.Store.Load(background, r.ID); err == nil && r.Header.Kind == bundle.KindControl && r.Meta.Consumed {
			n.apply(payload)
		}
	}
	n.Step(mesh.Watched{Add: []identity.Tag{n.tag, controlTag}})
	n.SaveTime()
	if n.Boots > 1 {
		n.w.strike(clockForgets, n.Forgetful)
		n.w.checkBoot(n)
	}
}

// kill takes the power away for a while. Commits under way are lost or done,
// but nobody hears.
func (n *node) kill(off time.Duration) {
	if n.Machine == nil || n.w.healed {
		return
	}
	n.w.say("kill %d for %v", n.Index, off)
	n.w.count.Kills++
	written := n.rand.IntN(2) == 0
	commit, leaves := n.Writing()
	n.w.strike(killAtRest, !commit && !leaves)
	n.w.strike(killBeforeSync, commit && !written)
	n.w.strike(killAfterSync, commit && written)
	n.w.strike(killAmidLeaves, leaves)
	n.Off(written)
	for _, c := range sortedContacts(n.w.pairs) {
		if c.link.Ends[0].Node == n.Node || c.link.Ends[1].Node == n.Node {
			n.w.strike(killInContact, true)
			c.cut(20 * time.Second)
		}
	}
	n.w.After(off, func() {
		if n.Machine == nil {
			n.boot()
		}
	})
}

// committed puts the outcome of a transaction into the event log.
func (w *World) committed(n *sim.Node, c mesh.Commit, err error) {
	if !w.cfg.NoHash {
		w.note(n.Index, 'c', fmt.Append(nil, c.Commit, err))
	}
}
