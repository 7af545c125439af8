package kv

import (
	"bytes"
	"encoding/binary"
	"maps"
	"slices"
)

// manifestHead starts Badger's MANIFEST file, which lists the live tables. Sizes are in bytes:
//
//	head: "Bdgr" 0 0, version 2
//	each change set: length 4, CRC-32C 4, a protobuf list of changes
//
// A change creates or deletes a table. Its fields are table ID, operation and level.
const manifestHead = "Bdgr\x00\x00\x00\x08"

// A manifest maps the ID of each live table to its level in the LSM tree.
type manifest map[uint64]uint64

// A manifestState is the condition in which a manifest was found.
type manifestState int

const (
	manifestIntact   manifestState = iota
	manifestRepaired               // a changed byte was corrected in the parsed buffer
	manifestTorn                   // it ends inside a change set, after a crash or a truncation
	manifestBroken                 // a change set is unreadable
)

// parseManifest parses a manifest, correcting single changed bytes in raw.
func parseManifest(raw []byte) (manifest, manifestState) {
	m, found := manifest{}, manifestIntact
	if !bytes.HasPrefix(raw, []byte(manifestHead)) {
		if len(raw) < len(manifestHead) || !repairHead(raw[:len(manifestHead)]) {
			return m, manifestBroken
		}
		found = manifestRepaired
	}
	first := len(manifestHead)
	for at := first; at < len(raw); {
		if at+8 > len(raw) {
			return m, manifestTorn
		}
		set, changed, fits := manifestSet(raw[at:])
		if !fits || len(set) == 0 && set != nil && at > first || !m.apply(set) { // only the first set of a new manifest is empty
			return m, manifestBroken
		}
		if set == nil {
			return m, manifestTorn
		}
		if changed {
			found = manifestRepaired
		}
		at += 8 + len(set)
	}
	return m, found
}

// repairHead overwrites b with manifestHead, and reports whether exactly one byte differed.
func repairHead(b []byte) bool {
	wrong := 0
	for i := range b {
		if b[i] != manifestHead[i] {
			wrong++
		}
	}
	copy(b, manifestHead)
	return wrong == 1
}

// manifestSet returns the change set at the start of b, or nil if b ends before the set does.
// The second result reports that a byte was corrected. The third is false if the set is damaged
// beyond repair.
func manifestSet(b []byte) (set []byte, changed, ok bool) {
	n, sum := int64(binary.BigEndian.Uint32(b)), binary.BigEndian.Uint32(b[4:])
	rest := b[8:]
	if n <= int64(len(rest)) {
		if crcOf(rest[:n]) == sum {
			return rest[:n:n], false, true
		}
		if repairStoredCRC(rest[:n], b[4:8]) || repairByCRC(rest[:n], sum) {
			return rest[:n:n], true, true
		}
	}
	for bit := range 32 { // the length may be what changed
		other := n ^ 1<<bit
		if other <= int64(len(rest)) && crcOf(rest[:other]) == sum {
			binary.BigEndian.PutUint32(b, uint32(other))
			return rest[:other:other], true, true
		}
	}
	return nil, false, n > int64(len(rest))
}

// apply applies a protobuf change set to m, and reports whether it was well-formed.
func (m manifest) apply(set []byte) bool {
	for len(set) > 0 {
		n, used := binary.Uvarint(set[1:])
		if set[0] != 1<<3|2 || used <= 0 || n > uint64(len(set)-1-used) {
			return false
		}
		change := set[1+used : 1+used+int(n)]
		set = set[1+used+int(n):]
		var field [8]uint64
		for len(change) > 0 {
			v, used := binary.Uvarint(change[1:])
			if used <= 0 || change[0]&7 != 0 || change[0]>>3 >= 8 {
				return false
			}
			field[change[0]>>3] = v
			change = change[1+used:]
		}
		id := field[1]
		deleted := field[2] == 1
		level := field[3]
		if deleted {
			delete(m, id)
		} else {
			m[id] = level
		}
	}
	return true
}

// encode returns a MANIFEST file that lists the tables of m in one change set.
func (m manifest) encode() []byte {
	var set []byte
	for _, id := range slices.Sorted(maps.Keys(m)) {
		change := binary.AppendUvarint([]byte{1 << 3}, id)
		if level := m[id]; level > 0 {
			change = binary.AppendUvarint(append(change, 3<<3), level)
		}
		set = append(binary.AppendUvarint(append(set, 1<<3|2), uint64(len(change))), change...)
	}
	out := binary.BigEndian.AppendUint32([]byte(manifestHead), uint32(len(set)))
	return append(binary.BigEndian.AppendUint32(out, crcOf(set)), set...)
}

// newerTables returns the tables on disk that were created after all listed ones.
func (m manifest) newerTables(onDisk map[uint64]bool) (ids []uint64) {
	var last uint64
	for id := range m {
		last = max(last, id)
	}
	for id := range onDisk {
		if id > last {
			ids = append(ids, id)
		}
	}
	return ids
}

// allOnDisk reports whether all listed tables exist.
func (m manifest) allOnDisk(onDisk map[uint64]bool) bool {
	for id := range m {
		if !onDisk[id] {
			return false
		}
	}
	return true
}
