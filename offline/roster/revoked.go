package roster

import (
	"maps"
	"slices"

	"outrider/mesh/identity"
)

// Revocations name keys by ids of 8 bytes. With machines and years somebody can make
// a key that has the id of another's. So what a user or a device says about itself
// takes back the very key that signed it; and an admin who revokes one of two keys
// with one id says beside the revocation which is not meant.

// A revoker is one signer of revocations and all that it ever revoked.
type revoker struct {
	signer    identity.PublicKey
	admin     bool // else it revokes itself only
	appointed bool // has no say about admins
	number    uint64
	at        uint32
	keys      map[identity.KeyID]bool
	spared    map[identity.PublicKey]bool // have an id of keys and are not meant
	conflicts int
	sums      map[[32]byte]bool // of the objects that make it up; true for those in conflict
}

func (by *revoker) has(sum [32]byte) bool {
	_, ok := by.sums[sum]
	return ok
}

// know remembers a key by its id.
func (s *state) know(key identity.PublicKey) {
	if id := key.ID(); !slices.Contains(s.keys[id], key) {
		s.keys[id] = append(s.keys[id], key)
	}
}

// namesakes returns the known keys that have one of the ids and are not meant.
func (s *state) namesakes(ids []identity.KeyID, meant func(identity.PublicKey) bool) (out []identity.PublicKey) {
	for _, id := range ids {
		for _, key := range s.keys[id] {
			if !meant(key) {
				out = append(out, key)
			}
		}
	}
	return out
}

// keyRevoked reports whether a revocation that is known means this key.
func (s *state) keyRevoked(key identity.PublicKey) bool {
	id := key.ID()
	if !s.revoked[id] {
		return false
	}
	for _, by := range s.revokers {
		if by.means(key) && !s.silenced(by) && !s.shielded(key, by) {
			return true
		}
	}
	return false
}

func (by *revoker) means(key identity.PublicKey) bool {
	return by.keys[key.ID()] && !by.spared[key] && (by.admin || by.signer == key)
}

// chainRevoked reports whether any key of a chain is revoked, or its admin is removed
// and the removal does not keep what that admin issued.
func (s *state) chainRevoked(c identity.Chain) bool {
	if last := len(c) - 1; last >= 0 && s.removed(c[last]) {
		if last == 0 || !s.kept[markOf(c[last-1])] {
			return true
		}
		c = c[:last]
	}
	return slices.ContainsFunc(c, func(cert identity.Certificate) bool { return s.keyRevoked(cert.Key) })
}

// standing is how a revocation set relates to what its signer said before.
type standing int

const (
	repeats   standing = iota // nothing new
	continues                 // the next set of a well-behaved signer
	conflicts                 // new keys in an old number, or keys left out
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

// putRevocation adds to what is revoked; nothing ever takes away from it, not
// even an admin's own newer set that leaves a key out.
func (s *state) putRevocation(o *object) bool {
	v, signer := o.revoked, o.chain.Leaf()
	at, by := s.standingOf(o), s.revokers[signer.Key]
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
	by.spare(o, at)
	switch at {
	case continues:
		by.number = v.number
		if by.conflicts == 0 {
			clear(by.sums)
		}
	case conflicts:
		by.conflicts++
		by.number = max(by.number, v.number)
	}
	by.sums[o.sum] = at == conflicts
	by.at = max(by.at, v.at)
	s.barred++
	news := !maps.Equal(before, by.spared)
	for _, k := range v.keys {
		news = news || !by.keys[k]
		by.keys[k], s.revoked[k] = true, true
	}
	return news
}

// spareMore takes the notes of a set that was heard without them before: whoever
// carries a set can seal it again and leave them out. It reports whether any is new.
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

// spare takes over which keys a set does not mean. A signer's next set says it anew;
// of sets that contradict each other each spares the keys that it names.
func (by *revoker) spare(o *object, at standing) {
	if at == continues {
		by.spared = o.spared
	}
	if at != conflicts {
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
