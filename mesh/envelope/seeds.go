package envelope

import (
	"math/bits"

	"outrider/mesh/identity"
)

// Most members of a large group say nothing in most epochs. So their chains are the
// leaves of a binary tree, and the vault has only the seeds from which the unused ones
// grow: one at first. A seed above a chain is shredded when that chain first moves.

// A branch is a node of a binary tree over the slots of a roster. The top is 1, and
// 2n and 2n+1 are below n.
type branch uint16

const top branch = 1

// leafOf is the branch of one of n slots.
func leafOf(slot, n int) branch { return branch(1<<bits.Len(uint(n-1)) + slot) }

func (k key) toward(b branch) key { return k.derive(identity.LabelEpochBranch, []byte{byte(b & 1)}) }

// seed returns the lowest seed at or above a leaf.
func (c *chains) seed(box strongbox) (at branch, seed key, err error) {
	for at = c.leaf; at >= top; at /= 2 {
		if seed, err = box.Key(box.seedID(c.epoch, at)); !isNone(err) {
			break
		}
	}
	return at, seed, err
}

// descend goes down from a seed to the leaf, and hands what lies beside the way to keep.
func (c *chains) descend(at branch, seed key, keep func(branch, key) error) (key, error) {
	for below := bits.Len16(uint16(c.leaf)) - bits.Len16(uint16(at)); below > 0; below-- {
		at = c.leaf >> (below - 1)
		if keep != nil {
			if err := keep(at^1, seed.toward(at^1)); err != nil {
				return key{}, err
			}
		}
		seed = seed.toward(at)
	}
	return seed, nil
}

// sprout derives the starts of chains that the vault has nothing of yet.
func (c *chains) sprout(box strongbox) error {
	at, seed, err := c.seed(box)
	if err != nil {
		return err
	}
	seed, _ = c.descend(at, seed, nil)
	c.mail.key, c.live.key = seed.derive(identity.LabelEpochChain, []byte{0}), seed.derive(identity.LabelEpochChain, []byte{1})
	c.sprouted = true
	return nil
}

// prune replaces the seed of chains whose frontier is in the vault by those of all others.
func (c *chains) prune(box strongbox) error {
	at, seed, err := c.seed(box)
	if isNone(err) { // done before, by a commit that failed later
		return nil
	}
	if err == nil {
		_, err = c.descend(at, seed, func(b branch, k key) error { return box.Put(box.seedID(c.epoch, b), k[:]) })
	}
	if err != nil {
		return err
	}
	return box.Shred(box.seedID(c.epoch, at))
}

// shredTrees forgets the seeds of a large epoch's chains, and what this device has of its tree of keys.
func (t *epochTable) shredTrees(e *epoch) error {
	last := leafOf(len(e.roster)-1, len(e.roster))
	for b := top; b < 1<<bits.Len16(uint16(last)); b++ {
		if err := t.box.Shred(t.box.seedID(e.id, b)); err != nil {
			return err
		}
	}
	for _, b := range append(pathOf(e.slot, len(e.roster)), wholeTree) {
		if err := t.box.Shred(t.box.treeID(e.id, b)); err != nil {
			return err
		}
	}
	return nil
}
