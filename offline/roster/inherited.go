package roster

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// Release 2 let an admin who may only invite replace a user's key. Such a key is called
// inherited: it stays valid on a node that had it before its upgrade. The signer chooses a
// certificate's dates, so only the node's own record distinguishes it from one that arrived
// later.

// maxInherited bounds the record of inherited keys.
const maxInherited = 16384

// inheritance is the set of inherited keys, by grantOf.
type inheritance struct {
	keys map[[sha256.Size]byte]bool
	open bool // objects stored by an older release are being applied
}

// grantOf identifies what a certificate grants. It is the same for a provisional certificate,
// its confirmation and its renewals.
func grantOf(c identity.Certificate) [sha256.Size]byte {
	return sha256.Sum256(binary.BigEndian.AppendUint32(slices.Concat(c.Subject, c.Key[:]), c.Generation))
}

func (h *inheritance) has(c identity.Certificate) bool {
	return c.Generation > 1 && (h.open && len(h.keys) < maxInherited || h.keys[grantOf(c)])
}

func (s *state) inherits(o *object) bool { return s.invited(o) && s.inherited.has(o.cert) }

// Inherit keeps inherited keys valid. An inherited key is a user's replacement key that an
// admin who may only invite issued under an older release. Call Inherit before applying the
// stored objects, and call the returned function afterwards. That function returns a record.
// Store the record before any new object, and pass it to Inherit at every later start. A nil
// record means that an older release stored all the objects.
func (r *register) Inherit(record []byte) (done func() []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.changes.addEverybody()
	h := &r.state.inherited
	h.keys, h.open = map[[sha256.Size]byte]bool{}, record == nil
	for ; len(record) >= sha256.Size; record = record[sha256.Size:] {
		h.keys[[sha256.Size]byte(record)] = true
	}
	return func() []byte {
		r.mu.Lock()
		defer r.mu.Unlock()
		h.open = false
		r.state.changes.addEverybody()
		out := []byte{}
		for _, k := range slices.SortedFunc(maps.Keys(h.keys), func(a, b [sha256.Size]byte) int { return bytes.Compare(a[:], b[:]) }) {
			out = append(out, k[:]...)
		}
		return out
	}
}
