package store

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/store/internal/kv"
	"outrider/store/internal/segment"
)

// When the disk has damaged the index, keys are missing, and older values of
// others are back. Bundles, purge records, values and rows stand for
// themselves; everything else in the index follows from them and from the
// payload segments, and a rebuild makes it so.
//
// The store gets a new epoch, so that neighbours compare anew what is here, and
// what was lost comes again from those who have it.
type rebuild struct {
	s     *Store
	batch kv.Batch
	state state
	convs map[[32]byte]uint64 // user and conversation: order of the newest row
	err   error
}

// rebuildIndex does that and notes that it is done.
func (s *Store) rebuildIndex() error {
	if err := s.kv.Unsettle(); err != nil {
		return fmt.Errorf("store: rebuild the index: %w", translate(err))
	}
	r := &rebuild{s: s, state: newState(), convs: map[[32]byte]uint64{}}
	for _, step := range []func(){r.purges, r.bundles, r.indexes, r.rows, r.places, r.newest, r.segments, r.self, r.flush} {
		if step(); r.err != nil {
			return fmt.Errorf("store: rebuild the index: %w", translate(r.err))
		}
	}
	c := r.state.count
	s.o.Log.Warn("store: the index was damaged and was rebuilt; neighbours are asked for what is missing", "bundles", c.bundles, "rows", c.rows)
	return s.kv.Settled()
}

func (r *rebuild) set(key, value []byte) { r.batch.Set(bytes.Clone(key), value); r.spill() }
func (r *rebuild) delete(key []byte)     { r.batch.Delete(bytes.Clone(key)); r.spill() }

// spill writes what has gathered once it is much.
func (r *rebuild) spill() {
	if r.batch.Len() >= kv.MaxBatchOps/2 || r.batch.Size() >= kv.MaxBatch/2 {
		r.flush()
	}
}

func (r *rebuild) flush() {
	if r.err == nil && r.batch.Len() > 0 {
		r.err = r.s.kv.Write(&r.batch)
	}
	r.batch = kv.Batch{}
}

// each visits all keys of a kind.
func (r *rebuild) each(kind byte, visit func(p kv.Pair)) {
	for p, err := range r.s.kv.Scan(kv.Range{Prefix: []byte{kind}}) {
		if err != nil {
			r.err = errors.Join(r.err, err)
		}
		if r.err != nil {
			return
		}
		visit(p)
	}
}

// get returns a value as it was written last, nil if there is none.
func (r *rebuild) get(key []byte) []byte {
	v, err := r.s.kv.Get(key)
	if err != nil && !errors.Is(err, ErrNotFound) {
		r.err = errors.Join(r.err, err)
	}
	return v
}

func (r *rebuild) has(key []byte) bool {
	_, err := r.s.kv.Get(key)
	if err != nil && !errors.Is(err, ErrNotFound) {
		r.err = errors.Join(r.err, err)
	}
	return err == nil
}

// need sets a key without value that must be there.
func (r *rebuild) need(key []byte) {
	if !r.has(key) {
		r.set(key, nil)
	}
}

func (r *rebuild) purges() {
	r.each(prefixPurge, func(p kv.Pair) {
		purge, err := parsePurge(indexID(p.Key), p.Value)
		if err != nil {
			r.delete(p.Key)
			return
		}
		r.need(keyDue(purge.Meta.Due, duePurge, purge.ID()))
		r.state.count.purges++
		r.state.count.lastSeq = max(r.state.count.lastSeq, purge.Meta.Seq)
	})
}

// bundles drops records that cannot be read or were purged: an older value of
// their key is back.
func (r *rebuild) bundles() {
	r.each(prefixBundle, func(p kv.Pair) {
		rec, err := parseRecord(indexID(p.Key), p.Value)
		if err != nil || r.has(keyPurge(rec.ID)) {
			r.delete(p.Key)
			return
		}
		for _, key := range indexKeys(rec) {
			r.need(key)
		}
		c := &r.state.count
		c.bundles++
		c.payload += uint64(rec.PayloadLen)
		c.lastSeq = max(c.lastSeq, rec.Meta.Seq)
		if rec.PayloadLen > 0 {
			seg := r.state.segments[rec.place.Segment]
			seg.live += rec.frame()
			seg.end = max(seg.end, rec.place.Offset+rec.frame())
			r.state.segments[rec.place.Segment] = seg
		}
	})
}

