package roster

import (
	"errors"
	"fmt"
	"time"

	"outrider/mesh/identity"
)

// SetOwn sets this node's own chain, which Hello gives away.
func (r *Roster) SetOwn(chain identity.Chain) error {
	if err := r.verifier.Authenticate(chain); err != nil {
		return fmt.Errorf("roster: own certificate: %w", err)
	}
	if chain.Leaf().Class != identity.ClassNode {
		return fmt.Errorf("roster: own certificate: of class %v, not node: %w", chain.Leaf().Class, identity.ErrRole)
	}
	r.mu.Lock()
	r.own = chain
	r.mu.Unlock()
	r.met(chain)
	return nil
}

// met takes in the issuers of an authenticated chain and what waited for them.
func (r *Roster) met(chain identity.Chain) {
	r.mu.Lock()
	if r.state.learn(chain) {
		r.announce()
	}
	woken, void := r.wake(chain), r.state.void(chain)
	r.mu.Unlock()
	if !void { // a removed admin moves no clock
		r.observe(chain)
	}
	for _, o := range r.revive(woken) {
		r.enter(o)
	}
}

// Confirmed reports whether an admin's final certificate for this node is
// known.
func (r *Roster) Confirmed() bool {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.own != nil && (!r.own.Provisional() || r.finalNode(r.own.Leaf().NodeID()) != nil)
}

// OwnUntil returns when the certificate that Hello gives away ends.
func (r *Roster) OwnUntil() (time.Time, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.own == nil {
		return time.Time{}, false
	}
	return r.ownBest().Until(), true
}

// ownBest is this node's chain, the final one if it is known. The lock is
// held.
func (r *Roster) ownBest() identity.Chain {
	best := r.own
	if o := r.finalNode(best.Leaf().NodeID()); o != nil && (!r.usable(best) || o.number > certNumber(best.Leaf(), best.Parents().Leaf())) {
		best = o.chain
	}
	return best
}

// Hello returns the chain that proves this node to a neighbour, at most 4
// KiB: the final one once an admin has issued it. It is nil before SetOwn.
func (r *Roster) Hello() []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.own == nil {
		return nil
	}
	return r.ownBest().Marshal()
}

// finalNode returns the certificate of a node that counts now and stands on no
// join link, if one is known. The lock is held.
func (r *register) finalNode(id identity.NodeID) *object {
	return r.state.pick(r.state.nodes[id], func(o *object) bool { return !o.chain.Provisional() && r.counts(o) })
}

// AdmitNode verifies the hello of the neighbour whose key the transport has
// proven, and returns until when it is admitted. The neighbour need not have
// been heard of: its chain is enough. Errors wrap identity.ErrMalformed,
// ErrForeign, ErrSignature, ErrRole, ErrExpired or ErrNotYetValid, or
// ErrRevoked or ErrClosed of this package. Ask again after Changed: an
// admission ends with a revocation.
func (r *Roster) AdmitNode(peer identity.NodeID, hello []byte) (until time.Time, err error) {
	chain, err := identity.ParseChain(hello)
	if err != nil {
		return time.Time{}, fmt.Errorf("roster: admit: %w", err)
	}
	if leaf := chain.Leaf(); leaf.Class != identity.ClassNode || leaf.NodeID() != peer {
		return time.Time{}, fmt.Errorf("roster: admit: the certificate is not for this node's key: %w", identity.ErrRole)
	}
	if err := r.verifier.Authenticate(chain); err != nil {
		return time.Time{}, fmt.Errorf("roster: admit: %w", err)
	}
	if board := chain[len(chain)-1:]; board.Leaf().Turn() > 0 {
		r.met(board) // the root's word for an admin's board outranks a thief's revocation
	}
	until, err = r.admit(chain)
	if errors.Is(err, identity.ErrNotYetValid) {
		r.observe(chain) // as in Judge
		until, err = r.admit(chain)
	}
	if errors.Is(err, identity.ErrExpired) {
		r.knock(chain)
	}
	if err != nil {
		return time.Time{}, fmt.Errorf("roster: admit: %w", err)
	}
	r.met(chain)
	return until, nil
}

func (r *Roster) admit(chain identity.Chain) (time.Time, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if err := r.standsNow(chain); err != nil {
		// The neighbour may not know yet that it has been confirmed or renewed.
		final := r.finalNode(chain.Leaf().NodeID())
		if final == nil {
			return time.Time{}, err
		}
		chain = final.chain
	}
	until := chain.Until()
	if !r.clock.Trusted() {
		until = until.Add(identity.Grace)
	}
	return until, nil
}

// standsNow says what is wrong with a hello. The lock is held.
func (r *Roster) standsNow(chain identity.Chain) error {
	switch {
	case r.state.ticketClosed(chain):
		return ErrClosed
	case r.state.chainRevoked(chain):
		return ErrRevoked
	}
	return r.inTime(chain)
}

// OnKnock has f called with the object that tells the network of a neighbour
// whose hello has ended and who was never heard of here: whoever renews then
// hears of it. Nothing else is taken from such a neighbour.
func (r *Roster) OnKnock(f func(payload []byte)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.knocked = f
}

// knock passes on an authenticated chain that was not admitted.
func (r *Roster) knock(chain identity.Chain) {
	r.mu.RLock()
	f := r.knocked
	known := r.state.pick(r.state.nodes[chain.Leaf().NodeID()], r.state.stands) != nil
	r.mu.RUnlock()
	if f == nil || known {
		return
	}
	if payload, err := r.Seal(Certificate(chain)); err == nil {
		f(payload)
	}
}
