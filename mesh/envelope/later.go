package envelope

import (
	"strings"

	"outrider/mesh/identity"
)

// After a downgrade, the keyring's stored records may hold epochs (key periods) of a kind that
// only a later release knows. Those epochs and their related records are left untouched, so
// that they work again after the next upgrade.

// recordVersion returns the version at the start of a record, or 0 if it has none.
func recordVersion(value []byte) uint64 {
	var w []any
	if identity.UnmarshalOpen(value, &w) != nil || len(w) == 0 {
		return 0
	}
	v, _ := w[0].(uint64)
	return v
}

// skipUnsupported notes that the epoch with this record name was not loaded.
func (t *epochTable) skipUnsupported(name string) error {
	var id EpochID
	if err := id.UnmarshalText([]byte(name[strings.Index(name, "/")+1:])); err != nil {
		return err
	}
	t.later[id] = true
	return nil
}

// ofSkippedEpoch reports whether a record belongs to a skipped epoch. The name of such a record
// is the given prefix, followed by the epoch's ID.
func (t *epochTable) ofSkippedEpoch(prefix, name string) bool {
	var id EpochID
	rest := strings.TrimPrefix(name, prefix)
	return len(rest) >= 2*len(id) && id.UnmarshalText([]byte(rest[:2*len(id)])) == nil && t.later[id]
}

// Later reports whether the epoch is stored, but readable only by a later release.
func (k *Keyring) Later(id EpochID) bool {
	k.lock()
	defer k.mu.Unlock()
	return k.epochs.later[id]
}
