package envelope

import (
	"math/bits"

	"outrider/mesh/identity"
)

// Most members of a large group send nothing in most epochs (key periods). Their key chains are
// therefore derived on demand from the leaves of a binary tree of seeds. The vault (the store
// for erasable secrets) holds only the seeds from which the unused chains derive. At first,
// that is just the root. When a chain first advances, the seed above it is erased, for forward
// secrecy.

// A branch is a node of a binary tree over the slots (member indexes) of a roster. The root is
// branch 1, and the children of branch n are 2n and 2n+1.
type branch uint16

const top branch = 1 // the root

// leafOf returns the leaf of a slot in a roster of n members.
func leafOf(slot, n int) branch { return branch(1<<bits.Len(uint(n-1)) + slot) }

// childSeed derives the seed of b from k, the seed of b's parent.
func (k key) childSeed(b branch) key { return k.derive(identity.LabelEpochBranch, []byte{byte(b & 1)}) }

// seed returns the lowest stored seed at or above the leaf of c. A chains value holds one
// member's two key chains, for messages and for live positions.
func (c *chains) seed(box strongbox) (at branch, seed key, err error) {
	for at = c.leaf; at >= top; at /= 2 {
		if seed, err = box.Key(box.seedID(c.epoch, at)); !isNone(err) {
			break
		}
	}
	return at, seed, err
}

// descend derives the leaf's seed from the seed of the given branch above it. If onSibling is
// not nil, it is called with the seed of each sibling on the path.
func (c *chains) descend(at branch, seed key, onSibling func(branch, key) error) (key, error) {
	for below := bits.Len16(uint16(c.leaf)) - bits.Len16(uint16(at)); below > 0; below-- {
		at = c.leaf >> (below - 1)
		if onSibling != nil {
			if err := onSibling(at^1, seed.childSeed(at^1)); err != nil {
				return key{}, err
			}
		}
		seed = seed.childSeed(at)
	}
	return seed, nil
}

// sprout derives the first keys of chains that are not in the vault yet.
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

// prune replaces the seed above the chains' leaf with the seeds of the siblings on its path.
// Call it once the chains' own state is in the vault.
func (c *chains) prune(box strongbox) error {
	at, seed, err := c.seed(box)
	if isNone(err) { // already pruned, by an attempt whose commit failed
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

// shredTrees erases a large epoch's chain seeds, and this device's keys of its key tree.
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