// indexes drops the keys that lead to nothing.
func (r *rebuild) indexes() {
	for _, kind := range []byte{prefixDue, prefixPrecedence, prefixTag} {
		r.each(kind, func(p kv.Pair) {
			if len(p.Key) < 1+len(bundle.ID{}) || !r.leads(p.Key) {
				r.delete(p.Key)
			}
		})
	}
}

func (r *rebuild) leads(key []byte) bool {
	id := indexID(key)
	if key[0] == prefixDue && len(key) == 1+8+1+16 && key[9] == duePurge {
		purge, err := parsePurge(id, r.get(keyPurge(id)))
		return err == nil && bytes.Equal(key, keyDue(purge.Meta.Due, duePurge, id))
	}
	rec, err := parseRecord(id, r.get(keyBundle(id)))
	if err != nil || r.has(keyPurge(id)) {
		return false
	}
	for _, want := range indexKeys(rec) {
		if bytes.Equal(key, want) {
			return true
		}
	}
	return false
}

const rowKey = 1 + 16 + 16 + 8 + 16

// rows keeps one row for each message: the one its place names, if both are
// there.
func (r *rebuild) rows() {
	r.each(prefixRow, func(p kv.Pair) {
		if len(p.Key) != rowKey {
			r.delete(p.Key)
			return
		}
		user, conv := identity.UserID(p.Key[1:17]), [16]byte(p.Key[17:33])
		order, msg := rowOrder(p.Key), [16]byte(p.Key[len(p.Key)-16:])
		place := keyMessage(user, msg)
		if c, o, err := parseWhere(r.get(place)); err != nil {
			r.set(place, encodeWhere(conv, order))
			r.flush() // a second row of the message must see it
		} else if other := keyRow(user, c, o, msg); !bytes.Equal(other, p.Key) {
			if r.has(other) {
				r.delete(p.Key)
				return
			}
			r.set(place, encodeWhere(conv, order))
			r.flush()
		}
		r.state.count.rows++
		id := [32]byte(p.Key[1:33])
		r.convs[id] = max(r.convs[id], order)
	})
}

// places drops those that name no row.
func (r *rebuild) places() {
	r.each(prefixMessage, func(p kv.Pair) {
		if len(p.Key) == 1+16+16 {
			user, msg := identity.UserID(p.Key[1:17]), [16]byte(p.Key[17:])
			if conv, order, err := parseWhere(p.Value); err == nil && r.has(keyRow(user, conv, order, msg)) {
				return
			}
		}
		r.delete(p.Key)
	})
}

func (r *rebuild) newest() {
	r.each(prefixConv, func(p kv.Pair) {
		if len(p.Key) != 33 {
			r.delete(p.Key)
		} else if _, ok := r.convs[[32]byte(p.Key[1:])]; !ok {
			r.delete(p.Key)
		}
	})
	for id, order := range r.convs {
		r.set(append([]byte{prefixConv}, id[:]...), binary.BigEndian.AppendUint64(nil, order))
	}
}

// segments counts what is on the disk. One that no record names any more is
// kept on the shelf: without its records nobody can tell what it was.
func (r *rebuild) segments() {
	sizes, err := segment.Sizes(r.s.o.FS, r.s.payloadDir())
	if err != nil {
		r.err = err
		return
	}
	for n, size := range sizes {
		seg, ok := r.state.segments[n]
		if !ok {
			r.s.o.Shelf.Lose(filepath.Join(r.s.payloadDir(), segment.Name(n)), "holds payloads of mail whose records were lost: set aside")
			continue
		}
		seg.end = max(seg.end, size) // nothing is written over what may be a payload
		r.state.segments[n] = seg
	}
	for n, seg := range r.state.segments {
		seg.live = min(seg.live, seg.end)
		r.state.segments[n] = seg
	}
	r.each(prefixSegment, func(p kv.Pair) {
		if len(p.Key) != 5 {
			r.delete(p.Key)
		} else if _, ok := r.state.segments[binary.BigEndian.Uint32(p.Key[1:])]; !ok {
			r.delete(p.Key)
		}
	})
}

// seqGap is more than the agent hands out between two commits of the index:
// numbers that were lost with their bundles are not given again.
const seqGap = 1 << 20

func (r *rebuild) self() {
	var epoch [8]byte
	rand.Read(epoch[:])
	r.set(keyVersion, []byte{formatVersion})
	r.set(keyEpoch, epoch[:])
	r.state.count.lastSeq += seqGap
	r.state.put(&r.batch)
}
