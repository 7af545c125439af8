package files

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"outrider/mesh/blob"
	"outrider/mesh/identity"
	"outrider/mesh/internal/broadcast"
	"outrider/mesh/internal/link"
	"outrider/mesh/internal/step"
	"outrider/mesh/reconcile"
	"outrider/mesh/steer"
)

const (
	proofBit    = 1 << (broadcast.PieceBits - 1)
	PieceWindow = 16               // leaves of a file that are requested at once
	relayFor    = 10 * time.Minute // that a file is fetched after a neighbour asked for it

	// Files that no neighbour serves, such as pictures that wait for a request, can be many. They
	// take turns, so that they keep no other file from being sought.
	unservedAfter = 10 * time.Minute // since the file appeared or was rescheduled
	maxUnserved   = 32               // that are sought at once
	unservedTurn  = 5 * time.Minute
)

// A Piece is a leaf of a file, or the proof of a group of leaves.
type Piece struct {
	Root  blob.Root
	Index int
	Proof bool
}

func (p Piece) key(salt reconcile.Salt) broadcast.Key {
	key := broadcast.Key(salt.Hash(p.Root[:]))>>broadcast.PieceBits<<broadcast.PieceBits | broadcast.Key(p.Index)
	if p.Proof {
		key |= proofBit
	}
	return key
}

// onChannel is a file's state on shared channels.
type onChannel struct {
	relay  step.Time       // until when it is fetched for a neighbour
	source identity.NodeID // of the last piece
}

// piece resolves a channel's key. The file is nil if it is unknown or its schedule forbids radios.
func (fs *Table) piece(key broadcast.Key) (Piece, *file) {
	p := Piece{Index: int(key & (proofBit - 1)), Proof: key&proofBit != 0}
	for _, st := range fs.order {
		p.Root = st.desc.Root
		if p.key(fs.env.Config.Salt) == key && fs.receivesByRadio(st) && p.leaf() < st.have.Len() {
			return p, st
		}
	}
	return p, nil
}

// leaf is the piece itself, or the first leaf that it proves.
func (p Piece) leaf() int {
	if p.Proof {
		return p.Index * blob.GroupLeaves
	}
	return p.Index
}

// receivesByRadio reports whether this node's schedule lets a file arrive on a channel. A restriction
// that came with the file does not count, as on links: its sender may have lifted it since.
func (fs *Table) receivesByRadio(st *file) bool {
	return st.have != nil && fs.rules[st.desc.Root].Rule.Allows(steer.Radio, fs.minute)
}

// onRadio reports whether the schedules let a file leave on a channel.
func (fs *Table) onRadio(st *file) bool {
	return fs.receivesByRadio(st) && fs.rules[st.desc.Root].Passed.Takes(steer.Radio)
}

// has reports whether a piece is on disk. A leaf is there only with its proof.
func (st *file) has(p Piece) bool {
	if p.Proof {
		return st.have.Next(p.leaf()) < min(p.leaf()+blob.GroupLeaves, st.have.Len())
	}
	return st.have.Has(p.Index)
}

func (st *file) lacks(p Piece) bool {
	if p.Proof {
		return !st.proven[p.Index] && !st.has(p)
	}
	_, coming := st.writing[p.Index]
	return !coming && !st.has(p)
}

// proofOf names the proof that a leaf needs.
func (p Piece) proofOf() Piece { return Piece{p.Root, p.Index / blob.GroupLeaves, true} }

// fetchesByChannel reports whether a file is wanted here or by a neighbour, there is room
// for it, and neither a link nor a faster channel brings it.
func (fs *Table) fetchesByChannel(st *file, on Channel, now step.Time) bool {
	if st == nil || !fs.receivesByRadio(st) || st.have.Full() || fs.halted(st, now) || len(st.busy) > 0 || fs.comesFaster(st, on, now) {
		return false
	}
	asked := func(l *link.Link) bool { return fs.on(l).needs[st.desc.Root] }
	wanted := fs.wanted(st) || fs.links.Any(asked)
	return wanted && (st.own || fs.used+fs.pendingBytes()+blob.LeafSize <= fs.env.Limits.BlobBytes)
}

// MissingPieces lists what to request on a channel, the most urgent file first. For a file that makes no progress, one
// piece is enough to find a source. Unless only is nil, it has the files that count, as Confirmed does.
func (fs *Table) MissingPieces(now step.Time, on Channel, only map[broadcast.Key]bool) (keys []broadcast.Key) {
	wanted := slices.DeleteFunc(slices.Clone(fs.order), func(st *file) bool {
		return !fs.fetchesByChannel(st, on, now) || only != nil && !only[Piece{Root: st.desc.Root}.key(fs.env.Config.Salt)]
	})
	slices.SortFunc(wanted, func(a, b *file) int { // all hearers choose the same among equals
		return cmp.Or(a.rank().Compare(b.rank()), bytes.Compare(a.desc.Root[:], b.desc.Root[:]))
	})
	for _, st := range fs.takeTurns(wanted, now) {
		if len(keys) >= 12*PieceWindow {
			break
		}
		most := len(keys) + 1
		if len(keys) == 0 || fs.links.OnChannel(st.channel.source) {
			most += PieceWindow
		}
		for i := st.have.NextMissing(0); i < st.have.Len() && len(keys) < most; i = st.have.NextMissing(i + 1) {
			leaf := Piece{Root: st.desc.Root, Index: i}
			for _, p := range []Piece{leaf.proofOf(), leaf} {
				if key := p.key(fs.env.Config.Salt); st.lacks(p) && !slices.Contains(keys, key) {
					keys = append(keys, key)
				}
			}
		}
	}
	return keys
}

