package mesh

import (
	"encoding/binary"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/mesh/routing"
)

const (
	maxPeers = 4096 // neighbours remembered
	maxShun  = 4096 // ids that are not requested from one neighbour
	shunSecs = 1800 // for so long: the cause may be temporary
	maxBlame = 64   // protocol violations after which a link is closed
)

// A peer is what this node remembers of a neighbour between contacts.
type peer struct {
	id       identity.NodeID
	index    uint16           // position in the table
	links    int              // that are up
	together routing.Together // recent time in contact

	// Its quotas.
	bytes   int64     // stored bytes charged to it
	entries int       // index entries charged to it
	buckets [4]bucket // rate limits by precedence

	// How far its bundles have been offered to this node.
	cursor      cursor
	savedCursor cursor // as on disk

	// The tags that it serves.
	tags     []uint32 // hashes, ascending
	allTags  bool     // it takes everything
	archive  bool     // some are an archive user's
	toldTags uint64   // version of our tags that it remembers from its last link

	sieve   sieve
	avoided map[uint64]Time // short ids not to request from it, and until when
}

// A cursor records how far a peer's bundles are known, in the peer's arrival numbers.
type cursor struct {
	epoch [8]byte
	seq   uint64 // reconciled scopes: everything up to here was offered
	spray uint64 // the same of sprayed bundles
}

// marshal returns the stored form.
func (c cursor) marshal() []byte {
	b := append([]byte(nil), c.epoch[:]...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, c.seq), c.spray)
}

// parseCursor decodes the stored form. Anything else gives the zero cursor.
func parseCursor(b []byte) (c cursor) {
	if len(b) == 24 {
		copy(c.epoch[:], b)
		c.seq, c.spray = binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])
	}
	return c
}

// CursorKey is the store's key of a peer's cursor; the value goes into PeerUp.
func CursorKey(id identity.NodeID) string { return "mesh/cursor/" + id.String() }

// peerOf finds or creates the record of a neighbour. A full table reuses a record that has no
// link and no bundles, or returns nil.
func (t *linkTable) peerOf(id identity.NodeID) *peer {
	if p := t.byPeer[id]; p != nil {
		return p
	}
	p := &peer{id: id}
	if len(t.peers) < maxPeers {
		p.index = uint16(len(t.peers))
		t.peers = append(t.peers, p)
	} else {
		i := slices.IndexFunc(t.peers[1:], func(q *peer) bool { return q.entries == 0 && q.links == 0 && q.index != t.core })
		if i < 0 {
			return nil
		}
		delete(t.byPeer, t.peers[i+1].id)
		p.index = uint16(i + 1)
		t.peers[i+1] = p
	}
	t.byPeer[id] = p
	return p
}

// bitsOf returns the bits of all links to a neighbour.
func (t *linkTable) bitsOf(p *peer) (bits uint64) {
	for l := range t.all() {
		if l.peer == p {
			bits |= l.bit
		}
	}
	return bits
}

// avoid stops requests for an id to a neighbour for a while, because it could not deliver a
// valid copy.
func (t *linkTable) avoid(p *peer, short uint64) {
	if p.avoided == nil || len(p.avoided) >= maxShun {
		p.avoided = map[uint64]Time{} // a wrong guess costs one request
	}
	p.avoided[short] = t.env.now.Add(shunSecs * time.Second)
}

// avoided reports whether an id must not be requested from a neighbour now.
func (t *linkTable) avoided(p *peer, short uint64) bool { return t.env.now < p.avoided[short] }

// serves reports whether the neighbour has advertised the tag with this hash.
func (p *peer) serves(hash uint32) bool {
	if p.allTags {
		return true
	}
	if !p.sieve.passes(hash) {
		return false
	}
	_, ok := slices.BinarySearch(p.tags, hash)
	return ok
}

// setTags replaces the neighbour's tag hashes, which must be ascending.
func (p *peer) setTags(hashes []uint32) {
	p.tags, p.sieve = hashes, sieve{}
	for _, h := range hashes {
		p.sieve[h%256/64] |= 1 << (h % 64)
	}
}

// A sieve is a 256-bit Bloom filter with one hash. It avoids the binary search for most tags
// that a neighbour does not serve.
type sieve [4]uint64

func (s *sieve) passes(hash uint32) bool { return s[hash%256/64]&(1<<(hash%64)) != 0 }

// saveCursor writes a peer's cursor if it moved.
func (rc *reconciler) saveCursor(p *peer) {
	if p.cursor == p.savedCursor {
		return
	}
	p.savedCursor = p.cursor
	rc.idx.commit(func(error) {}, PutValue{CursorKey(p.id), p.cursor.marshal()})
}

// penalize counts a protocol violation by the neighbour, and hangs up after too many.
func (l *link) penalize(r Reason) {
	l.env.drop(r)
	l.faults++
	if l.faults == maxBlame {
		l.hangup("too many faults: " + string(r))
	}
}
