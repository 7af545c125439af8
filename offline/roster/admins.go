package roster

import (
	"bytes"
	"cmp"
	"slices"

	"outrider/mesh/identity"
)

// An Admin is a key that the root key has certified to decide.
type Admin struct {
	Cert    identity.Certificate
	Boards  []identity.NodeID // where the key lies, as far as is known
	Removed bool
}

// Admins lists the founder, and then the others by key.
func (r *register) Admins() (out []Admin) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var boards []identity.Certificate
	for _, chain := range r.state.issuers {
		switch c := chain.Leaf(); {
		case c.Board():
			boards = append(boards, c)
		case c.Class == identity.ClassAdmin:
			out = append(out, Admin{Cert: c, Removed: r.state.chainRevoked(chain)})
		}
	}
	sortCertificates(boards)
	for i, a := range out {
		for _, b := range boards {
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

// Removed reports whether an admin's certificate, or a board's, has lost its say to a
// removal.
func (r *register) Removed(c identity.Certificate) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.removed(c)
}

// Shielded reports whether an admin's revocation of a key would not count.
func (r *register) Shielded(key identity.PublicKey, by identity.Certificate) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.state.shielded(key, &revoker{appointed: by.Appointed()})
}

// shielded reports whether a key is an admin's or a board's that a revoker has no say
// about. Else whoever captures one admin's key would put all others out.
func (s *state) shielded(key identity.PublicKey, by *revoker) bool {
	c := s.issuers[key.ID()].Leaf()
	return c.Class == identity.ClassAdmin && c.Key == key && (c.Appointed() || by.appointed) && !s.removed(c)
}

// severalAdmins reports whether anybody was appointed beside the founder.
func (s *state) severalAdmins() bool {
	for _, chain := range s.issuers {
		if chain.Leaf().Appointed() {
			return true
		}
	}
	return false
}

// revokedByAdmins returns the ids in the sets of admins who are not removed, and in
// removals, with others besides, ascending. With all, users' and devices' own count too.
func (s *state) revokedByAdmins(all bool, besides ...identity.KeyID) []identity.KeyID {
	ids := slices.Clone(besides)
	for _, by := range s.revokers {
		if (by.admin || all) && !s.silenced(by) {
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
