package content

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// An Item is the body of TypeItem: one version of something that the people of a
// conversation keep together under a name. Its version is the message's Sent plus Lead.
type Item struct {
	Space    string `cbor:"1,keyasint"`
	Key      string `cbor:"2,keyasint"`
	Body     []byte `cbor:"3,keyasint,omitempty"` // empty: the item is deleted
	Lead     uint64 `cbor:"4,keyasint,omitempty"`
	Personal bool   `cbor:"5,keyasint,omitempty"` // each author has an item of this name
}

// Limits of an item.
const (
	MaxItemName    = 512      // bytes of a space, and of a key
	MaxItemBody    = 48 << 10 // bytes
	MaxItemVersion = 1 << 62  // higher ones count as this
)

// IsItemName tells whether a text may be a space or a key.
func IsItemName(s string) bool {
	return s != "" && len(s) <= MaxItemName && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

func (i Item) fits() bool {
	return IsItemName(i.Space) && IsItemName(i.Key) && len(i.Body) <= MaxItemBody && i.Lead <= MaxItemVersion
}

// Encode makes the body.
func (i Item) Encode() ([]byte, error) {
	if !i.fits() {
		return nil, fmt.Errorf("envelope: encode item: %w", format.ErrMalformed)
	}
	return identity.Marshal(i)
}

// ParseItem reads the body of TypeItem. What Body means is the space's business.
func ParseItem(body []byte) (i Item, err error) {
	if identity.UnmarshalOpen(body, &i) != nil || !i.fits() {
		return Item{}, malformed("item")
	}
	return i, nil
}
