package roster

import (
	"fmt"
	"time"

	"outrider/mesh/identity"
)

// KindSignOut is an admin's order to end a user's sessions on all nodes.
const KindSignOut Kind = 20

type signOutWire struct {
	_      struct{} `cbor:",toarray"`
	User   []byte
	Number uint64
	Signer []byte
}

// SignOut returns an admin's next order to end a user's sessions. The order's number is at
// least the Unix time, so that a node restored from a backup does not repeat a number.
func (r *Roster) SignOut(user identity.UserID, admin identity.PrivateKey, now time.Time) (Object, error) {
	id := admin.Public().ID()
	o := object{Kind: KindSignOut, subject: append(user[:], id[:]...), number: uint64(max(1, now.Unix()))}
	r.mu.RLock()
	if last := r.state.objects[o.key()]; last != nil {
		o.number = max(o.number, last.number+1)
	}
	r.mu.RUnlock()
	body, err := identity.Marshal(signOutWire{User: user[:], Number: o.number, Signer: id[:]})
	if err != nil {
		return Object{}, fmt.Errorf("roster: sign out: %w", err)
	}
	return Object{Kind: KindSignOut, Subject: o.subject, Number: o.number, Body: signBody(r.root.ID(), identity.DomainSignOut, body, admin)}, nil
}

func (o *object) parseSignOut() error {
	signed, _, err := splitBody(o.body)
	if err != nil {
		return err
	}
	var w signOutWire
	if err := identity.Unmarshal(signed, &w); err != nil {
		return err
	}
	if len(w.User) != len(o.holder) || len(w.Signer) != len(o.signer) {
		return fmt.Errorf("sign out: field of wrong length: %w", identity.ErrMalformed)
	}
	o.holder = identity.UserID(w.User)
	o.signer = identity.KeyID(w.Signer)
	o.number = w.Number
	o.subject = append(o.holder[:len(o.holder):len(o.holder)], o.signer[:]...)
	return nil
}

// signOutBy reports whether key signed the order o.
func (o *object) signOutBy(network identity.NetworkID, key identity.PublicKey) bool {
	signed, sig, err := splitBody(o.body)
	return err == nil && verifyBody(network, identity.DomainSignOut, signed, sig, key)
}

// maySignOut reports whether signer may sign users out, which needs the role for revoking them.
func maySignOut(signer identity.Certificate) bool {
	return signer.Class == identity.ClassAdmin && signer.Roles&identity.RoleRevoke != 0
}

// SignOuts returns, for each user whom an admin has signed out, a value that changes with every
// order.
func (r *register) SignOuts() map[identity.UserID]uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	out := map[identity.UserID]uint64{}
	for _, o := range r.state.lookup.byKind[KindSignOut] {
		out[identity.UserID(o.subject)] += o.number
	}
	return out
}

// A SignOutOrder is one admin's newest order for one user.
type SignOutOrder struct {
	User   identity.UserID
	Admin  identity.KeyID
	Number uint64 // rises with each order
}

// SignOutOrders lists the known orders. Unlike SignOuts, it lets the caller distinguish a new
// order from the disappearance of an old one.
func (r *register) SignOutOrders() (out []SignOutOrder) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, o := range r.state.lookup.byKind[KindSignOut] {
		out = append(out, SignOutOrder{identity.UserID(o.subject), o.signer, o.number})
	}
	return out
}