// takeTurns removes the files that no neighbour serves from a list, except those whose turn it is.
func (fs *Table) takeTurns(files []*file, now step.Time) []*file {
	turns := map[*file]int{}
	for _, st := range files {
		needed := now < st.since.Add(unservedAfter) || now < st.channel.relay
		if !needed && !fs.links.OnChannel(st.channel.source) {
			turns[st] = len(turns) / maxUnserved
		}
	}
	if len(turns) <= maxUnserved {
		return files
	}
	count := (len(turns) + maxUnserved - 1) / maxUnserved
	current := int(time.Duration(now)/unservedTurn) % count
	return slices.DeleteFunc(files, func(st *file) bool {
		turn, unserved := turns[st]
		return unserved && turn != current
	})
}

// ChannelKey returns the key of the first leaf of the file in a slot.
func (fs *Table) ChannelKey(slot uint32) broadcast.Key {
	return Piece{Root: fs.bySlot[slot]}.key(fs.env.Config.Salt)
}

// Confirmed returns the files that a packet radio may carry, by the keys of their first leaves:
// those confirmed on this node, and other nodes' files that a neighbour has offered.
func (fs *Table) Confirmed(here []blob.Root, offered []broadcast.Key) map[broadcast.Key]bool {
	keys := map[broadcast.Key]bool{}
	for _, st := range fs.order {
		key := Piece{Root: st.desc.Root}.key(fs.env.Config.Salt)
		if fs.onRadio(st) && (slices.Contains(here, st.desc.Root) || !st.own && slices.Contains(offered, key)) {
			keys[key] = true
		}
	}
	return keys
}

// Relay downloads a file for a while, because a neighbour on a channel requested a piece of it.
func (fs *Table) Relay(key broadcast.Key) {
	_, st := fs.piece(key)
	if st == nil || !fs.onRadio(st) {
		return
	}
	fetched := fs.wanted(st)
	st.channel.relay = fs.env.Now.Add(relayFor)
	if !fetched {
		fs.findSources(st)
	}
}

// Relaying reports whether the file in a slot is being downloaded for a neighbour on a channel.
func (fs *Table) Relaying(slot uint32) bool {
	root, ok := fs.bySlot[slot]
	return ok && fs.env.Now < fs.byRoot[root].channel.relay && !fs.Complete(slot)
}

// Fetches reports whether this node has or downloads the file in a slot.
func (fs *Table) Fetches(slot uint32) bool {
	root, ok := fs.bySlot[slot]
	return ok && fs.wanted(fs.byRoot[root])
}

// WantsPiece reports whether a piece that is on the air should be received.
func (fs *Table) WantsPiece(key broadcast.Key, on Channel, now step.Time) bool {
	p, st := fs.piece(key)
	return fs.fetchesByChannel(st, on, now) && st.lacks(p)
}

// PieceRequested records a node's request, and describes the piece if it is on disk.
func (fs *Table) PieceRequested(key broadcast.Key, by identity.NodeID) (broadcast.Item, bool) {
	p, st := fs.piece(key)
	if st == nil || !fs.onRadio(st) || !st.has(p) {
		return broadcast.Item{}, false
	}
	st.downloader(by)
	// Within a precedence the shorter file goes first, as on links.
	rank := 64*uint8(st.prec) + 63 - uint8(min(slices.Index(fs.order, st), 63))
	return broadcast.Item{Key: key, Size: blob.LeafSize, Class: broadcast.File, Queue: broadcast.File, Rank: rank}, true
}

// SendPiece resolves a piece that is about to be broadcast, and reports whether it is on disk.
// It counts as progress for every downloader on the channel.
func (fs *Table) SendPiece(key broadcast.Key, now step.Time) (p Piece, ok bool) {
	p, st := fs.piece(key)
	ok = st != nil && fs.onRadio(st) && st.has(p)
	if !ok || p.Proof {
		return p, ok
	}
	for _, t := range st.downloaders {
		if sent := min(uint64(p.Index+1)*blob.LeafSize, st.desc.Length); fs.links.OnChannel(t.id) && sent > t.meter.Bytes() {
			t.meter.Note(time.Duration(now), sent)
		}
	}
	return p, true
}

// ScreenPiece resolves a received piece. It is not ok if the file is unknown or the sender
// is banned, and early if it is a leaf whose proof is missing.
func (fs *Table) ScreenPiece(key broadcast.Key, from identity.NodeID, now step.Time) (p Piece, early, ok bool) {
	p, st := fs.piece(key)
	ok = st != nil && !st.bans(from, now)
	return p, ok && !p.Proof && st.lacks(p.proofOf()), ok
}

// StorePiece writes a piece from a channel. If it came from one sender alone, that node is
// banned should it be corrupt.
func (fs *Table) StorePiece(p Piece, sender identity.NodeID, sole bool, t step.Token) {
	st := fs.byRoot[p.Root]
	if st == nil || st.have == nil || p.leaf() >= st.have.Len() || !st.lacks(p) || !p.Proof && st.lacks(p.proofOf()) {
		fs.env.Free(t)
		return
	}
	var from *link.Peer
	st.channel.source = sender
	if sole {
		from = fs.links.PeerOf(sender)
	}
	if p.Proof {
		st.proven[p.Index], st.proving[p.Index] = true, from
		fs.env.Emit(step.WriteProof{Root: p.Root, Group: p.Index, Token: t})
		return
	}
	st.writing[p.Index] = from
	fs.env.Emit(step.WriteLeaf{Root: p.Root, Leaf: p.Index, Token: t})
}
