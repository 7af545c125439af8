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

// Admins lists the admins: the one who founded the network, and then the others sorted by key.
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

// Shielded reports whether a key belongs to an admin, or to an admin's node, that the admin with
// the given certificate may not revoke.
func (r *register) Shielded(key identity.PublicKey, by identity.Certificate) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.shielded(key, &revoker{appointed: by.Appointed()})
}

// shielded reports whether key belongs to an admin, or an admin's node, that the given signer
// of revocations may not revoke. That is so if either admin was appointed (added after the
// founder), unless the key's admin has been removed. Without this rule, one captured admin key
// could revoke all other admins.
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

// revokedByAdmins returns the sorted ids of the keys that were revoked by admins who are not
// removed, or by the root key's removal of an admin. It adds the ids in extra. With
// includeSelf, it also adds the keys that users and devices revoked themselves.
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
