package home

import (
	"path/filepath"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// NetworkOf returns the network of a data directory without locking it. known is false if there
// is none, or this version cannot read the state file.
func NetworkOf(dir string) (id identity.NetworkID, known bool) {
	raw, _, err := keep.Look(filepath.Join(dir, "state"), checkState)
	var s state
	if err != nil || identity.Unmarshal(raw, &s) != nil || s.Network == nil {
		return id, false
	}
	return s.Network.ID, true
}
