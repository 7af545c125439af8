package content

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/envelope/prekey"
	"outrider/mesh/identity"
)

// MaxReplyKeys is the most reply keys in one receipt.
const MaxReplyKeys = 8

// ReplyKeys are single-use public keys of their sender. With each, another device can start one
// epoch (key period). They are sent as an empty receipt with an extra CBOR field, which older
// releases ignore.
type ReplyKeys []prekey.ReplyKey

type wireReplyKeys struct {
	Chains []wireChain    `cbor:"1,keyasint"`
	Keys   []wireReplyKey `cbor:"2,keyasint,omitempty"`
}

type wireReplyKey struct {
	To     []byte `cbor:"1,keyasint"`
	Number uint64 `cbor:"2,keyasint"`
	Public []byte `cbor:"3,keyasint"`
}

// Encode makes the body of a TypeReceipt.
func (r ReplyKeys) Encode() ([]byte, error) {
	if len(r) > MaxReplyKeys {
		return nil, fmt.Errorf("envelope: encode %d reply keys, at most %d: %w", len(r), MaxReplyKeys, format.ErrTooLarge)
	}
	w := wireReplyKeys{Chains: []wireChain{}}
	for _, k := range r {
		w.Keys = append(w.Keys, wireReplyKey{slices.Clone(k.To[:]), uint64(k.Number), k.Public})
	}
	return identity.Marshal(w)
}

// ParseReplyKeys returns the reply keys in the body of a TypeReceipt, or nil if it has none. It
// skips keys of an unknown cipher suite.
func ParseReplyKeys(body []byte) (ReplyKeys, error) {
	var w wireReplyKeys
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Keys) > MaxReplyKeys {
		return nil, malformed("reply keys")
	}
	var out ReplyKeys
	for _, k := range w.Keys {
		if len(k.To) != len(identity.DeviceID{}) || k.Number >= 1<<32 {
			return nil, malformed("reply keys: a field is out of bounds")
		}
		if len(k.Public) == prekey.Size {
			out = append(out, prekey.ReplyKey{To: identity.DeviceID(k.To), Number: uint32(k.Number), Public: k.Public})
		}
	}
	return out, nil
}
