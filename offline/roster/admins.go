package roster

import (
	"bytes"
	"cmp"
	"slices"

	"outrider/mesh/identity"
)

// An Admin is an admin key that the root key has certified.
type Admin struct {
	Cert    identity.Certificate
	Boards  []identity.NodeID // the nodes known to hold the key
	Removed bool
}

// Admins lists the founder, and then the others by key.
func (r *register) Admins() (out []Admin) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var nodeCerts []identity.Certificate
	for _, chain := range r.state.issuers {
		switch c := chain.Leaf(); {
		case c.Board():
			nodeCerts = append(nodeCerts, c)
		case c.Class == identity.ClassAdmin:
			out = append(out, Admin{Cert: c, Removed: r.state.chainRevoked(chain)})
		}
	}
	sortCertificates(nodeCerts)
	for i, a := range out {
		for _, b := range nodeCerts {
			if b.BoardOf(a.Cert) {
				out[i].Boards = append(out[i].Boards, b.Key.NodeID())
			}
		}
	}
	slices.SortFunc(out, func(a, b Admin) int {
		return cmp.Or(cmp.Compare(a.Cert.Generation, b.Cert.Generation), bytes.Compare(a.Cert.Key[:], b.Cert.Key[:]))
	})
	return out
}

// Removed reports whether c is the certificate of a removed admin, or of a removed admin's node.
func (r *register) Removed(c identity.Certificate) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.removed(c)
}

// Shielded reports whether key is protected from revocation by the admin whose certificate is by.
func (r *register) Shielded(key identity.PublicKey, by identity.Certificate) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.shielded(key, &revoker{appointed: by.Appointed()})
}

// shielded reports whether key belongs to an admin or an admin's node that by may not revoke.
// Without this rule, one captured admin key could revoke all other admins.
func (s *state) shielded(key identity.PublicKey, by *revoker) bool {
	c := s.issuers[key.ID()].Leaf()
	return c.Class == identity.ClassAdmin && c.Key == key && (c.Appointed() || by.appointed) && !s.removed(c)
}

// severalAdmins reports whether any admin was appointed besides the founder.
func (s *state) severalAdmins() bool {
	for _, chain := range s.issuers {
		if chain.Leaf().Appointed() {
			return true
		}
	}
	return false
}

// revokedByAdmins returns the sorted ids of the keys revoked by removals and by admins who are
// not removed, plus extra. With includeSelf, it adds the keys that users and devices revoked
// themselves.
func (s *state) revokedByAdmins(includeSelf bool, extra ...identity.KeyID) []identity.KeyID {
	ids := slices.Clone(extra)
	for _, by := range s.revokers {
		if (by.admin || includeSelf) && !s.silenced(by) {
			for id := range by.keys {
				ids = append(ids, id)
			}
		}
	}
	slices.SortFunc(ids, compareKeyIDs)
	return slices.Compact(ids)
}

func joinIDs(ids []identity.KeyID) []byte {
	all := make([]byte, 0, 8*len(ids))
	for _, id := range ids {
		all = append(all, id[:]...)
	}
	return all
}
