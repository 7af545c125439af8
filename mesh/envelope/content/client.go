package content

import (
	"slices"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// A ClientReport tells of the phones and other clients behind a device. It rides in the body
// of a receipt or a tally, under keys that earlier releases skip.
type ClientReport struct {
	// Fetched are messages that a client holds. A tally has ticks of KindFetched instead.
	Fetched []format.ChainRanges
	// Idle is one more than the whole minutes since a client was last heard; 0 says nothing.
	Idle uint16
}

type wireClientReport struct {
	Fetched []wireChain `cbor:"3,keyasint,omitempty"`
	Idle    uint16      `cbor:"4,keyasint,omitempty"`
}

// AddTo returns an encoded Receipt or Tally with the report in it.
func (r ClientReport) AddTo(body []byte) ([]byte, error) {
	const emptyMap = 0xa0 // in CBOR; the low bits count the keys
	if len(body) == 0 || body[0] < emptyMap || body[0] > emptyMap+2 {
		return nil, malformed("client report: no receipt or tally")
	}
	chains, err := encodeChains(r.Fetched)
	if err != nil {
		return nil, err
	}
	more, err := identity.Marshal(wireClientReport{chains, r.Idle})
	if err != nil {
		return nil, err
	}
	both := slices.Concat(body, more[1:])
	both[0] += more[0] - emptyMap
	return both, nil
}

// ParseClientReport reads the report in a receipt or tally. It is zero if there is none.
func ParseClientReport(body []byte) (ClientReport, error) {
	var w wireClientReport
	if identity.UnmarshalOpen(body, &w) != nil {
		return ClientReport{}, malformed("client report")
	}
	chains, err := parseChains(w.Fetched)
	return ClientReport{chains, w.Idle}, err
}
