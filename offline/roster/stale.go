package roster

import (
	"bytes"
	"fmt"
	"math"

	"outrider/mesh/identity"
)

// Each revocation is followed by a new network secret, which the revoked node does not get. But
// if two admins in separate parts of the network each revoke a node, each new secret reaches
// the node that the other admin revoked. To detect that, a node must know which revocations the
// secret's maker knew. The admin's voucher for the secret has no room to list them. So the
// secret itself commits to them: its last bytes are a MAC of the revoked ids, keyed with its
// first freshBytes bytes.

const freshBytes = 28

// stamp returns the MAC of the revoked ids that belongs in the last bytes of s.
func stamp(s identity.NetworkSecret, revoked []identity.KeyID) []byte {
	var key [32]byte
	copy(key[:], s.Secret[:freshBytes])
	sum := identity.MAC(key, identity.LabelSecretStamp, joinIDs(revoked))
	return sum[:len(key)-freshBytes]
}

// NextSecret makes a secret whose generation exceeds lastGeneration and every generation seen.
// The secret commits to all revocations known here, and also to newRevocation if that object
// has a body.
func (r *Roster) NextSecret(lastGeneration uint32, newRevocation Object) (identity.NetworkSecret, error) {
	lastGeneration = max(lastGeneration, r.newestSecret().Secret.Generation, r.outrun.Load())
	if lastGeneration == math.MaxUint32 {
		return identity.NetworkSecret{}, fmt.Errorf("roster: no generation of the network secret is left: %w", identity.ErrMalformed)
	}
	s, err := identity.NewNetworkSecret(lastGeneration + 1)
	var v revocation
	if err == nil && newRevocation.Body != nil {
		v, err = parseRevocation(newRevocation.Body)
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	copy(s.Secret[freshBytes:], stamp(s, r.state.revokedByAdmins(false, v.keys...)))
	return s, err
}

// SecretStale reports whether a revoked node may have the newest network secret, because the
// admin who made it did not know of the revocation, or has been removed.
func (r *Roster) SecretStale() bool {
	all := r.vouched()
	if len(all) == 0 || all[0].Secret != r.newestSecret().Secret {
		return false // a secret from a join link is checked once its voucher arrives
	}
	newest := all[0].Secret
	r.mu.RLock()
	defer r.mu.RUnlock()
	if !r.state.severalAdmins() || len(r.passable(all, identity.NodeID{})) < len(all) {
		return false // there is only one admin, or the secret's maker may know more revocations than this node
	}
	if admin, err := identity.ParseCertificate(all[0].Admin); err == nil && r.state.removed(admin) || r.outrun.Load() >= newest.Generation {
		return true
	}
	revoked := r.state.revokedByAdmins(false)
	return len(revoked) > 0 && !bytes.Equal(newest.Secret[freshBytes:], stamp(newest, revoked))
}
