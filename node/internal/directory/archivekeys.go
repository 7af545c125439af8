package directory

import (
	"slices"

	"outrider/mesh/identity"
	"outrider/offline/policy"
	"outrider/offline/roster"
)

// ArchiveKey returns the user key of an archive user, also after its certificate has expired. It
// returns false if the key is revoked, disputed, or not the one that the policy pins.
func (p People) ArchiveKey(user identity.UserID) (identity.PublicKey, bool) {
	if p.Rules == nil {
		return identity.PublicKey{}, false
	}
	state := p.Rules.State()
	if !slices.ContainsFunc(state.Groups, func(g policy.Group) bool { return g.Compliance == user }) {
		return identity.PublicKey{}, false
	}
	u, ok := p.Roster.User(user)
	if !ok || u.Frozen || p.Revoked(user) || state.PinsOtherKey(user, u.Key) {
		return identity.PublicKey{}, false
	}
	return u.Key, true
}

// WasArchiveDevice reports whether ArchiveKey has certified a device that is not revoked, whatever the dates.
func (p People) WasArchiveDevice(user identity.UserID, device identity.DeviceID) bool {
	key, ok := p.ArchiveKey(user)
	cert, known := p.DeviceCertificate(device)
	return ok && known && cert.UserID() == user && cert.Issuer == key.ID() && !p.KeyRevoked(cert.Key)
}

// Understands is Roster.Understands, but skips an archive user's devices without prekeys. They are
// in no new epoch, and a lost one would make the archive look like one of release 1.
func (p People) Understands(user identity.UserID, kind uint64) bool {
	if p.Roster.Understands(user, kind) {
		return true
	}
	if _, archives := p.ArchiveKey(user); !archives {
		return false
	}
	devices := slices.DeleteFunc(p.Roster.Devices(user), func(d roster.Device) bool { return d.Prekey == nil && d.LastResort == nil })
	return len(devices) > 0 && !slices.ContainsFunc(devices, func(d roster.Device) bool { return !d.Kinds.Has(kind) })
}

// RefusesWithoutArchive is policy.State.RefusesWithoutArchive for this network.
func (p People) RefusesWithoutArchive() bool {
	return p.Rules.State().RefusesWithoutArchive(p.Root().Preset())
}
