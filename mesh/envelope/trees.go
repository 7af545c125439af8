package envelope

import (
	"iter"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// A Tree describes a key tree with which its keepers can start an epoch for some members in one
// message. See keytree.go.
type Tree struct {
	Keepers   []Member      // the dealer, then the holders
	Age       time.Duration // since this device learnt of it
	Lacking   int           // how many of the members have no share of it
	Spreading bool          // its epoch is on standby, so some shares may not have arrived
}

// Trees returns the key trees of a group that can serve a new epoch with the given members, newest
// first. complete is false if this device joined the group too recently to know of all.
func (k *Keyring) Trees(c ConversationID, members []Member) (trees []Tree, complete bool) {
	ros, err := newRoster(members)
	if err != nil {
		return nil, false
	}
	k.lock()
	defer k.mu.Unlock()
	for e := range k.epochs.treesFor(c, ros) {
		tree := Tree{Keepers: e.keepers(), Age: k.epochs.aged(e), Spreading: k.epochs.spreading(e)}
		for _, m := range ros {
			if !e.roster.has(m) {
				tree.Lacking++
			}
		}
		trees = append(trees, tree)
	}
	return trees, k.epochs.knowsAllTrees(c)
}

// knowsAllTrees reports whether this device holds every tree of a group that may be in use. A
// group keeps two at most, and one that was not made ahead ends those before it.
func (t *epochTable) knowsAllTrees(c ConversationID) bool {
	dealt := 0
	for _, e := range t.conversations[c] {
		if e.pending || !e.op.dealt() {
			continue
		}
		dealt++
		if dealt == 2 || !e.op.madeAhead() {
			return true
		}
	}
	return false
}

// keepers returns the members that have the master key of the epoch's tree, the dealer first. A
// holder's slot beyond the roster gives a zero Member, which is in no roster.
func (e *epoch) keepers() []Member {
	out := []Member{e.roster[e.roster.slot(e.op.Issuer)]}
	for _, slot := range e.op.Holders {
		var m Member
		if int(slot) < len(e.roster) {
			m = e.roster[slot]
		}
		out = append(out, m)
	}
	return out
}

// keptWithin reports whether all keepers of the epoch's tree are in a roster. Otherwise the tree
// cannot keep a secret from those who have left.
func (e *epoch) keptWithin(ros roster) bool {
	return !slices.ContainsFunc(e.keepers(), func(m Member) bool { return m.Device == identity.DeviceID{} || !ros.has(m) })
}

// treesFor yields the epochs whose key trees can serve a new roster, newest first. It stops at a
// cold epoch that was not made ahead: that may answer a reset of security or a restore, which a
// step under an earlier tree would undo.
func (t *epochTable) treesFor(c ConversationID, ros roster) iter.Seq[*epoch] {
	return func(yield func(*epoch) bool) {
		for _, e := range slices.Backward(t.conversations[c]) {
			if e.pending || !e.op.dealt() {
				continue
			}
			if e.refresh || t.spent(e) || t.aged(e) >= RefreshAge {
				return
			}
			if e.keptWithin(ros) && !yield(e) {
				return
			}
			if !e.op.madeAhead() {
				return
			}
		}
	}
}

// usableTree returns the newest epoch whose tree can serve a new roster and whose master key this
// device has, and that key. One that is still spreading is the last choice. It returns nil if there
// is none.
func (t *epochTable) usableTree(c ConversationID, ros roster) (*epoch, key) {
	for _, spreading := range []bool{false, true} {
		for e := range t.treesFor(c, ros) {
			if t.spreading(e) != spreading {
				continue
			}
			if tree, err := t.treeKey(e, wholeTree); err == nil {
				return e, tree
			}
		}
	}
	return nil, key{}
}
