package fleet

import (
	"outrider/mesh/identity"
	"outrider/node/internal/base/nodekey"
)

// Every node reads every note, so secrets in a note are encrypted to one node with HPKE.

// The purposes of encrypted fields, used in HPKE's info.
const (
	forCard = "card"
	forCore = "core"
)

func encryptTo(node identity.NodeID, purpose string, plain []byte) ([]byte, error) {
	return nodekey.Encrypt(node, append(identity.LabelFleetSeal.Prefix(), purpose...), plain)
}

func decrypt(node identity.PrivateKey, purpose string, ciphertext []byte) ([]byte, error) {
	return nodekey.Decrypt(node, append(identity.LabelFleetSeal.Prefix(), purpose...), ciphertext)
}
