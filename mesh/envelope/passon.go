package envelope

import (
	"math/rand/v2"
	"slices"

	"outrider/mesh/identity"
)

// Whoever starts an epoch could name the archive's reader in it and never send
// the reader its wrap. So the others pass the secret on: each device that opens
// an epoch with a reader in it makes a wrap for the reader too. The operation has
// the hash of the secret, so nobody can pass a wrong one.

// Up to allPass devices each passes an epoch on; of more, passers do on average.
const allPass, passers = 64, 8

// passes tells whether this device is among them. It throws a die of its own, so that the
// issuer cannot tell who is, and counts no device that the issuer may have made up.
func (s *Self) passes(e *epoch) bool {
	if e.op.Kind != OpLarge || len(e.roster) <= allPass {
		return true
	}
	known := 0
	for _, m := range e.roster {
		if _, ok := s.Lookup.Device(m.Device); ok {
			known++
		}
	}
	return known <= allPass || rand.N(known) < passers
}

// An EpochSecret is what was in the wrap of an epoch that a device has just
// opened. PassOn uses it up.
type EpochSecret struct {
	epoch   epoch
	wrapped key
}

// toPass returns the secret of an epoch that its readers should get from this
// device as well. What an earlier version started has no hash of it, and could
// not be told from a wrong one.
func (e *epoch) toPass(wrapped key) *EpochSecret {
	if !e.op.committed() || e.roster[e.slot].Flags&MemberCompliance != 0 ||
		!slices.ContainsFunc(e.roster, func(m Member) bool { return m.Flags&MemberCompliance != 0 }) {
		return nil
	}
	return &EpochSecret{epoch{id: e.id, op: e.op, opRaw: e.opRaw, hash: e.hash, roster: e.roster, slot: e.slot, proof: e.proof}, wrapped}
}

// PassOn makes wraps with which members of an epoch can open it that may not
// have got one from its issuer. For a member that has one they change nothing.
func (k *Keyring) PassOn(secret *EpochSecret, to []Recipient, opts EpochOptions) ([]Wrap, error) {
	defer func() { secret.wrapped = key{} }()
	s := &starting{epoch: &secret.epoch, wrapped: secret.wrapped, issued: secret.epoch.proof}
	defer s.clear()
	k.lock()
	out, err := k.outgoing(to)
	k.mu.Unlock()
	if err != nil {
		return nil, err
	}
	s.outgoing = out
	if err := s.exchange(k, opts); err != nil {
		return nil, err
	}
	return s.wrapAll(k)
}

// issuedSize is the length of what the issuer of an epoch has signed: the root of
// the tree over all wraps, and the signature.
const issuedSize = 32 + sigSize

// passer checks that a wrap comes from a member who may pass an epoch on, and that
// the epoch is its issuer's.
func (s *Self) passer(e *epoch, issuer identity.PublicKey, f frame) (from identity.DeviceID, signer identity.PublicKey, err error) {
	from = identity.DeviceID(f.Passer)
	slot := e.roster.slot(from)
	if slot < 0 || from == s.Device || e.roster[slot].Flags&MemberCompliance != 0 {
		return from, signer, forged("open epoch: passed on by no sending member")
	}
	if !e.op.committed() || !issuer.Verify(identity.DomainEpoch, epochSigned(e.hash, treeHash(f.Issued)), f.Issued[32:]) {
		return from, signer, forged("open epoch: passed on, and not as it was issued")
	}
	d, known := s.Lookup.Device(from)
	if !known {
		return from, signer, &UnknownDevice{from}
	}
	return from, d.Key, nil
}
