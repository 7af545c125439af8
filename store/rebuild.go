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

// A rebuild makes the index (the store's key-value database) consistent after disk damage,
// which can remove keys and bring back older values of others. Four kinds of entries are
// primary data: bundle records, purge records (which mark bundles as deleted), the values that
// callers store by name, and the rows of users' message history. Everything else in the index
// is derived again from them and from the segments, the files that hold the payloads.
//
// The store also gets a new epoch, the random identifier of its contents. Neighbours then
// reconcile from scratch, and send the lost bundles again.
type rebuild struct {
	s     *Store
	batch kv.Batch
	state state               // the counters and segment sizes, as recomputed so far
	convs map[[32]byte]uint64 // by user and conversation: the order (sort key) of the newest row
	err   error               // once set, the rebuild stops
}

// rebuildIndex runs a rebuild and then marks the index as consistent.
func (s *Store) rebuildIndex() error {
	if err := s.kv.Unsettle(); err != nil {
		return fmt.Errorf("store: rebuild the index: %w", translate(err))
	}
	if err := s.stopJournal(); err != nil {
		return err
	}
	r := &rebuild{s: s, state: newState(), convs: map[[32]byte]uint64{}}
	for _, step := range []func(){r.checkPurges, r.checkBundles, r.dropStaleIndexKeys, r.checkRows, r.dropStaleLocators, r.rebuildConversations, r.checkSegments, r.writeMetadata, r.flush} {
		step()
		if r.err != nil {
			return fmt.Errorf("store: rebuild the index: %w", translate(r.err))
		}
	}
	c := r.state.count
	s.o.Log.Warn("store: the index was damaged and was rebuilt; neighbours are asked for what is missing", "bundles", c.bundles, "rows", c.rows)
	return s.kv.Settled()
}

func (r *rebuild) set(key, value []byte) {
	r.batch.Set(bytes.Clone(key), value)
	r.flushIfLarge()
}

func (r *rebuild) delete(key []byte) {
	r.batch.Delete(bytes.Clone(key))
	r.flushIfLarge()
}

// flushIfLarge writes the batch once it reaches half of a batch's limits.
func (r *rebuild) flushIfLarge() {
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

// each visits all keys with the given prefix byte.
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

// get returns the stored value of key, or nil. It does not see the unflushed batch.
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

// ensureKey adds key, with an empty value, if it is missing.
func (r *rebuild) ensureKey(key []byte) {
	if !r.has(key) {
		r.set(key, nil)
	}
}

// checkPurges deletes unreadable purge records, and indexes and counts the others.
func (r *rebuild) checkPurges() {
	r.each(prefixPurge, func(p kv.Pair) {
		purge, err := parsePurge(indexID(p.Key), p.Value)
		if err != nil {
			r.delete(p.Key)
			return
		}
		r.ensureKey(keyDue(purge.Meta.Due, duePurge, purge.ID()))
		r.state.count.purges++
		r.state.count.lastSeq = max(r.state.count.lastSeq, purge.Meta.Seq)
	})
}

// checkBundles deletes bundle records that are unreadable, or that were purged and have
// reappeared. It indexes and counts the others.
func (r *rebuild) checkBundles() {
	r.each(prefixBundle, func(p kv.Pair) {
		rec, err := parseRecord(indexID(p.Key), p.Value)
		if err != nil || r.has(keyPurge(rec.ID)) {
			r.delete(p.Key)
			return
		}
		for _, key := range indexKeys(rec) {
			r.ensureKey(key)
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

// dropStaleIndexKeys deletes secondary index keys that match no record.
func (r *rebuild) dropStaleIndexKeys() {
	for _, kind := range []byte{prefixDue, prefixPrecedence, prefixTag} {
		r.each(kind, func(p kv.Pair) {
			if len(p.Key) < 1+len(bundle.ID{}) || !r.matchesRecord(p.Key) {
				r.delete(p.Key)
			}
		})
	}
}

// matchesRecord reports whether a secondary index key belongs to a stored bundle or purge record.
func (r *rebuild) matchesRecord(key []byte) bool {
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

// rowKeyLen is the length of a row's key: prefix, user, conversation, order and message ID.
const rowKeyLen = 1 + 16 + 16 + 8 + 16

// checkRows keeps one history row for each message. A message's locator, stored under
// keyMessage, points to its row. If a message has two rows, the locator decides. A missing or
// stale locator is rewritten.
func (r *rebuild) checkRows() {
	r.each(prefixRow, func(p kv.Pair) {
		if len(p.Key) != rowKeyLen {
			r.delete(p.Key)
			return
		}
		user, conv := identity.UserID(p.Key[1:17]), [16]byte(p.Key[17:33])
		order, msg := rowOrder(p.Key), [16]byte(p.Key[len(p.Key)-16:])
		locator := keyMessage(user, msg)
		if c, o, err := parseWhere(r.get(locator)); err != nil {
			r.set(locator, encodeWhere(conv, order))
			r.flush() // a second row of the message must see it
		} else if other := keyRow(user, c, o, msg); !bytes.Equal(other, p.Key) {
			if r.has(other) {
				r.delete(p.Key)
				return
			}
			r.set(locator, encodeWhere(conv, order))
			r.flush()
		}
		r.state.count.rows++
		id := [32]byte(p.Key[1:33])
		r.convs[id] = max(r.convs[id], order)
	})
}

// dropStaleLocators deletes message locators that point to no row.
func (r *rebuild) dropStaleLocators() {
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

// rebuildConversations rewrites each conversation's entry with the order of its newest row, and
// deletes the entries of conversations without rows.
func (r *rebuild) rebuildConversations() {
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

// checkSegments updates the accounting of payload segments from the files on disk. A segment to
// which no record refers is quarantined, because its payloads cannot be identified without
// their records.
func (r *rebuild) checkSegments() {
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
		seg.end = max(seg.end, size) // never overwrite bytes that may be a payload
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

// seqGap exceeds the number of sequence numbers that the store's caller, the bundle agent,
// assigns to bundles between two commits. Skipping that many ensures that the numbers of lost
// bundles are not reused.
const seqGap = 1 << 20

// writeMetadata writes a new epoch and the counters.
func (r *rebuild) writeMetadata() {
	var epoch [8]byte
	rand.Read(epoch[:])
	r.set(keyEpoch, epoch[:])
	r.state.count.lastSeq += seqGap
	r.state.put(&r.batch)
}
