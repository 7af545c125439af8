package policy

import (
	"cmp"

	"outrider/mesh/identity"
)

// Pinned reports whether c names the archive user's key.
func (c Config) Pinned() bool { return c.ReaderKey != identity.PublicKey{} }

// keepCommonReader clears c's archive user unless other names the same user and no other key.
func (c *Config) keepCommonReader(other Config) {
	if c.Compliance != other.Compliance || c.Pinned() && other.Pinned() && c.ReaderKey != other.ReaderKey {
		c.Compliance, c.ReaderKey = identity.UserID{}, identity.PublicKey{}
	} else {
		c.ReaderKey = cmp.Or(c.ReaderKey, other.ReaderKey)
	}
}

// PinsOtherKey reports whether policies pin keys of a user, and key is none of them. An admin
// who may invite can certify a new key for any user, and must not get the archive that way.
func (s State) PinsOtherKey(user identity.UserID, key identity.PublicKey) (other bool) {
	for i := range s.Groups {
		if g := &s.Groups[i]; g.Compliance == user && g.Pinned() {
			if g.ReaderKey == key {
				return false
			}
			other = true
		}
	}
	return other
}

// Values of the option archive-absent.
const archiveSend, archiveRefuse = "send", "refuse"

// RefusesWithoutArchive reports whether messages wait while an archive user has no current keys.
// Otherwise they are sent, and their copies are encrypted to a long-lived key of that user.
func (s State) RefusesWithoutArchive(preset identity.Preset) bool {
	if choice := s.Network().ArchiveAbsent; choice != "" {
		return choice == archiveRefuse
	}
	return preset == identity.PresetOpsec
}
