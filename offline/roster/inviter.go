package roster

import (
	"slices"

	"outrider/mesh/identity"
)

// Whoever holds a user's newest key receives that user's messages. So an admin who may only
// invite cannot give a member another key, whether directly, by a join link or by a renewal.

func onlyInvites(admin identity.Certificate) bool {
	return admin.Generation == identity.Appointed && admin.Roles&identity.RoleAdmin != identity.RoleAdmin
}

// invited reports whether o is a user certificate that goes back to an invite-only admin.
func (s *state) invited(o *object) bool {
	if o.Kind != KindUser {
		return false
	}
	if n := len(o.proof); n > 0 {
		return onlyInvites(s.issuers[o.proof[n-1].Issuer].Leaf())
	}
	return onlyInvites(o.chain[len(o.chain)-1])
}

// otherKey reports whether the user of c has another key that satisfies pass, and that is
// confirmed or was made with a full admin's join link. A revoked key counts too, so that a
// revoked user cannot be brought back.
func (s *state) otherKey(c identity.Certificate, pass func(*object) bool) bool {
	return slices.ContainsFunc(s.users[c.UserID()], func(x *object) bool {
		return x.cert.Key != c.Key && !(x.chain.Provisional() && s.invited(x)) && !s.lost(x) && pass(x)
	})
}

// usurps reports whether o would replace such a key although its issuer lacks the role for
// that. o is then invalid, whichever of the two arrived first.
func (s *state) usurps(o *object) bool {
	return s.invited(o) && !s.inherits(o) && s.otherKey(o.cert, func(x *object) bool {
		return x.cert.Generation <= max(o.cert.Generation, 1) && (o.chain.Provisional() || !s.invited(x))
	})
}

// contests reports whether o is new, and an invite-only admin has confirmed another key of its
// user. Such admins choose the generation and date, so only the order of arrival shows which
// key came first.
func (s *state) contests(o *object) bool {
	if !s.invited(o) || s.inherits(o) {
		return false
	}
	known := s.userWithKey(o.cert.UserID(), o.cert.Key.ID())
	return (known == nil || known.chain.Provisional() || known.cert.Key != o.cert.Key) && s.otherKey(o.cert, s.invited)
}

// MayCertify reports whether nodes would accept it if the given admin confirmed or renewed
// certificate c.
func (r *register) MayCertify(admin, c identity.Certificate) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	o := &object{Kind: certificateKinds[c.Class], cert: c, chain: identity.Chain{c, admin}}
	return !r.state.usurps(o) && !r.state.contests(o)
}
