package roster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Leases: how long what an admin issues lasts. A lease that ends is the only
// revocation that a partition cannot hold up, so nothing is issued for ever.
const (
	UserLease = 365 * 24 * time.Hour
	NodeLease = 2 * 365 * 24 * time.Hour
)

// SignedAhead is the generation of an admin's certificates that the root key has
// signed before their time, so that each follows the one before by itself. Any
// of them outranks the first.
const SignedAhead = 16

// Lease returns how long a certificate of a class may last when it is renewed.
func Lease(c identity.Class) time.Duration {
	if c == identity.ClassNode {
		return NodeLease
	}
	return UserLease
}

// ErrUnproven: a renewal does not show whom an admin had admitted before.
var ErrUnproven = errors.New("a renewal without what it renews")

// The key that renews (identity.Certificate.Renews) lies open on a board. What
// it has signed counts only for a holder whom a full admin or a redeemed link
// has admitted before, with the same key, subject, generation and roles. A
// renewal carries the certificates that show this, where others carry their
// issuers: who knows no renewals skips them.

// Renewal returns the object that publishes a certificate. With one that the
// renewing key has signed it sends the origin of what is renewed.
func Renewal(c, issuer identity.Certificate, origin identity.Chain) Object {
	o := Certificate(identity.Chain{c, issuer})
	if issuer.Renews() && c.Key != issuer.Key {
		o.Chain = slices.Clone(origin)
	}
	return o
}

// origin returns the certificates that show who admitted the holder: an
// admin's, or that of a redeemed ticket with the ticket's own.
func (o *object) origin() identity.Chain {
	switch {
	case len(o.proof) > 0:
		return o.proof
	case o.chain.Provisional():
		return o.chain[:2]
	}
	return o.chain[:1]
}

// prove checks the renewals in an authenticated chain. It returns what o has to
// show for itself, if o is one.
func (r *Roster) prove(o *object, chain identity.Chain) (proof identity.Chain, err error) {
	at := len(chain) - 2
	if at < 0 || !chain[at+1].Renews() {
		return nil, nil
	}
	c := chain[at]
	switch {
	case c.Class == identity.ClassNode && c.Key == chain[at+1].Key:
		return nil, nil // the board that renews, which the root has certified
	case at == 0:
		return r.proofOf(c, o.parents)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.state.userWithKey(c.UserID(), c.Key.ID()) == nil {
		return nil, &needError{onKey(c.Key.ID())} // its own object shows it
	}
	return nil, nil
}

// proofOf verifies the origin that came with a renewal, whatever the date: it
// shows who was admitted, not that it still counts.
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

// inTime judges the dates of a chain. What a node publishes by itself to extend an
// admission counts as begun: by a fast clock it has replaced the certificate before it, and
// it admits nobody new.
func (r *register) inTime(chain identity.Chain) error {
	for i, c := range chain {
		extends := c.Class == identity.ClassAdmin && c.Generation >= SignedAhead || chain[i+1:].Leaf().Renews()
		if err := c.CheckTime(r.clock); err != nil && !(extends && errors.Is(err, identity.ErrNotYetValid)) {
			return err
		}
	}
	return nil
}

// A Place is what somebody has in the network: a user, a node or a reader of
// the archive whom an admin has admitted and nobody has revoked. It is there
// whether its certificate still counts or not.
type Place struct {
	Cert   identity.Certificate // the one that counts, or the last that did
	Name   string               // of a user, or of the user a node was issued for; may be empty
	Ends   time.Time            // when the first certificate of its chain ends
	Origin identity.Chain       // for Renewal

	Provisional bool                 // it stands on a join link
	Ticket      identity.Certificate // that link's, if so
	Conflict    bool                 // the link was used more than once: a person has to decide
	Guest       bool                 // ends on the day that was set
	By          identity.KeyID       // who issued it
	Inherited   bool                 // see Inherit: other nodes may refuse it until a full admin certifies it
}

// Places lists all places, nodes before users, each by key. The order matters:
// a user whose certificate closes a link needs a node that is confirmed.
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

// place describes an object's holder. The lock is held.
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

// redeemedTwice reports whether a link was used for more than one node. The
// lock is held.
func (r *register) redeemedTwice(ticket identity.Certificate) bool {
	n := 0
	for _, list := range r.state.nodes {
		if slices.ContainsFunc(list, func(o *object) bool {
			return o.chain.Provisional() && o.cert.Issuer == ticket.Key.ID() && r.state.stands(o)
		}) {
			n++
		}
	}
	return n > 1
}

// stands reports whether nobody has taken back what an object grants; its time
// may be over.
func (s *state) stands(o *object) bool {
	return !s.chainRevoked(o.chain) && !s.proofRevoked(o) && !s.ticketClosed(o.chain) && !s.usurps(o)
}

// pick returns the object that wins among those that pass.
func (s *state) pick(list []*object, pass func(*object) bool) (best *object) {
	for _, o := range list {
		if pass(o) && (best == nil || o.wins(best)) {
			best = o
		}
	}
	return best
}

// Latest returns the latest time that anybody has put a certificate's or a
// prekey's begin to: a clock that is far ahead of it may be wrong. Who renews
// asks; it moves no clock. What the asking node has signed is left out, and what its
// users have: they go by the clock in question.
func (r *register) Latest(self identity.KeyID, here []identity.UserID) (t time.Time) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, o := range r.state.objects {
		at := o.cert.NotBefore
		if o.Kind == KindPrekey {
			at = o.prekey.NotBefore
		}
		if o.Kind != KindAdmin && o.signer != self && !slices.Contains(here, o.holder) && at.After(t) {
			t = at
		}
	}
	return t
}

// Admin returns the newest certificate known of an admin's key.
func (r *register) Admin(key identity.PublicKey) (identity.Certificate, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	c := r.state.issuers[key.ID()].Leaf()
	return c, c.Class == identity.ClassAdmin && c.Key == key
}

// Renewers returns the certificates of the keys that renew and are not revoked,
// by key.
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
