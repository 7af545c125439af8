package envelope

import (
	"encoding/binary"
	"slices"

	"outrider/mesh/identity"
)

// This file implements broadcast encryption by the complete subtree method of Naor, Naor and
// Lotspiech, so that a large group can remove members cheaply.
//
// A large group's epoch (key period) can start cold, which means that its secret is encrypted
// to each device's prekey. The device that does so is the dealer. It builds a binary tree whose
// leaves are the slots, the positions in the epoch's roster (member list), and deals a key for
// each branch (tree node). Each device gets the keys on the path from its leaf to the root. To
// exclude some devices, a later secret is encrypted under the keys of the branches that hang
// off those devices' paths. All other devices can decrypt it. Excluding one of 500 takes nine
// encryptions.
//
// The dealer has the master key of the whole tree, and so do the devices that it names as
// holders. The tree cannot exclude any of them.

// MaxHolders is the most devices, other than the dealer, that get a key tree's master key.
const MaxHolders = 32

// wholeTree is the branch number of the master key, from which all branch keys are derived.
const wholeTree branch = 0

func (b branch) bytes() []byte { return binary.BigEndian.AppendUint16(nil, uint16(b)) }

func (k key) ofBranch(b branch) key { return k.derive(identity.LabelTreeBranch, b.bytes()) }

// pathOf lists the branches whose keys a slot gets in a roster of n members, from its leaf
// upwards. It omits the root.
func pathOf(slot, n int) (path []branch) {
	for b := leafOf(slot, n); b > top; b /= 2 {
		path = append(path, b)
	}
	return path
}

// dealt reports whether the epoch has a key tree.
func (o Op) dealt() bool { return o.Kind == OpLarge && o.Transport == TransportCold }

// share returns the tree keys that a slot receives: the master key for a holder, and otherwise
// the keys on its path.
func (e *epoch) share(tree key, slot int) (keys []byte) {
	if slices.Contains(e.op.Holders, uint16(slot)) {
		return tree[:]
	}
	for _, b := range pathOf(slot, len(e.roster)) {
		k := tree.ofBranch(b)
		keys = append(keys, k[:]...)
	}
	return keys
}

// keepShare stores this device's tree keys in the vault. It ignores a share of the wrong length.
func (t *epochTable) keepShare(e *epoch, keys []byte) error {
	path := pathOf(e.slot, len(e.roster))
	if e.holdsWholeTree() {
		path = []branch{wholeTree}
	}
	if !e.op.dealt() || len(keys) != len(path)*len(key{}) {
		return nil
	}
	for i, b := range path {
		if err := t.box.Put(t.box.treeID(e.id, b), keys[i*len(key{}):][:len(key{})]); err != nil {
			return err
		}
	}
	return nil
}

// holdsWholeTree reports whether this device is the epoch's dealer or one of its holders.
func (e *epoch) holdsWholeTree() bool {
	return e.op.Issuer == e.roster[e.slot].Device || slices.Contains(e.op.Holders, uint16(e.slot))
}

// cover returns the fewest branches below the root that together contain exactly the slots for
// which included[slot] is true.
func cover(included []bool) (out []branch) {
	first := int(leafOf(0, len(included)))
	var walk func(b branch, from, to int)
	walk = func(b branch, from, to int) {
		switch slots := included[min(from, len(included)):min(to, len(included))]; {
		case !slices.Contains(slots, true):
		case b != top && !slices.Contains(slots, false):
			out = append(out, b)
		default:
			walk(2*b, from, (from+to)/2)
			walk(2*b+1, (from+to)/2, to)
		}
	}
	walk(top, 0, first)
	return out
}

// branchSealSize is the size of a branch number plus the secret encrypted under that branch's key.
const branchSealSize = 2 + wrappedSize

func branchAAD(dealt opHash, next EpochID) []byte {
	return slices.Concat(identity.LabelTreeBranch.Prefix(), dealt[:], next[:])
}

// sealUnder encrypts the next epoch's secret, the parameter "wrapped", for the included slots of e.
func (e *epoch) sealUnder(tree key, included []bool, next EpochID, wrapped key) (seals []byte) {
	for _, b := range cover(included) {
		seals = tree.ofBranch(b).seal(append(seals, b.bytes()...), wrapped[:], branchAAD(e.hash, next))
	}
	return seals
}

// openUnder decrypts the result of sealUnder. It returns ErrNotForUs if this device was
// excluded, and ErrUnknownEpoch if its tree keys have not arrived yet.
func (t *epochTable) openUnder(e *epoch, seals []byte, next EpochID) (key, error) {
	path := pathOf(e.slot, len(e.roster))
	for seal := range slices.Chunk(seals, branchSealSize) {
		b := branch(binary.BigEndian.Uint16(seal))
		if !slices.Contains(path, b) {
			continue
		}
		k, err := t.branchKey(e, b)
		if err != nil {
			return key{}, err
		}
		plain, err := k.open(seal[2:], branchAAD(e.hash, next))
		if err != nil {
			return key{}, forged("open start: seal of a branch")
		}
		defer clear(plain)
		return key(plain), nil
	}
	return key{}, ErrNotForUs
}

func (t *epochTable) branchKey(e *epoch, b branch) (key, error) {
	if !e.holdsWholeTree() {
		return t.treeKey(e, b)
	}
	tree, err := t.treeKey(e, wholeTree)
	return tree.ofBranch(b), err
}

func (t *epochTable) treeKey(e *epoch, b branch) (key, error) {
	k, err := t.box.Key(t.box.treeID(e.id, b))
	if isNone(err) {
		err = ErrUnknownEpoch
	}
	return k, err
}
