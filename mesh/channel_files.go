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

// onChannel is what a blobState knows of channels.
type onChannel struct {
	relay  Time            // until when it is fetched for a neighbour
	source identity.NodeID // of the last piece
}

// piece finds what a key names. The state is nil if that is unknown, or a rule keeps the
// file off radios.
func (t *blobTable) piece(salt reconcile.Salt, key broadcast.Key) (piece, *blobState) {
	p := piece{index: int(key & (proofBit - 1)), proof: key&proofBit != 0}
	for _, st := range t.order {
		if p.root = st.desc.Root; p.key(salt) == key && t.onRadio(st) && p.leaf() < st.have.Len() {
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

func (t *blobTable) onRadio(st *blobState) bool {
	e := t.rules[st.desc.Root]
	return st.have != nil && e.Rule.Allows(steer.Radio, t.minute) && e.Passed.Takes(steer.Radio)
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
func (m *Machine) fetchesByChannel(st *blobState, now Time) bool {
	if st == nil || !m.blobs.onRadio(st) || st.have.Full() || st.paused > now || len(st.busy) > 0 {
		return false
	}
	asked := func(l *link) bool { return l != nil && l.blob.subs[st.desc.Root] }
	wanted := m.fetches(st) || slices.ContainsFunc(m.slots[:], asked)
	return wanted && (st.own || m.blobs.used+m.leavesComing()+blob.LeafSize <= m.lim.BlobBytes)
}

// missingPieces lists what to ask a channel for. Of a file that does not move, one piece
// is enough to find a source.
func (m *Machine) missingPieces(now Time) (keys []broadcast.Key) {
	for _, st := range m.blobs.order {
		if len(keys) >= 12*pieceWindow {
			break
		}
		if !m.fetchesByChannel(st, now) {
			continue
		}
		most := len(keys) + 1
		if len(keys) == 0 || m.channels.heard[st.channel.source] > 0 {
			most += pieceWindow
		}
		for i := st.have.NextMissing(0); i < st.have.Len() && len(keys) < most; i = st.have.NextMissing(i + 1) {
			leaf := piece{root: st.desc.Root, index: i}
			for _, p := range []piece{leaf.proofOf(), leaf} {
				if key := p.key(m.cfg.Salt); st.lacks(p) && !slices.Contains(keys, key) {
					keys = append(keys, key)
				}
			}
		}
	}
	return keys
}

// missingKept lists purged bundles that the compliance archive of this node lacks.
func (m *Machine) missingKept() (keys []broadcast.Key) {
	if !m.tags.archive {
		return nil
	}
	for _, e := range m.idx.allRouted() {
		if m.lacksKept(e) {
			keys = append(keys, broadcast.Key(m.idx.short(e.id)))
		}
	}
	return keys
}

// demanded fetches a file for a neighbour, if this node has sources that it has not.
func (m *Machine) demanded(in channelDemand) {
	_, st := m.blobs.piece(m.cfg.Salt, in.key)
	if st == nil || !in.beyond && m.channels.open == 1 && m.readyLinks() == 0 {
		return
	}
	fetched := m.fetches(st)
	if st.channel.relay = m.now.Add(relayFor); !fetched {
		m.askAll(st)
	}
}

// seeksForChannel reports whether to answer a query from a link in place of the nodes on a
// channel, whose tags are not known: for a file that one of them asked for, and for a large
// bundle once its recipient was not found on the links.
func (m *Machine) seeksForChannel(f queryFrame) bool {
	if len(m.channels.heard) == 0 {
		return false
	}
	slot := m.slotOf(f.errand())
	if root, file := m.blobs.bySlot[slot]; file {
		return m.now < m.blobs.byRoot[root].channel.relay && !m.whole(slot)
	}
	return slot == 0 && f.Query&wideQuery != 0
}

func (m *Machine) heardPiece(in channelPiece) {
	st := m.blobs.byRoot[in.root]
	if st == nil || st.have == nil || in.leaf() >= st.have.Len() || !st.lacks(in.piece) || !in.proof && st.lacks(in.proofOf()) {
		m.free(in.token)
		return
	}
	var from *peer
	if st.channel.source = in.from; in.sole {
		from = m.peerOf(in.from)
	}
	if in.proof {
		st.proven[in.index], st.proving[in.index] = true, from
		m.emit(WriteProof{Root: in.root, Group: in.index, Token: in.token})
		return
	}
	st.writing[in.index] = from
	m.emit(WriteLeaf{Root: in.root, Leaf: in.index, Token: in.token})
}
