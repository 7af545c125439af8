package content

import (
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// An Item is the body of TypeItem: one version of an entry in a key-value store that the
// members of a conversation share. Its version is the message's timestamp plus the field Lead.
type Item struct {
	Space    string `cbor:"1,keyasint"` // namespace
	Key      string `cbor:"2,keyasint"`
	Body     []byte `cbor:"3,keyasint,omitempty"` // empty if the item is deleted
	Lead     uint64 `cbor:"4,keyasint,omitempty"` // added to the timestamp to give the version
	Personal bool   `cbor:"5,keyasint,omitempty"` // each author has a separate item under this key
	// Span is 1 plus the distance of this version from the first one after the item's last deletion.
	// It is set for a personal item, except by releases 1 to 4.
	Span uint64 `cbor:"9,keyasint,omitempty"`
}

// Limits of an item.
const (
	MaxItemName    = 512      // bytes of a space, and of a key
	MaxItemBody    = 48 << 10 // bytes
	MaxItemVersion = 1 << 62  // higher versions are clamped to this
)

// IsItemName reports whether s is a valid Space or Key.
func IsItemName(s string) bool {
	return s != "" && len(s) <= MaxItemName && utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

func (i Item) valid() bool {
	return IsItemName(i.Space) && IsItemName(i.Key) && len(i.Body) <= MaxItemBody && i.Lead <= MaxItemVersion
}

// Encode makes the body.
func (i Item) Encode() ([]byte, error) {
	if !i.valid() {
		return nil, fmt.Errorf("envelope: encode item: %w", format.ErrMalformed)
	}
	return identity.Marshal(i)
}

// ParseItem reads the body of TypeItem. The meaning of Body depends on the Space.
func ParseItem(body []byte) (i Item, err error) {
	if identity.UnmarshalOpen(body, &i) != nil || !i.valid() {
		return Item{}, malformed("item")
	}
	return i, nil
}
