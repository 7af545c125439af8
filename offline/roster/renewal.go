package roster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// The lifetimes of the certificates that an admin issues. A network partition can delay a
// revocation but not an expiry, so no certificate lasts for ever.
const (
	UserLease = 365 * 24 * time.Hour
	NodeLease = 2 * 365 * 24 * time.Hour
)

// SignedAhead is the generation of the admin certificates that the root key signs in advance,
// so that each succeeds the previous one automatically. Any of them outranks the admin's first
// certificate.
const SignedAhead = 16

// Lease returns how long a certificate of a class may last when it is renewed.
func Lease(c identity.Class) time.Duration {
	if c == identity.ClassNode {
		return NodeLease
	}
	return UserLease
}

// ErrUnproven means that a renewal lacks proof that an admin admitted its holder.
var ErrUnproven = errors.New("a renewal without what it renews")

// The renewal key (identity.Certificate.Renews) is stored unencrypted on an admin's node. So
// its certificates are valid only for a holder whom a full admin or a used join link admitted
// before, with the same key, subject, generation and roles. The certificates that prove this
// are the renewal's "origin". A renewal carries its origin where other objects carry their
// issuers' certificates. Releases that do not know renewals skip them.

// Renewal returns the object that publishes certificate c. If the renewal key issued c, the
// object also carries the chain "origin", which proves that c's holder was admitted before.
func Renewal(c, issuer identity.Certificate, origin identity.Chain) Object {
	o := Certificate(identity.Chain{c, issuer})
	if issuer.Renews() && c.Key != issuer.Key {
		o.Chain = slices.Clone(origin)
	}
	return o
}

// origin returns the certificates that show who admitted o's holder: the one that an admin
// issued, or a provisional one together with its ticket, the certificate of the join link that
// issued it.
func (o *object) origin() identity.Chain {
	switch {
	case len(o.proof) > 0:
		return o.proof
	case o.chain.Provisional():
		return o.chain[:2]
	}
	return o.chain[:1]
}

// prove checks any renewal in an authenticated chain. If o itself is a renewal, prove returns
// o's verified origin.
func (r *Roster) prove(o *object, chain identity.Chain) (proof identity.Chain, err error) {
	at := len(chain) - 2
	if at < 0 || !chain[at+1].Renews() {
		return nil, nil
	}
	c := chain[at]
	switch {
	case c.Class == identity.ClassNode && c.Key == chain[at+1].Key:
		return nil, nil // the renewing node itself, which the root key has certified
	case at == 0:
		return r.proofOf(c, o.parents)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.state.userWithKey(c.UserID(), c.Key.ID()) == nil {
		return nil, &needError{onKey(c.Key.ID())} // the user's own object carries the proof
	}
	return nil, nil
}

// proofOf verifies the origin that came with a renewal. It ignores dates: the origin shows who
// was admitted, and need not be valid any more.
func (r *Roster) proofOf(c identity.Certificate, carried []identity.Chain) (proof identity.Chain, err error) {
	for _, p := range carried {
		proof = append(proof, p.Leaf())
	}
	if len(proof) == 0 || len(proof) > 2 {
		return nil, fmt.Errorf("%d certificates came with it: %w", len(proof), ErrUnproven)
	}
	first, last := proof[0], proof[len(proof)-1]
	switch {
	case first.Class != c.Class || first.Key != c.Key || first.Generation != c.Generation || first.Roles != c.Roles || !bytes.Equal(first.Subject, c.Subject):
		return nil, fmt.Errorf("it grants something else than before: %w", ErrUnproven)
	case first.Guest() || last.Class == identity.ClassDelegate && last.Guest():
		return nil, fmt.Errorf("a guest ends on the day that was set: %w", ErrUnproven)
	case c.NotAfter.Sub(c.NotBefore) > Lease(c.Class):
		return nil, fmt.Errorf("a lease of more than %v: %w", Lease(c.Class), ErrUnproven)
	}
	r.mu.RLock()
	admin := r.state.issuers[last.Issuer]
	r.mu.RUnlock()
	if admin == nil {
		return nil, &needError{onKey(last.Issuer)}
	}
	if admin.Leaf().Class != identity.ClassAdmin || admin.Leaf().Renews() {
		return nil, fmt.Errorf("no admin admitted it: %w", ErrUnproven)
	}
	if err := r.verifier.Authenticate(append(slices.Clone(proof), admin...)); err != nil {
		return nil, fmt.Errorf("%v: %w", err, ErrUnproven)
	}
	return proof, nil
}

// inTime checks the dates of a chain. A certificate that a node publishes automatically to
// extend an admission is accepted even if its start is in the future. A node with a fast clock
// may have published it early and thereby replaced its predecessor, and such a certificate
// admits nobody new.
func (r *register) inTime(chain identity.Chain) error {
	for i, c := range chain {
		extends := c.Class == identity.ClassAdmin && c.Generation >= SignedAhead || chain[i+1:].Leaf().Renews()
		if err := c.CheckTime(r.clock); err != nil && !(extends && errors.Is(err, identity.ErrNotYetValid)) {
			return err
		}
	}
	return nil
}

// A Place describes a member of the network: a user, node or archive user that an admin has
// admitted and nobody has revoked. A member keeps its Place when its certificate expires.
type Place struct {
	Cert   identity.Certificate // the valid one, or the last that was valid
	Name   string               // of a user, or of the user a node was issued for; may be empty
	Ends   time.Time            // the earliest expiry in its chain
	Origin identity.Chain       // for Renewal

	Provisional bool                 // it depends on a join link
	Ticket      identity.Certificate // that link's delegate certificate, if Provisional
	Conflict    bool                 // the link was used more than once, so an admin must decide
	Guest       bool                 // its end date is fixed
	By          identity.KeyID       // the key that issued Cert
	Inherited   bool                 // an invite-only admin issued the key under an older release (see Inherit); other nodes may refuse it until a full admin certifies it
}

// Places lists all members, nodes before users, each sorted by certificate. The order matters:
// a user's final certificate closes the join link, so the user's node must be confirmed first.
func (r *register) Places() (out []Place) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var nodes, users []Place
	for _, list := range r.state.nodes {
		if o := r.state.pick(list, r.state.stands); o != nil {
			p := r.place(o)
			p.Conflict = p.Provisional && r.redeemedTwice(p.Ticket)
			nodes = append(nodes, p)
		}
	}
	for id := range r.state.users {
		certs := r.standing(id)
		for _, o := range certs {
			p := r.place(o)
			p.Conflict, p.Inherited = len(certs) > 1, r.state.inherits(o)
			users = append(users, p)
		}
	}
	readers := map[string]*object{}
	for _, o := range r.state.objects {
		if o.Kind != KindCompliance || !r.state.stands(o) {
			continue
		}
		if best := readers[string(o.cert.Subject)]; best == nil || o.wins(best) {
			readers[string(o.cert.Subject)] = o
		}
	}
	for _, o := range readers {
		users = append(users, r.place(o))
	}
	for _, list := range [][]Place{nodes, users} {
		slices.SortFunc(list, func(a, b Place) int { return bytes.Compare(a.Cert.Raw(), b.Cert.Raw()) })
	}
	return append(nodes, users...)
}

