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

// A node is a simulated mesh node, with its injected faults and an application that reads its
// messages.
type node struct {
	*sim.Node
	w    *World
	tag  identity.Tag // its address for messages
	rand *rand.Rand

	generation uint64 // of the network secret

	diskFull     bool
	pendingCrash time.Duration       // if not 0, the node loses power for this long during its next write
	consumed     map[bundle.ID]bool  // bundles durably marked as read
	applied      map[[16]byte]uint64 // newest version of each control object, by key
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
			w.countFault(diskRefuses, true)
			return mesh.ErrStoreFull
		}
		return nil
	}
	return n
}

// writeTime returns the duration of a write that begins now. If a crash is pending, it
// schedules that for the middle of the write.
func (n *node) writeTime() time.Duration {
	d := time.Duration(1+n.rand.IntN(20)) * time.Millisecond
	if off := n.pendingCrash; off > 0 {
		n.pendingCrash = 0
		n.Later(d/2, func() { n.kill(off) })
	}
	return d
}

// small reports whether the node begins with a store that holds only a few messages.
func (n *node) small() bool { return n.w.faults.Small && n.Index%3 == 0 }

// boot starts the mesh agent from the contents of the node's disk.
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
		n.w.countFault(clockForgets, n.Forgetful)
		n.w.checkBoot(n)
	}
}

// kill cuts the node's power for the duration off. A commit in progress either reaches the disk
// or not, at random, and is never acknowledged.
func (n *node) kill(off time.Duration) {
	if n.Machine == nil || n.w.healed {
		return
	}
	n.w.trace("kill %d for %v", n.Index, off)
	n.w.count.Kills++
	written := n.rand.IntN(2) == 0
	commit, leaves := n.Writing()
	n.w.countFault(killAtRest, !commit && !leaves)
	n.w.countFault(killBeforeSync, commit && !written)
	n.w.countFault(killAfterSync, commit && written)
	n.w.countFault(killAmidLeaves, leaves)
	n.Off(written)
	for _, c := range sortedContacts(n.w.pairs) {
		if c.link.Ends[0].Node == n.Node || c.link.Ends[1].Node == n.Node {
			n.w.countFault(killInContact, true)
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
		w.hashEvent(n.Index, 'c', fmt.Append(nil, c.Commit, err))
	}
}
