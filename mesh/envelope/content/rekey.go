package content

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// Limits of a request.
const (
	MaxRekeys   = 16 // epochs one request names
	maxBundles  = 4  // prekey bundles in a request
	maxReasonID = 255
)

// A RekeyReason says why a device cannot read what was sent to it.
type RekeyReason uint8

// Reasons.
const (
	RekeyPrekeyGone  RekeyReason = 1 // the wrap was made for a destroyed prekey
	RekeyKeyGone     RekeyReason = 2 // messages came after their keys were given up
	RekeyTooFarAhead RekeyReason = 3 // more than envelope.MaxJump messages are missing
	RekeyCloned      RekeyReason = 4 // two messages with one identity
)

// NeedRekey is the body of TypeNeedRekey: start a new epoch, and seal what is
// unexpired of the named messages again.
type NeedRekey struct {
	Reason  RekeyReason
	Epochs  []format.EpochID        // that are of no more use
	Missing []format.ChainRanges    // of the addressee's chains
	Prekeys []identity.PrekeyBundle // fresh ones of the asking device
	// Have is what the asking device holds of the addressee's chains. With
	// Restored it asks for everything else that is still wanted: the device
	// was put back from a copy then (prekey.RestoredAt). Programs that know neither
	// do what the other fields say.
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
