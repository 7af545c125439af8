package home

import (
	"path/filepath"

	"outrider/mesh/identity"
	"outrider/store/keep"
)

// NetworkOf tells the network of a folder without opening it, if this version can
// read that.
func NetworkOf(dir string) (id identity.NetworkID, known bool) {
	raw, _, err := keep.Look(filepath.Join(dir, "state"), checkState)
	var s state
	if err != nil || identity.Unmarshal(raw, &s) != nil || s.Network == nil {
		return id, false
	}
	return s.Network.ID, true
}
