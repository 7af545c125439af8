package content

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// Limits of a NeedRekey.
const (
	MaxRekeys   = 16 // epochs in one request
	maxBundles  = 4  // prekey bundles in a request
	maxReasonID = 255
)

// A RekeyReason is the reason why a device cannot decrypt messages sent to it.
type RekeyReason uint8

// Reasons.
const (
	RekeyPrekeyGone  RekeyReason = 1 // the epoch's secret was encrypted to a destroyed prekey
	RekeyKeyGone     RekeyReason = 2 // messages arrived after their keys were erased
	RekeyTooFarAhead RekeyReason = 3 // more than envelope.MaxJump messages are missing
	RekeyCloned      RekeyReason = 4 // two different messages had the same position in a chain
)

// NeedRekey is the body of TypeNeedRekey. It asks the recipient to start a new epoch (key
// period), and to send the listed messages again unless they have expired.
type NeedRekey struct {
	Reason  RekeyReason
	Epochs  []format.EpochID        // epochs that the requester cannot use
	Missing []format.ChainRanges    // the recipient's messages to send again
	Prekeys []identity.PrekeyBundle // fresh prekeys of the requester
	// Have lists the recipient's messages that the requester holds. Restored is non-zero if the
	// requester was restored from a backup, and gives the time (see prekey.RestoredAt).
	// Together the two fields ask for all messages that are not listed and are still wanted.
	// Older releases ignore both and act on the other fields.
	Have     []format.ChainRanges `json:",omitempty"`
	Restored uint32               `json:",omitempty"`
}

type wireNeedRekey struct {
	Reason  uint64      `cbor:"1,keyasint"`
	Epochs  [][]byte    `cbor:"2,keyasint,omitempty"`
	Missing []wireChain `cbor:"3,keyasint,omitempty"`
	Prekeys [][]byte    `cbor:"4,keyasint,omitempty"`

	Have     []wireChain `cbor:"5,keyasint,omitempty"`
	Restored uint32      `cbor:"6,keyasint,omitempty"`
}

// Encode makes the body.
func (n NeedRekey) Encode() ([]byte, error) {
	if len(n.Epochs) > MaxRekeys || len(n.Prekeys) > maxBundles {
		return nil, fmt.Errorf("envelope: encode need-rekey: %d epochs, %d prekeys: %w", len(n.Epochs), len(n.Prekeys), format.ErrTooLarge)
	}
	missing, err := encodeChains(n.Missing)
	if err != nil {
		return nil, err
	}
	have, err := encodeChains(n.Have)
	if err != nil {
		return nil, err
	}
	w := wireNeedRekey{Reason: uint64(n.Reason), Missing: missing, Have: have, Restored: n.Restored}
	for _, e := range n.Epochs {
		w.Epochs = append(w.Epochs, slices.Clone(e[:]))
	}
	for _, p := range n.Prekeys {
		w.Prekeys = append(w.Prekeys, p.Raw())
	}
	return identity.Marshal(w)
}

// ParseNeedRekey reads the body of TypeNeedRekey. The prekeys are parsed, not
// verified: StartEpoch does that.
func ParseNeedRekey(body []byte) (NeedRekey, error) {
	var w wireNeedRekey
	if identity.UnmarshalOpen(body, &w) != nil || w.Reason > maxReasonID || len(w.Epochs) > MaxRekeys || len(w.Prekeys) > maxBundles {
		return NeedRekey{}, malformed("need-rekey")
	}
	missing, err := parseChains(w.Missing)
	if err != nil {
		return NeedRekey{}, err
	}
	have, err := parseChains(w.Have)
	if err != nil {
		return NeedRekey{}, err
	}
	n := NeedRekey{Reason: RekeyReason(w.Reason), Missing: missing, Have: have, Restored: w.Restored}
	for _, e := range w.Epochs {
		if len(e) != 8 {
			return NeedRekey{}, malformed("need-rekey: epoch")
		}
		n.Epochs = append(n.Epochs, format.EpochID(e))
	}
	for _, raw := range w.Prekeys {
		p, err := identity.ParsePrekey(raw)
		if err != nil {
			return NeedRekey{}, malformed("need-rekey: prekey")
		}
		n.Prekeys = append(n.Prekeys, p)
	}
	return n, nil
}
