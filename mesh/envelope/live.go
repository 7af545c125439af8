package envelope

import (
	"slices"

	"outrider/mesh/identity"
)

// SignLive signs a statement in a call with the device's key. The signature is valid for no
// other purpose and in no other network.
func (k *Keyring) SignLive(statement []byte) [64]byte {
	return k.self.Key.Sign(identity.DomainLive, slices.Concat(k.self.Network[:], statement))
}
