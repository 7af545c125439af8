package roster

import (
	"slices"

	"outrider/mesh/identity"
)

// Whoever holds a user's newest key receives that user's messages. So an admin who may only
// invite gives no other key to a member: not directly, by a join link, or by a renewal.

func onlyInvites(admin identity.Certificate) bool {
	return admin.Generation == identity.Appointed && admin.Roles&identity.RoleAdmin != identity.RoleAdmin
}

// invited reports whether o is a user's certificate that goes back to such an admin.
func (s *state) invited(o *object) bool {
	if o.Kind != KindUser {
		return false
	}
	if n := len(o.proof); n > 0 {
		return onlyInvites(s.issuers[o.proof[n-1].Issuer].Leaf())
	}
	return onlyInvites(o.chain[len(o.chain)-1])
}

// otherKey reports whether the user of c has another key that passes, and is confirmed or was
// made with a full admin's join link. A revoked one counts: its user must not be brought back.
func (s *state) otherKey(c identity.Certificate, pass func(*object) bool) bool {
	return slices.ContainsFunc(s.users[c.UserID()], func(x *object) bool {
		return x.cert.Key != c.Key && !(x.chain.Provisional() && s.invited(x)) && !s.lost(x) && pass(x)
	})
}

// usurps reports whether o would replace such a key without the role for it. It
// then counts for nothing, whichever of the two came first.
func (s *state) usurps(o *object) bool {
	return s.invited(o) && !s.inherits(o) && s.otherKey(o.cert, func(x *object) bool {
		return x.cert.Generation <= max(o.cert.Generation, 1) && (o.chain.Provisional() || !s.invited(x))
	})
}

// contests reports whether o is new, and inviters have confirmed another key of its user.
// They choose generation and date, so only the order of arrival tells the first from the second.
func (s *state) contests(o *object) bool {
	if !s.invited(o) || s.inherits(o) {
		return false
	}
	known := s.userWithKey(o.cert.UserID(), o.cert.Key.ID())
	return (known == nil || known.chain.Provisional() || known.cert.Key != o.cert.Key) && s.otherKey(o.cert, s.invited)
}

// MayCertify reports whether nodes accept it if an admin confirms or renews a certificate.
func (r *register) MayCertify(admin, c identity.Certificate) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	o := &object{Kind: certificateKinds[c.Class], cert: c, chain: identity.Chain{c, admin}}
	return !r.state.usurps(o) && !r.state.contests(o)
}
