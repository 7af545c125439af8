package roster

import (
	"bytes"
	"fmt"
	"math"

	"outrider/mesh/identity"
)

// Admins who revoke apart from each other make a secret each, and each secret goes to
// whom the other has put out. A voucher has no room to say which revocations its signer
// had heard. So the secret says it: its last bytes are a MAC of them under the others.

const freshBytes = 28

func stamp(s identity.NetworkSecret, revoked []identity.KeyID) []byte {
	var key [32]byte
	copy(key[:], s.Secret[:freshBytes])
	sum := identity.MAC(key, identity.LabelSecretStamp, joinIDs(revoked))
	return sum[:len(key)-freshBytes]
}

// NextSecret makes a secret of a generation above after and above all that were heard
// of, which follows all revocations known here and one more, if that has a body.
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

// SecretStale reports whether somebody who was put out may have the newest network
// secret, since its maker had not heard of that or is removed.
func (r *Roster) SecretStale() bool {
	all := r.vouched()
	if len(all) == 0 || all[0].Secret != r.newestSecret().Secret {
		return false // one from a join link is judged when its voucher has come
	}
	newest := all[0].Secret
	r.mu.RLock()
	defer r.mu.RUnlock()
	if !r.state.severalAdmins() || len(r.passable(all, identity.NodeID{})) < len(all) {
		return false // its maker may have heard more than this node
	}
	if admin, err := identity.ParseCertificate(all[0].Admin); err == nil && r.state.removed(admin) || r.outrun.Load() >= newest.Generation {
		return true
	}
	revoked := r.state.revokedByAdmins(false)
	return len(revoked) > 0 && !bytes.Equal(newest.Secret[freshBytes:], stamp(newest, revoked))
}
