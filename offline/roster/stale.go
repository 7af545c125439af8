package roster

import (
	"bytes"
	"fmt"
	"math"

	"outrider/mesh/identity"
)

// Partitioned admins who each revoke somebody each make a new secret, and each secret reaches
// the node that the other admin revoked. A voucher has no room to list the revocations that its
// signer knew. So the secret itself commits to them: its last bytes are a MAC of the revoked
// ids, keyed with its first freshBytes.

const freshBytes = 28

func stamp(s identity.NetworkSecret, revoked []identity.KeyID) []byte {
	var key [32]byte
	copy(key[:], s.Secret[:freshBytes])
	sum := identity.MAC(key, identity.LabelSecretStamp, joinIDs(revoked))
	return sum[:len(key)-freshBytes]
}

// NextSecret makes a secret whose generation exceeds after and every generation seen. It
// commits to all revocations known here, and to the revocation with if that has a body.
func (r *Roster) NextSecret(after uint32, with Object) (identity.NetworkSecret, error) {
	after = max(after, r.newestSecret().Secret.Generation, r.outrun.Load())
	if after == math.MaxUint32 {
		return identity.NetworkSecret{}, fmt.Errorf("roster: no generation of the network secret is left: %w", identity.ErrMalformed)
	}
	s, err := identity.NewNetworkSecret(after + 1)
	var v revocation
	if err == nil && with.Body != nil {
		v, err = parseRevocation(with.Body)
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
		return false // its maker may know more revocations than this node
	}
	if admin, err := identity.ParseCertificate(all[0].Admin); err == nil && r.state.removed(admin) || r.outrun.Load() >= newest.Generation {
		return true
	}
	revoked := r.state.revokedByAdmins(false)
	return len(revoked) > 0 && !bytes.Equal(newest.Secret[freshBytes:], stamp(newest, revoked))
}
