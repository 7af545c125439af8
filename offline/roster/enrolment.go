package roster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"outrider/mesh/identity"
	"outrider/offline/typed"
)

// An Enrolment is an open join link with the certificates that were made with it. The link
// holds a ticket: a delegate key, certified by an admin, that signs the new user's and node's
// certificates. Those are provisional until an admin replaces them with final ones.
type Enrolment struct {
	Subject  [identity.SubjectSize]byte // the user's id, or the ticket's if it is for nodes only
	Name     string                     // the user's name; empty if unknown
	Delegate identity.Certificate       // the ticket's certificate
	// Users and Nodes are certified only by the delegate, and are not revoked. More than one
	// user is a conflict.
	Users []identity.Certificate
	Nodes []identity.Certificate
}

// Enrolments lists the tickets that are neither revoked nor expired, sorted by subject. Each
// has the certificates that still await an admin's confirmation. Unused tickets are included.
func (r *register) Enrolments() []Enrolment {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var out []Enrolment
	for _, chain := range r.state.issuers {
		if e, open := r.enrolment(chain); open {
			out = append(out, e)
		}
	}
	slices.SortFunc(out, func(a, b Enrolment) int {
		if c := bytes.Compare(a.Subject[:], b.Subject[:]); c != 0 {
			return c
		}
		return bytes.Compare(a.Delegate.Raw(), b.Delegate.Raw())
	})
	return out
}

// enrolment describes an issuer, and reports whether it is one of Enrolments. The caller holds the lock.
func (r *register) enrolment(issuer identity.Chain) (e Enrolment, open bool) {
	d := issuer.Leaf()
	if d.Class != identity.ClassDelegate || !r.usable(issuer) {
		return e, false
	}
	e = Enrolment{Subject: [identity.SubjectSize]byte(d.Subject), Delegate: d}
	e.Name = r.nameOf(identity.UserID(d.Subject))
	e.Users = r.redeemedUsers(d)
	e.Nodes = r.redeemedNodes(d)
	return e, len(e.Users) > 0 || len(e.Nodes) > 0 || !r.spent(d)
}

// ExpiredReset returns the enrolment of a user's new keys if they have expired unconfirmed, so that
// an earlier key counts again. They are not among the Places, and so are never confirmed
// automatically: their dates do not prove that the link was used in time.
func (r *register) ExpiredReset(id identity.UserID) (e Enrolment, found bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, o := range r.state.newest(id, r.state.stands) {
		if !o.chain.Provisional() || o.chain[1].Guest() || !errors.Is(r.inTime(o.chain), identity.ErrExpired) {
			return Enrolment{}, false
		}
		e.Delegate = o.chain[1]
		e.Users = append(e.Users, o.cert)
	}
	if len(e.Users) == 0 || len(r.current(id)) == 0 {
		return Enrolment{}, false
	}
	e.Subject = id
	e.Name = r.nameOf(id)
	return e, true
}

// spent reports whether final certificates have closed the ticket d, so that it can certify
// nothing more. The caller holds the lock.
func (r *register) spent(d identity.Certificate) bool {
	node := uint64(d.Generation) < r.state.closed[[identity.SubjectSize]byte(d.Subject)]
	final, ok := r.state.finalGeneration(identity.UserID(d.Subject))
	user := ok && d.Generation <= final
	if d.Roles&identity.RoleUser == 0 {
		return node
	}
	return user // only the user's certificate matters, because the user's node may have been in the network already
}

// redeemedUsers returns the valid provisional user certificates that ticket d issued.
func (r *register) redeemedUsers(d identity.Certificate) (out []identity.Certificate) {
	for _, o := range r.state.users[identity.UserID(d.Subject)] {
		if o.chain.Provisional() && o.cert.Issuer == d.Key.ID() && r.counts(o) && !r.state.ticketClosed(o.chain) {
			out = append(out, o.cert)
		}
	}
	sortCertificates(out)
	return out
}

