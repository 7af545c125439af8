package carry

import (
	"crypto/sha256"
	"slices"

	"outrider/mesh/blob"
	"outrider/mesh/bundle"
)

// state is the in-memory index of a drive, built by replaying its logs. Bundle payloads and
// blob leaves (file chunks) stay on the drive.
type state struct {
	bundles          map[bundle.ID]*Record
	purges           map[bundle.ID]*Purge // proofs that a bundle may be deleted
	values           map[string][]byte
	blobs            map[blob.Root]*blobState
	leaves           int   // total leaves of all blobs, present or not
	liveBytes        int64 // approximate bytes of log that are still needed
	snapshotComplete bool  // the snapshot's end marker was read
	fromSnapshot     bool  // the state began with a snapshot, a log that replaces all earlier logs
}

// blobState tracks which leaves and Merkle proofs of one blob are on the drive.
type blobState struct {
	desc          blob.Descriptor
	proofs        map[int]opLocation // by group of leaves
	have          *blob.Bitmap       // leaves that are durable
	pendingLeaves []int              // leaves written since the last sync
	pendingProofs map[int][]byte     // verified since the last sync, and not yet in the log
}

func newState() *state {
	return &state{
		bundles: map[bundle.ID]*Record{}, purges: map[bundle.ID]*Purge{}, values: map[string][]byte{}, blobs: map[blob.Root]*blobState{},
	}
}

// check reports whether the operation is well formed. Drives are untrusted, so operations are
// checked when read as well as when written.
func (op Op) check() bool {
	if len(op.Meta) > MaxMeta {
		return false
	}
	switch op.Kind {
	case KindBundle:
		b, err := bundle.Parse(op.Data)
		return err == nil && len(op.Key) == 16 && b.ID() == bundle.ID(op.Key)
	case KindPurge:
		r, err := bundle.ParsePurgeRecord(op.Data)
		return err == nil && len(op.Key) == 16 && r.ID() == bundle.ID(op.Key)
	case KindMeta, KindDrop, KindDropPurge:
		return len(op.Key) == 16
	case KindValue:
		return len(op.Key) > 0 && len(op.Key) <= MaxKey && len(op.Data) <= MaxValue
	case kindBlob:
		d, err := blob.ParseDescriptor(op.Data)
		return err == nil && len(op.Key) == len(d.Root) && blob.Root(op.Key) == d.Root
	case kindProof, kindLeaves, kindLostLeaf, kindDropBlob:
		return len(op.Key) == blob.HashSize
	case kindSnapshot, kindSnapshotEnd:
		return true
	}
	return false // a kind from a later version is skipped
}

// apply updates the state with the operation stored at the given location. It ignores invalid
// operations.
func (s *state) apply(at opLocation, op Op) {
	if !op.check() {
		return
	}
	switch op.Kind {
	case KindBundle:
		s.putBundle(at, op)
	case KindMeta:
		if r := s.bundles[bundle.ID(op.Key)]; r != nil {
			r.Meta = slices.Clone(op.Meta)
		}
	case KindDrop:
		if r := s.bundles[bundle.ID(op.Key)]; r != nil {
			s.liveBytes -= int64(r.at.length)
			delete(s.bundles, r.ID)
		}
	case KindPurge:
		r, _ := bundle.ParsePurgeRecord(op.Data)
		if id := bundle.ID(op.Key); s.hasRoom(s.purges[id] != nil) {
			s.purges[id] = &Purge{ID: id, Record: r, Meta: slices.Clone(op.Meta), raw: slices.Clone(op.Data)}
			s.liveBytes += int64(len(op.Data) + len(op.Meta))
		}
	case KindDropPurge:
		delete(s.purges, bundle.ID(op.Key))
	case KindValue:
		if len(op.Data) == 0 {
			delete(s.values, string(op.Key))
		} else if len(s.values) < MaxValues || s.values[string(op.Key)] != nil {
			s.values[string(op.Key)] = slices.Clone(op.Data)
		}
	case kindSnapshot:
		s.fromSnapshot = true
	case kindSnapshotEnd:
		s.snapshotComplete = true
	default:
		s.applyBlob(at, op)
	}
}

// hasRoom reports whether an entry can be stored. Replacing a known entry is always allowed.
func (s *state) hasRoom(known bool) bool { return known || len(s.bundles)+len(s.purges) < MaxEntries }

func (s *state) putBundle(at opLocation, op Op) {
	id := bundle.ID(op.Key)
	if !s.hasRoom(s.bundles[id] != nil) {
		return
	}
	b, _ := bundle.Parse(slices.Clone(op.Data))
	r := &Record{
		ID: id, Hop: b.Hop, Header: b.Header, PayloadHash: sha256.Sum256(b.Payload), Size: len(b.Payload), Meta: slices.Clone(op.Meta), at: at,
	}
	if b.Header.Kind == bundle.KindBlob {
		if d, err := blob.ParseDescriptor(b.Payload); err == nil {
			r.Blob = &d
		}
	}
	s.bundles[id] = r
	s.liveBytes += int64(at.length)
}

func (s *state) applyBlob(at opLocation, op Op) {
	root := blob.Root(op.Key)
	if op.Kind == kindBlob {
		d, _ := blob.ParseDescriptor(op.Data)
		n := d.Geometry().Leaves()
		if s.blobs[root] == nil && s.leaves+n <= MaxLeaves {
			s.blobs[root] = &blobState{desc: d, proofs: map[int]opLocation{}, pendingProofs: map[int][]byte{}, have: blob.NewBitmap(n)}
			s.leaves += n
		}
		return
	}
	b := s.blobs[root]
	if b == nil {
		return
	}
	switch op.Kind {
	case kindProof:
		if int64(op.First) < int64(b.desc.Geometry().Groups()) {
			b.proofs[int(op.First)] = at
			s.liveBytes += int64(at.length)
		}
	case kindLeaves:
		for i := uint64(op.First); i < uint64(op.First)+uint64(op.Count) && i < uint64(b.have.Len()); i++ {
			b.have.Set(int(i))
		}
	case kindLostLeaf:
		if int64(op.First) < int64(b.have.Len()) {
			b.have.Clear(int(op.First))
		}
	case kindDropBlob:
		delete(s.blobs, root)
		s.leaves -= b.have.Len()
	}
}
