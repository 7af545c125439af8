package envelope

import (
	"slices"

	"outrider/mesh/identity"
)

// SignLive signs, as the device, something that is said in a call. It is good for
// nothing else, and in no other network.
func (k *Keyring) SignLive(statement []byte) [64]byte {
	return k.self.Key.Sign(identity.DomainLive, slices.Concat(k.self.Network[:], statement))
}
