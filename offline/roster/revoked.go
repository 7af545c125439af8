package roster

import (
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// Revocations name keys by 8-byte ids. With enough machines and years, an attacker can make a
// key with the same id as another. So a user's or device's own revocation applies only to the
// very key that signed it. An admin who revokes one of two keys with the same id adds a note
// that spares the other.
//
// A signer publishes its revocations as numbered sets. Each set must repeat all keys of the
// previous one.

// A revoker is one signer of revocations, with everything that it has ever revoked.
type revoker struct {
	signer    identity.PublicKey
	admin     bool                        // if false, it can revoke only itself
	appointed bool                        // an admin added after the founder, who cannot revoke admins
	number    uint64                      // highest number of its sets
	at        uint32                      // latest time of its sets, in minutes since 1970
	keys      map[identity.KeyID]bool     // ids of the revoked keys
	spared    map[identity.PublicKey]bool // keys that are not revoked, although their ids are in keys
	conflicts int                         // count of its sets that contradict the others
	sums      map[[32]byte]bool           // hashes of its revocation objects; true for those in conflict
	sets      []*object                   // those of the objects that added to it, for Proofs
}

func (by *revoker) has(sum [32]byte) bool {
	_, ok := by.sums[sum]
	return ok
}

// know indexes a key by its id.
func (s *state) know(key identity.PublicKey) {
	if id := key.ID(); !slices.Contains(s.keys[id], key) {
		s.keys[id] = append(s.keys[id], key)
	}
}

// namesakes returns the known keys that have one of the ids, except those for which isTarget is true.
func (s *state) namesakes(ids []identity.KeyID, isTarget func(identity.PublicKey) bool) (out []identity.PublicKey) {
	for _, id := range ids {
		for _, key := range s.keys[id] {
			if !isTarget(key) {
				out = append(out, key)
			}
		}
	}
	return out
}

// keyRevoked reports whether a valid revocation applies to key.
func (s *state) keyRevoked(key identity.PublicKey) bool {
	if len(s.revoked) == 0 || !s.revoked[key.ID()] { // a key's id costs a hash
		return false
	}
	for _, by := range s.revokers {
		if by.means(key) && !s.silenced(by) && !s.shielded(key, by) {
			return true
		}
	}
	return false
}

// means reports whether this signer's revocations name key, do not spare it, and come from an
// admin or from key itself.
func (by *revoker) means(key identity.PublicKey) bool {
	return by.keys[key.ID()] && !by.spared[key] && (by.admin || by.signer == key)
}

// chainRevoked reports whether any key of a chain is revoked. It is also true if the chain's
// admin is removed and the removal does not keep the certificate that this admin issued.
func (s *state) chainRevoked(c identity.Chain) bool {
	if last := len(c) - 1; last >= 0 && s.removed(c[last]) {
		if last == 0 || !s.kept[markOf(c[last-1])] {
			return true
		}
		c = c[:last]
	}
	return slices.ContainsFunc(c, func(cert identity.Certificate) bool { return s.keyRevoked(cert.Key) })
}

// standing classifies a revocation set against its signer's earlier sets.
type standing int

const (
	repeats   standing = iota // nothing new
	continues                 // the next set of a well-behaved signer
	conflicts                 // new keys under an old number, or keys left out
)

func (s *state) standingOf(o *object) standing {
	v, by := o.revoked, s.revokers[o.chain.Leaf().Key]
	switch {
	case by == nil:
		return continues
	case v.number <= by.number && v.within(by.keys):
		return repeats
	case v.number > by.number && v.covers(by.keys):
		return continues
	}
	return conflicts
}

// inConflict reports whether a set contradicts its signer's others.
func (s *state) inConflict(o *object) bool {
	if by := s.revokers[o.chain.Leaf().Key]; by != nil && by.has(o.sum) {
		return by.sums[o.sum]
	}
	return s.standingOf(o) == conflicts
}

// putRevocation applies a revocation set, and reports whether anything changed. Nothing is ever
// unrevoked, not even by the admin's own newer set that leaves a key out.
func (s *state) putRevocation(o *object) bool {
	v, signer := o.revoked, o.chain.Leaf()
	relation, by := s.standingOf(o), s.revokers[signer.Key]
	if by == nil {
		by = &revoker{
			signer: signer.Key, admin: signer.Class == identity.ClassAdmin, appointed: signer.Appointed(),
			keys: map[identity.KeyID]bool{}, sums: map[[32]byte]bool{},
		}
		s.revokers[signer.Key] = by
	}
	if by.has(o.sum) {
		return by.number == v.number && by.conflicts == 0 && by.spareMore(o.spared)
	}
	before := by.spared
	by.spare(o, relation)
	switch relation {
	case continues:
		by.number = v.number
		if by.conflicts == 0 {
			clear(by.sums)
			by.sets = nil
		}
	case conflicts:
		by.conflicts++
		by.number = max(by.number, v.number)
	}
	by.sums[o.sum] = relation == conflicts
	if relation != repeats {
		by.sets = append(by.sets, o)
	}
	by.at = max(by.at, v.at)
	s.barred++
	news := !maps.Equal(before, by.spared)
	for _, k := range v.keys {
		news = news || !by.keys[k]
		by.keys[k], s.revoked[k] = true, true
	}
	return news
}

// spareMore adds spared keys from the notes of a set that first arrived without its notes. That
// can happen because any node that carries a set can encrypt it again and leave the notes out.
// spareMore reports whether any key is new.
func (by *revoker) spareMore(keys map[identity.PublicKey]bool) (news bool) {
	all := maps.Clone(keys)
	for key := range keys {
		news = news || !by.spared[key]
	}
	if news {
		maps.Copy(all, by.spared)
		by.spared = all
	}
	return news
}

// spare updates the spared keys from the set o. A set that continues its signer's series
// replaces them. Among conflicting sets, a key stays spared only if every set that lists its id
// spares it.
func (by *revoker) spare(o *object, relation standing) {
	if relation == continues {
		by.spared = o.spared
	}
	if relation != conflicts {
		return
	}
	both := map[identity.PublicKey]bool{}
	for _, set := range []map[identity.PublicKey]bool{by.spared, o.spared} {
		for key := range set {
			id := key.ID()
			both[key] = (by.spared[key] || !by.keys[id]) && (o.spared[key] || !slices.Contains(o.revoked.keys, id))
		}
	}
	by.spared = both
}
