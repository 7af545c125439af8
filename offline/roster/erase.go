package roster

import (
	"fmt"
	"slices"
	"time"

	"outrider/mesh/identity"
)

// kindErase is a full admin's order that a revoked node erase itself. It is encoded like a
// statement about an account, with eraseSubject in place of the user.
const kindErase Kind = 23

// eraseSubject returns the first 16 bytes of a node's key.
func eraseSubject(node identity.NodeID) identity.UserID { return identity.UserID(node[:]) }

func mayOrderErase(signer identity.Certificate) bool {
	return signer.Class == identity.ClassAdmin && signer.Roles&identity.RoleAdmin == identity.RoleAdmin && !signer.Board()
}

// eraseNotice is an order in the form that its target can read without the newest network
// secret, and verify without having heard of the admin.
type eraseNotice struct {
	_     struct{} `cbor:",toarray"`
	Order []byte
	Admin []byte // the signer's certificate chain
}

// OrderErase returns an admin's order that a node erase itself.
func (r *Roster) OrderErase(node identity.NodeID, admin identity.PrivateKey, now time.Time) (Object, error) {
	return r.signStatement(kindErase, eraseSubject(node), 1, admin, now)
}

// EraseNotice returns the order to hand to a node, or nil unless the node is revoked and an
// admin has ordered it to erase itself.
func (r *Roster) EraseNotice(node identity.NodeID) []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if !r.state.keyRevoked(identity.PublicKey(node)) {
		return nil
	}
	for _, o := range r.state.statements[eraseSubject(node)] {
		if o.Kind == kindErase && !r.state.fallen(o) {
			notice, _ := identity.Marshal(eraseNotice{Order: o.order, Admin: o.chain.Marshal()}) // byte strings always encode
			return notice
		}
	}
	return nil
}

// CheckEraseNotice returns nil if notice, which anybody may have sent, holds an order for the
// node self from a current full admin who may revoke that node.
func (r *Roster) CheckEraseNotice(self identity.NodeID, notice []byte) error {
	var n eraseNotice
	if err := identity.Unmarshal(notice, &n); err != nil {
		return err
	}
	o := &object{Kind: kindErase, body: n.Order}
	if err := o.parseStatement(); err != nil {
		return err
	}
	if o.holder != eraseSubject(self) || o.value != 1 {
		return fmt.Errorf("roster: no order to erase this node: %w", identity.ErrMalformed)
	}
	chain, err := identity.ParseChain(n.Admin)
	if err != nil {
		return err
	}
	if err := r.verifier.Authenticate(chain); err != nil {
		return err
	}
	if err := r.checkBody(o, chain); err != nil {
		return err
	}
	if r.Shielded(identity.PublicKey(self), chain.Leaf()) {
		return fmt.Errorf("roster: no admin may erase another admin's node: %w", identity.ErrRole)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.standsNow(chain)
}

// RevokedNodes returns the known nodes whose keys are revoked, sorted by id.
func (r *Roster) RevokedNodes() (out []identity.NodeID) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	for id := range r.state.nodes {
		if r.state.keyRevoked(identity.PublicKey(id)) {
			out = append(out, id)
		}
	}
	slices.SortFunc(out, identity.NodeID.Compare)
	return out
}
