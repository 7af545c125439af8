package envelope

import (
	"math/rand/v2"
	"slices"

	"outrider/mesh/identity"
)

// A compliance reader is a receive-only member that feeds the archive. The issuer of an epoch
// (key period) could list such a reader as a member and never send the reader its wrap, the
// encrypted secret. So members pass the secret on: a device that opens an epoch with such a
// reader also makes a wrap for the reader. The signed operation that starts the epoch contains
// the secret's hash, so nobody can pass on a wrong secret.

// In an epoch with at most allPass devices, every device passes the secret on. In a larger
// epoch, only some do, and the constant "passers" is their average number.
const allPass, passers = 64, 8

// passes decides whether this device passes the secret on. The choice is local and random, so
// that the issuer cannot predict it. Only known devices are counted, because the issuer may
// have invented the others.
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

// An EpochSecret is the secret of an epoch that this device has just opened. PassOn consumes it.
type EpochSecret struct {
	epoch   epoch
	wrapped key
}

// toPass returns the secret to pass on, or nil if the epoch has no compliance reader or this
// device is one. It also returns nil for an epoch from an earlier release, which has no hash by
// which the reader could verify the secret.
func (e *epoch) toPass(wrapped key) *EpochSecret {
	if !e.op.committed() || e.roster[e.slot].Flags&MemberCompliance != 0 ||
		!slices.ContainsFunc(e.roster, func(m Member) bool { return m.Flags&MemberCompliance != 0 }) {
		return nil
	}
	return &EpochSecret{epoch{id: e.id, op: e.op, opRaw: e.opRaw, hash: e.hash, roster: e.roster, slot: e.slot, proof: e.proof}, wrapped}
}

// PassOn makes wraps for members that may not have received one from the epoch's issuer. A
// member that already has the epoch is not affected by them.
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

// issuedSize is the length of the issuer's proof: the Merkle root over all wraps, and its signature.
const issuedSize = 32 + sigSize

// passer verifies a wrap that was passed on, and returns its sender and the sender's key. The
// sender must be a member other than a compliance reader, and the epoch must carry its issuer's
// signature.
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