// redeemedNodes returns the valid provisional node certificates that ticket d issued.
func (r *register) redeemedNodes(d identity.Certificate) (out []identity.Certificate) {
	for _, o := range r.state.lookup.nodesByTicket[d.Key.ID()] {
		if r.usable(o.chain) && !r.state.ticketClosed(o.chain) {
			out = append(out, o.cert)
		}
	}
	sortCertificates(out)
	return out
}

func sortCertificates(list []identity.Certificate) {
	slices.SortFunc(list, func(a, b identity.Certificate) int { return bytes.Compare(a.Key[:], b.Key[:]) })
}

// nameOf returns a user's name, even if the user has no valid certificate now. The caller holds
// the lock.
func (r *register) nameOf(id identity.UserID) string {
	if name := r.name(id, r.standing(id)); name != "" {
		return name
	}
	var best *object
	for _, p := range r.state.profiles[id] {
		if best == nil || p.wins(best) {
			best = p
		}
	}
	if best == nil {
		return ""
	}
	return best.profile.name
}

// Keys lists what must be revoked to revoke a user or a node.
type Keys struct {
	Own []identity.PublicKey // every key that an unrevoked certificate gives the user or node
	// Tickets are the open join links that could certify the user or node again. Revoking a
	// ticket invalidates all certificates that were made with it, so the ticket's other users
	// and nodes must be confirmed first.
	Tickets []Enrolment
}

// UserKeys returns the keys and tickets to revoke for a user.
func (r *register) UserKeys(id identity.UserID) Keys {
	var k Keys
	r.mu.RLock()
	for _, o := range r.state.users[id] {
		if !r.state.chainRevoked(o.chain) {
			k.Own = append(k.Own, o.cert.Key)
		}
	}
	r.mu.RUnlock()
	for _, e := range r.Enrolments() {
		if e.Subject == id && e.Delegate.Roles&identity.RoleUser != 0 {
			k.Tickets = append(k.Tickets, e)
		}
	}
	return k
}

// NodeKeys returns the key and tickets to revoke for a node. A node's id is its key, so this
// works even for an unknown node.
func (r *register) NodeKeys(id identity.NodeID) Keys {
	k := Keys{Own: []identity.PublicKey{identity.PublicKey(id)}}
	for _, e := range r.Enrolments() {
		if slices.ContainsFunc(e.Nodes, func(c identity.Certificate) bool { return c.NodeID() == id }) {
			k.Tickets = append(k.Tickets, e)
		}
	}
	return k
}

// FindUser returns the users with the given name or id, including invited users who have not
// used their join link yet.
func (r *register) FindUser(nameOrID string) ([]identity.UserID, error) {
	if id, err := identity.ParseUserID(nameOrID); err == nil {
		return []identity.UserID{id}, nil
	}
	if nameOrID == "" || len(nameOrID) > MaxName {
		return nil, fmt.Errorf("roster: find user: %w", identity.ErrMalformed)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := typed.Named(r.state.mayBeNamed(nameOrID), r.nameOf, nameOrID)
	slices.SortFunc(out, identity.UserID.Compare)
	return out, nil
}

// UserChain returns the best valid chain for a user's key, which is the final one if an admin
// has issued it. It returns nil if there is none.
func (r *register) UserChain(user identity.UserID, key identity.PublicKey) identity.Chain {
	r.mu.RLock()
	defer r.mu.RUnlock()
	o := r.state.pick(r.state.users[user], func(o *object) bool {
		return o.cert.Key == key && r.counts(o) && !r.state.ticketClosed(o.chain)
	})
	if o == nil {
		return nil
	}
	return o.chain
}

// UserConfirmed reports whether an admin or a renewal has ever certified a key of the user.
func (r *register) UserConfirmed(id identity.UserID) bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	_, final := r.state.finalGeneration(id)
	return final
}