// place describes an object's holder. The caller holds the lock.
func (r *register) place(o *object) Place {
	p := Place{Cert: o.cert, Ends: o.chain.Until(), Origin: o.origin(), Provisional: o.chain.Provisional(), Guest: o.cert.Guest(), By: o.cert.Issuer}
	if p.Provisional {
		p.Ticket = o.chain[1]
		p.Guest = p.Ticket.Guest()
	}
	if len(o.cert.Subject) == identity.SubjectSize {
		user := identity.UserID(o.cert.Subject)
		p.Name = r.nameOf(user)
		for _, u := range r.standing(user) {
			p.Guest = p.Guest || u.cert.Guest() // a guest's node ends with the guest
		}
	}
	return p
}

// redeemedTwice reports whether a join link was used for more than one node. The caller holds
// the lock.
func (r *register) redeemedTwice(ticket identity.Certificate) bool {
	nodes := map[identity.NodeID]bool{}
	for _, o := range r.state.lookup.nodesByTicket[ticket.Key.ID()] {
		if r.state.stands(o) {
			nodes[o.cert.NodeID()] = true
		}
	}
	return len(nodes) > 1
}

// stands reports whether an object is still authorised, ignoring its dates.
func (s *state) stands(o *object) bool {
	return !s.chainRevoked(o.chain) && !s.proofRevoked(o) && !s.ticketClosed(o.chain) && !s.usurps(o)
}

// pick returns the winning object among those for which the given function is true, or nil.
func (s *state) pick(list []*object, pass func(*object) bool) (best *object) {
	for _, o := range list {
		if pass(o) && (best == nil || o.wins(best)) {
			best = o
		}
	}
	return best
}

// Latest returns the latest start date of any certificate or prekey. A node that renews
// certificates compares its clock with that date: a clock that is far ahead of it may be wrong.
// Latest does not adjust any clock. It leaves out certificates and prekeys that the local node
// and its users have signed, because their dates come from the clock that is being checked.
func (r *register) Latest(localNode identity.KeyID, localUsers []identity.UserID) (t time.Time) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, o := range r.state.objects {
		at := o.cert.NotBefore
		if o.Kind == KindPrekey {
			at = o.prekey.NotBefore
		}
		if o.Kind != KindAdmin && o.signer != localNode && !slices.Contains(localUsers, o.holder) && at.After(t) {
			t = at
		}
	}
	return t
}

// Admin returns the newest known certificate of an admin key.
func (r *register) Admin(key identity.PublicKey) (identity.Certificate, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	c := r.state.issuers[key.ID()].Leaf()
	return c, c.Class == identity.ClassAdmin && c.Key == key
}

// Renewers returns the certificates of the unrevoked renewal keys, sorted by key.
func (r *register) Renewers() (out []identity.Certificate) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, chain := range r.state.issuers {
		if chain.Leaf().Renews() && !r.state.chainRevoked(chain) {
			out = append(out, chain.Leaf())
		}
	}
	sortCertificates(out)
	return out
}
