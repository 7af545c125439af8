package envelope

import (
	"encoding/binary"
	"slices"

	"outrider/mesh/identity"
)

// The complete subtree method of Naor, Naor and Lotspiech. Who starts a large epoch cold
// deals a key for each branch over its roster, and a device gets those on its way to the
// top. A secret that is sealed under the branches beside the ways of some devices reaches
// all the others: nine seals for one of 500. The dealer, and the holders whom it names,
// have the key of the whole tree. It is of no use once one of them is to be left out.

// MaxHolders is how many devices get a whole tree beside its dealer.
const MaxHolders = 32

// wholeTree stands for the key from which those of all branches are derived.
const wholeTree branch = 0

func (b branch) bytes() []byte { return binary.BigEndian.AppendUint16(nil, uint16(b)) }

func (k key) ofBranch(b branch) key { return k.derive(identity.LabelTreeBranch, b.bytes()) }

// pathOf lists the branches whose keys a slot gets, from its leaf up. The top is left out.
func pathOf(slot, n int) (path []branch) {
	for b := leafOf(slot, n); b > top; b /= 2 {
		path = append(path, b)
	}
	return path
}

// dealt tells whether an epoch has a tree.
func (o Op) dealt() bool { return o.Kind == OpLarge && o.Transport == TransportCold }

// share is what the wrap of a slot has of a tree.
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

// keepShare stores this device's share. One of another length was not dealt by the rules,
// and is as good as none.
func (t *epochTable) keepShare(e *epoch, keys []byte) error {
	path := pathOf(e.slot, len(e.roster))
	if e.holds() {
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

// holds tells whether this device is meant to have the whole tree of an epoch.
func (e *epoch) holds() bool {
	return e.op.Issuer == e.roster[e.slot].Device || slices.Contains(e.op.Holders, uint16(e.slot))
}

// cover returns the fewest branches below the top that have all slots that are in, and no other.
func cover(in []bool) (out []branch) {
	first := int(leafOf(0, len(in)))
	var walk func(b branch, from, to int)
	walk = func(b branch, from, to int) {
		switch slots := in[min(from, len(in)):min(to, len(in))]; {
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

// branchSealSize is that of a branch with the secret sealed under its key.
const branchSealSize = 2 + wrappedSize

func branchAAD(dealt opHash, next EpochID) []byte {
	return slices.Concat(identity.LabelTreeBranch.Prefix(), dealt[:], next[:])
}

// sealUnder seals the secret of the next epoch for the slots of e that are in.
func (e *epoch) sealUnder(tree key, in []bool, next EpochID, wrapped key) (seals []byte) {
	for _, b := range cover(in) {
		seals = tree.ofBranch(b).seal(append(seals, b.bytes()...), wrapped[:], branchAAD(e.hash, next))
	}
	return seals
}

// openUnder undoes sealUnder. It is ErrNotForUs if this device was left out, and
// ErrUnknownEpoch while its share has not come.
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
	if !e.holds() {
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
