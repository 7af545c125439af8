package roster

import (
	"bytes"
	"fmt"
	"slices"

	"outrider/mesh/identity"
)

// Proofs returns the unencrypted control objects from which a [Revocations] learns which nodes
// are revoked: the admins' certificates, then removals of admins, then admins' revocations. They
// hold no secret and no name.
func (r *register) Proofs() (proofs [][]byte) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	var certificates, removals, sets []objectWire
	for _, chain := range r.state.issuers {
		if c := chain.Leaf(); c.Class == identity.ClassAdmin {
			certificates = append(certificates, objectWire{Kind: KindAdmin, Body: c.Raw(), Parents: [][]byte{}})
		}
	}
	if len(r.state.dismissed) > 0 {
		for _, o := range r.state.objects {
			if o.Kind == KindRemoval {
				removals = append(removals, o.wire())
			}
		}
	}
	for _, by := range r.state.revokers {
		if by.admin && !r.state.silenced(by) {
			for _, o := range by.sets {
				sets = append(sets, o.wire())
			}
		}
	}
	for _, group := range [][]objectWire{certificates, removals, sets} {
		slices.SortFunc(group, func(a, b objectWire) int { return bytes.Compare(a.Body, b.Body) })
		for _, w := range group {
			plain, _ := identity.Marshal(w) // byte strings always encode
			proofs = append(proofs, plain)
		}
	}
	return proofs
}

func (o *object) wire() objectWire {
	w := objectWire{Kind: o.Kind, Body: o.body, Parents: [][]byte{}}
	for _, c := range o.parents {
		w.Parents = append(w.Parents, c.Leaf().Raw())
	}
	return w
}

// Revocations tells a party outside the network, such as the core, which keys are revoked. It
// applies the rules of a Roster, except that it checks no dates. It is not safe for concurrent
// use.
type Revocations struct {
	network identity.NetworkID
	root    identity.PublicKey
	state   state
}

// NewRevocations returns the empty Revocations of the network with the given id and root key.
func NewRevocations(network identity.NetworkID, root identity.PublicKey) *Revocations {
	return &Revocations{network: network, root: root, state: newState()}
}

// Add verifies and applies one of a roster's Proofs. An admin's certificate must be added before
// that admin's revocations.
func (v *Revocations) Add(proof []byte) error {
	o, err := parseObject(proof)
	if err != nil {
		return fmt.Errorf("roster: proof: %w", err)
	}
	signer := v.state.issuers[o.signer]
	switch {
	case o.Kind == KindAdmin && v.signedByRoot(identity.DomainCertificate, o.body):
		v.state.learn(identity.Chain{o.cert})
	case o.Kind == KindRemoval && v.signedByRoot(identity.DomainRemoval, o.body):
		v.state.putRemoval(o.removal)
	case o.Kind == KindRevocation && mayRevoke(signer.Leaf(), o.revoked) && o.signedBy(v.network, signer.Leaf().Key):
		o.chain = signer
		o.readSpared(v.network, signer.Leaf().Key)
		v.state.putRevocation(o)
	default:
		return fmt.Errorf("roster: proof of kind %d: %w", o.Kind, ErrForged)
	}
	return nil
}

func (v *Revocations) signedByRoot(d identity.Domain, body []byte) bool {
	signed, sig, err := splitBody(body)
	return err == nil && verifyBody(v.network, d, signed, sig, v.root)
}

// Revoked reports whether the proofs revoke a key.
func (v *Revocations) Revoked(key identity.PublicKey) bool { return v.state.keyRevoked(key) }
