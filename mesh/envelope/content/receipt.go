package content

import (
	"fmt"
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// Limits of lists of ranges. A chain is the numbered sequence of one sender's messages in one
// epoch (key period).
const (
	MaxChains = 32  // chains in one receipt or request
	MaxRanges = 128 // ranges per chain
)

// A Receipt is the body of TypeReceipt (decrypted and stored) and of TypeRead (displayed). Its
// ranges are cumulative, so the newest receipt replaces earlier ones.
type Receipt struct {
	Chains []format.ChainRanges
}

type wireReceipt struct {
	Chains []wireChain `cbor:"1,keyasint"`
}

// wireChain encodes each range as two numbers: its distance from the end of the previous range,
// and its length minus one.
type wireChain struct {
	_      struct{} `cbor:",toarray"`
	Epoch  []byte
	Slot   uint64
	Ranges []uint64
}

// Encode makes the body.
func (r Receipt) Encode() ([]byte, error) {
	chains, err := encodeChains(r.Chains)
	if err != nil {
		return nil, err
	}
	return identity.Marshal(wireReceipt{chains})
}

// ParseReceipt reads the body of TypeReceipt or TypeRead.
func ParseReceipt(body []byte) (Receipt, error) {
	var w wireReceipt
	if identity.UnmarshalOpen(body, &w) != nil {
		return Receipt{}, malformed("receipt")
	}
	chains, err := parseChains(w.Chains)
	return Receipt{chains}, err
}

func encodeChains(chains []format.ChainRanges) ([]wireChain, error) {
	if len(chains) > MaxChains {
		return nil, fmt.Errorf("envelope: encode ranges of %d chains, at most %d: %w", len(chains), MaxChains, format.ErrTooLarge)
	}
	out := make([]wireChain, 0, len(chains))
	for _, c := range chains {
		if len(c.Ranges) > MaxRanges {
			return nil, fmt.Errorf("envelope: encode %d ranges, at most %d: %w", len(c.Ranges), MaxRanges, format.ErrTooLarge)
		}
		w := wireChain{Epoch: slices.Clone(c.Epoch[:]), Slot: uint64(c.Slot), Ranges: []uint64{}}
		next := uint64(0)
		for _, r := range c.Ranges {
			if uint64(r.From) < next || r.To < r.From {
				return nil, fmt.Errorf("envelope: encode ranges: not ascending: %w", format.ErrMalformed)
			}
			w.Ranges = append(w.Ranges, uint64(r.From)-next, uint64(r.To-r.From))
			next = uint64(r.To) + 1
		}
		out = append(out, w)
	}
	return out, nil
}

func parseChains(ws []wireChain) ([]format.ChainRanges, error) {
	if len(ws) > MaxChains {
		return nil, malformed("ranges: too many chains")
	}
	var out []format.ChainRanges
	for _, w := range ws {
		if len(w.Epoch) != 8 || w.Slot >= format.MaxMembers || len(w.Ranges)%2 != 0 || len(w.Ranges)/2 > MaxRanges {
			return nil, malformed("ranges")
		}
		c := format.ChainRanges{Epoch: format.EpochID(w.Epoch), Slot: uint16(w.Slot)}
		next := uint64(0)
		for i := 0; i < len(w.Ranges); i += 2 {
			skip, length := w.Ranges[i], w.Ranges[i+1]
			if skip > 1<<32 || length > 1<<32 || next+skip+length >= 1<<32 {
				return nil, malformed("ranges: index out of bounds")
			}
			c.Ranges = append(c.Ranges, format.Range{From: uint32(next + skip), To: uint32(next + skip + length)})
			next += skip + length + 1
		}
		out = append(out, c)
	}
	return out, nil
}
