package mesh

import (
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/reconcile"
	"outrider/mesh/steer"
)

const (
	proofBit    = 1 << (broadcast.PieceBits - 1)
	pieceWindow = 16               // leaves of a file that are requested at once
	relayFor    = 10 * time.Minute // that a file is fetched after a neighbour asked for it
)

// A piece is a leaf of a file, or the proof of a group of leaves.
type piece struct {
	root  blob.Root
	index int
	proof bool
}

func (p piece) key(salt reconcile.Salt) broadcast.Key {
	key := broadcast.Key(salt.Hash(p.root[:]))>>broadcast.PieceBits<<broadcast.PieceBits | broadcast.Key(p.index)
	if p.proof {
		key |= proofBit
	}
	return key
}

// channelPiece is a piece heard on a channel. If sole, its sender answers for it.
type channelPiece struct {
	piece
	from  identity.NodeID
	sole  bool
	token Token
}

// channelDemand is a neighbour's request for a piece that is not here. Beyond says that we
// hear nodes that it does not.
type channelDemand struct {
	key    broadcast.Key
	beyond bool
}

func (channelPiece) input()  {}
func (channelDemand) input() {}

// onChannel is a file's state on shared channels.
type onChannel struct {
	relay  Time            // until when it is fetched for a neighbour
	source identity.NodeID // of the last piece
}

// piece resolves a channel's key. The file is nil if it is unknown or its schedule forbids
// radios.
func (fs *blobTable) piece(key broadcast.Key) (piece, *blobState) {
	p := piece{index: int(key & (proofBit - 1)), proof: key&proofBit != 0}
	for _, st := range fs.order {
		if p.root = st.desc.Root; p.key(fs.env.config.Salt) == key && fs.onRadio(st) && p.leaf() < st.have.Len() {
			return p, st
		}
	}
	return p, nil
}

// leaf is the piece itself, or the first leaf that it proves.
func (p piece) leaf() int {
	if p.proof {
		return p.index * blob.GroupLeaves
	}
	return p.index
}

func (fs *blobTable) onRadio(st *blobState) bool {
	e := fs.rules[st.desc.Root]
	return st.have != nil && e.Rule.Allows(steer.Radio, fs.minute) && e.Passed.Takes(steer.Radio)
}

// has reports whether a piece is on disk. A leaf is there only with its proof.
func (st *blobState) has(p piece) bool {
	if p.proof {
		return st.have.Next(p.leaf()) < min(p.leaf()+blob.GroupLeaves, st.have.Len())
	}
	return st.have.Has(p.index)
}

func (st *blobState) lacks(p piece) bool {
	if p.proof {
		return !st.proven[p.index] && !st.has(p)
	}
	_, coming := st.writing[p.index]
	return !coming && !st.has(p)
}

// proofOf names the proof that a leaf needs.
func (p piece) proofOf() piece { return piece{p.root, p.index / blob.GroupLeaves, true} }

// fetchesByChannel reports whether a file is wanted here or by a neighbour, there is room
// for it, and no link brings it.
func (fs *blobTable) fetchesByChannel(st *blobState, now Time) bool {
	if st == nil || !fs.onRadio(st) || st.have.Full() || st.paused > now || len(st.busy) > 0 {
		return false
	}
	asked := func(l *link) bool { return fs.on(l).subs[st.desc.Root] }
	wanted := fs.wanted(st) || fs.links.any(asked)
	return wanted && (st.own || fs.used+fs.pendingBytes()+blob.LeafSize <= fs.env.limits.BlobBytes)
}

// missingPieces lists what to request on a channel. For a file that makes no progress, one
// piece is enough to find a source.
func (fs *blobTable) missingPieces(now Time) (keys []broadcast.Key) {
	for _, st := range fs.order {
		if len(keys) >= 12*pieceWindow {
			break
		}
		if !fs.fetchesByChannel(st, now) {
			continue
		}
		most := len(keys) + 1
		if len(keys) == 0 || fs.links.onChannel(st.channel.source) {
			most += pieceWindow
		}
		for i := st.have.NextMissing(0); i < st.have.Len() && len(keys) < most; i = st.have.NextMissing(i + 1) {
			leaf := piece{root: st.desc.Root, index: i}
			for _, p := range []piece{leaf.proofOf(), leaf} {
				if key := p.key(fs.env.config.Salt); st.lacks(p) && !slices.Contains(keys, key) {
					keys = append(keys, key)
				}
			}
		}
	}
	return keys
}

// missingKept lists purged bundles that the compliance archive of this node lacks.
func (m *Machine) missingKept() (keys []broadcast.Key) {
	if !m.tags.hasArchive() {
		return nil
	}
	for _, e := range m.idx.allRouted() {
		if m.tags.archiveLacks(e) {
			keys = append(keys, broadcast.Key(m.idx.short(e.id)))
		}
	}
	return keys
}

// answersForChannel reports whether to answer a query from a link in place of the nodes on a
// channel, whose tags are not known: for a file that one of them asked for, and for a large
// bundle once its recipient was not found on the links.
func (rt *router) answersForChannel(f queryFrame) bool {
	if !rt.links.anyOnChannel() {
		return false
	}
	slot := rt.slotOf(queryErrand(f))
	if rt.files.relaying(slot) {
		return true
	}
	return slot == 0 && f.Query&wideQuery != 0
}

// storePiece writes a piece from a channel. If it came from one sender alone, that node is
// banned should it be corrupt.
func (fs *blobTable) storePiece(p piece, sender identity.NodeID, sole bool, t Token) {
	st := fs.byRoot[p.root]
	if st == nil || st.have == nil || p.leaf() >= st.have.Len() || !st.lacks(p) || !p.proof && st.lacks(p.proofOf()) {
		fs.env.free(t)
		return
	}
	var from *peer
	if st.channel.source = sender; sole {
		from = fs.links.peerOf(sender)
	}
	if p.proof {
		st.proven[p.index], st.proving[p.index] = true, from
		fs.env.emit(WriteProof{Root: p.root, Group: p.index, Token: t})
		return
	}
	st.writing[p.index] = from
	fs.env.emit(WriteLeaf{Root: p.root, Leaf: p.index, Token: t})
}
