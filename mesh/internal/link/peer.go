package link

import (
	"encoding/binary"
	"slices"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/mesh/internal/step"
	"outrider/mesh/routing"
)

const (
	maxPeers   = 4096 // neighbours remembered
	maxAvoided = 4096 // ids that are not requested from one neighbour
	avoidSecs  = 1800 // for so long: the cause may be temporary
)

// A Peer is what this node remembers of a neighbour between contacts.
type Peer struct {
	ID       identity.NodeID
	Index    uint16           // position in the table
	Links    int              // that are up
	Together routing.Together // recent time in contact

	// Its quotas.
	Bytes   int64     // stored bytes charged to it
	Entries int       // index entries charged to it
	Buckets [4]Bucket // rate limits by precedence

	// How far its bundles have been offered to this node.
	Cursor      Cursor
	SavedCursor Cursor // as on disk

	// The tags that it serves.
	Tags     []uint32 // hashes, ascending
	AllTags  bool     // it takes everything
	Archive  bool     // some are an archive user's
	ToldTags uint64   // version of our tags that it remembers from its last link

	sieve   sieve
	avoided map[uint64]avoidance // short ids not to request from it, and until when
}

// Peer returns the peer with an index. Index 0 is this node.
func (t *Table) Peer(index uint16) *Peer { return t.peers[index] }

// Others returns all remembered neighbours.
func (t *Table) Others() []*Peer { return t.peers[1:] }

// SetCore makes this node a gateway, with the given neighbour standing for the core.
func (t *Table) SetCore(id identity.NodeID) {
	if p := t.PeerOf(id); p != nil {
		t.core = p.Index
	}
}

// IsGateway reports whether a neighbour stands for the core.
func (t *Table) IsGateway() bool { return t.core != 0 }

// IsCore reports whether the peer with an index stands for the core.
func (t *Table) IsCore(index uint16) bool { return t.core != 0 && index == t.core }

// PeerOf finds or creates the record of a neighbour. A full table reuses a record that has no
// link and no bundles, or returns nil.
func (t *Table) PeerOf(id identity.NodeID) *Peer {
	if p := t.byPeer[id]; p != nil {
		return p
	}
	p := &Peer{ID: id}
	if len(t.peers) < maxPeers {
		p.Index = uint16(len(t.peers))
		t.peers = append(t.peers, p)
	} else {
		i := slices.IndexFunc(t.peers[1:], func(q *Peer) bool { return q.Entries == 0 && q.Links == 0 && q.Index != t.core })
		if i < 0 {
			return nil
		}
		delete(t.byPeer, t.peers[i+1].ID)
		p.Index = uint16(i + 1)
		t.peers[i+1] = p
	}
	t.byPeer[id] = p
	return p
}

// Demote charges a neighbour's rate limit, and reports whether the bundle exceeds it and must
// be served as ROUTINE.
func (t *Table) Demote(p *Peer, prec bundle.Precedence, size int) bool {
	var r step.Rate
	switch prec {
	case bundle.Flash:
		r = t.env.Limits.Flash
	case bundle.Immediate:
		r = t.env.Limits.Immediate
	case bundle.Priority:
		r = t.env.Limits.Priority
	default:
		return false
	}
	if p.Buckets[prec].Take(t.env.Now, r, int64(size)) {
		return false
	}
	t.env.Count.Demoted++
	return true
}

// Avoid stops requests for an id to a neighbour for a while, because it could not deliver a
// valid copy.
func (t *Table) Avoid(p *Peer, short uint64) { t.avoid(p, short, false) }

// AvoidUntilOffered is Avoid for an id that the neighbour lacks now but may get later.
func (t *Table) AvoidUntilOffered(p *Peer, short uint64) { t.avoid(p, short, true) }

// Offered ends AvoidUntilOffered.
func (p *Peer) Offered(short uint64) {
	if p.avoided[short].endsOnOffer {
		delete(p.avoided, short)
	}
}

type avoidance struct {
	until       step.Time
	endsOnOffer bool
}

func (t *Table) avoid(p *Peer, short uint64, endsOnOffer bool) {
	if p.avoided == nil || len(p.avoided) >= maxAvoided {
		p.avoided = map[uint64]avoidance{} // a wrong guess costs one request
	}
	p.avoided[short] = avoidance{t.env.Now.Add(avoidSecs * time.Second), endsOnOffer}
}

// Avoided reports whether an id must not be requested from a neighbour now.
func (t *Table) Avoided(p *Peer, short uint64) bool { return t.env.Now < p.avoided[short].until }

// ClearAvoided allows every id to be requested from the neighbour again.
func (p *Peer) ClearAvoided() { p.avoided = nil }

// Serves reports whether the neighbour has advertised the tag with this hash.
func (p *Peer) Serves(hash uint32) bool {
	if p.AllTags {
		return true
	}
	if !p.sieve.passes(hash) {
		return false
	}
	_, ok := slices.BinarySearch(p.Tags, hash)
	return ok
}

// SetTags replaces the neighbour's tag hashes, which must be ascending.
func (p *Peer) SetTags(hashes []uint32) {
	p.Tags, p.sieve = hashes, sieve{}
	for _, h := range hashes {
		p.sieve[h%256/64] |= 1 << (h % 64)
	}
}

// A sieve is a 256-bit Bloom filter with one hash. It avoids the binary search for most tags
// that a neighbour does not serve.
type sieve [4]uint64

func (s *sieve) passes(hash uint32) bool { return s[hash%256/64]&(1<<(hash%64)) != 0 }

// A Cursor records how far a peer's bundles are known, in the peer's arrival numbers.
type Cursor struct {
	Epoch [8]byte
	Seq   uint64 // reconciled scopes: everything up to here was offered
	Spray uint64 // the same of sprayed bundles
}

// Marshal returns the stored form.
func (c Cursor) Marshal() []byte {
	b := append([]byte(nil), c.Epoch[:]...)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, c.Seq), c.Spray)
}

// ParseCursor decodes the stored form. Anything else gives the zero cursor.
func ParseCursor(b []byte) (c Cursor) {
	if len(b) == 24 {
		copy(c.Epoch[:], b)
		c.Seq, c.Spray = binary.BigEndian.Uint64(b[8:]), binary.BigEndian.Uint64(b[16:])
	}
	return c
}

// CursorKey is the store's key of a peer's cursor; the value goes into PeerUp.
func CursorKey(id identity.NodeID) string { return "mesh/cursor/" + id.String() }
