package home

import (
	"os"
	"time"

	"outrider/mesh/identity"
	"outrider/node/board"
	"outrider/node/internal/base/layout"
)

// Restored returns when the data directory was restored from a backup or copy, or zero if it
// never was. It also returns zero on an error; the node then learns of a restore from its
// peers.
func (h *Home) Restored() time.Time {
	at, err := board.Restored(h.dir, time.Now())
	if err != nil {
		return time.Time{}
	}
	return at
}

// NameOf returns the node's ID and its network's name, without locking the data directory. Both
// are empty if the state file cannot be read.
func NameOf(dir string) (id, network string) {
	raw, err := os.ReadFile(layout.Path(dir, "state"))
	var s state
	if err != nil || identity.Unmarshal(raw, &s) != nil {
		return "", ""
	}
	if s.Network != nil {
		network = s.Network.Name
	}
	return identity.PrivateKeyFromSeed(s.NodeSeed).Public().NodeID().String(), network
}
