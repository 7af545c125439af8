package roster

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// Statements about a user's account. Nodes keep the newest of each kind, user and signer.
const (
	KindSuspension Kind = 21 // by an admin: suspended (1) or resumed (0)
	KindSignOn     Kind = 22 // by the user's device: when the identity provider last confirmed the user
)

// statementWire is signed in the same domain as signOutWire. The two cannot be confused,
// because their arrays differ in length.
type statementWire struct {
	_      struct{} `cbor:",toarray"`
	Kind   Kind
	User   []byte
	Number uint64
	Signer []byte
	Value  int64
}

// Suspend returns an admin's order to suspend or resume a user. The new order takes precedence
// over every such order that this node knows, regardless of any clock.
func (r *Roster) Suspend(user identity.UserID, suspended bool, admin identity.PrivateKey, now time.Time) (Object, error) {
	var value int64
	if suspended {
		value = 1
	}
	return r.signStatement(KindSuspension, user, value, admin, now)
}

// SignOn returns a record, signed by a device, that the single sign-on provider has confirmed
// the device's user.
func (r *Roster) SignOn(user identity.UserID, device identity.PrivateKey, at time.Time) (Object, error) {
	return r.signStatement(KindSignOn, user, at.Unix(), device, at)
}

func (r *Roster) signStatement(kind Kind, user identity.UserID, value int64, by identity.PrivateKey, now time.Time) (Object, error) {
	id := by.Public().ID()
	_, last := r.newestStatement(kind, user)
	w := statementWire{Kind: kind, User: user[:], Number: max(last+1, uint64(max(0, now.Unix()))), Signer: id[:], Value: value}
	body, err := identity.Marshal(w)
	if err != nil {
		return Object{}, fmt.Errorf("roster: account statement: %w", err)
	}
	return Object{Kind: kind, Subject: slices.Concat(w.User, w.Signer), Number: w.Number, Body: signBody(r.root.ID(), identity.DomainSignOut, body, by)}, nil
}

func (o *object) parseStatement() error {
	signed, _, err := splitBody(o.body)
	if err != nil {
		return err
	}
	var w statementWire
	if err := identity.Unmarshal(signed, &w); err != nil {
		return err
	}
	if w.Kind != o.Kind || len(w.User) != len(o.holder) || len(w.Signer) != len(o.signer) {
		return fmt.Errorf("account statement: wrong kind or length: %w", identity.ErrMalformed)
	}
	o.holder = identity.UserID(w.User)
	o.signer = identity.KeyID(w.Signer)
	o.number = w.Number
	o.value = w.Value
	if o.Kind == kindErase {
		o.order = o.body
	}
	o.subject = slices.Concat(w.User, w.Signer)
	return nil
}

// newestStatement returns the valid statement with the highest number. The higher value breaks
// a tie, so that a suspension wins.
func (r *register) newestStatement(kind Kind, user identity.UserID) (value int64, number uint64) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for _, o := range r.state.statements[user] {
		if o.Kind == kind && !r.state.fallen(o) && (o.number > number || o.number == number && o.value > value) {
			value, number = o.value, o.number
		}
	}
	return value, number
}

// Suspended reports whether a user is suspended, and the number of the order in force, or 0.
func (r *register) Suspended(user identity.UserID) (suspended bool, order uint64) {
	value, order := r.newestStatement(KindSuspension, user)
	return value != 0, order
}

// SignedOn returns when the identity provider last confirmed a user, or the zero time.
func (r *register) SignedOn(user identity.UserID) time.Time {
	if value, number := r.newestStatement(KindSignOn, user); number > 0 {
		return time.Unix(value, 0)
	}
	return time.Time{}
}
