package content

import (
	"fmt"
	"strings"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// SavedSpace is the Item.Space reserved for saved items, together with all spaces below it.
const SavedSpace = "saved"

// IsSavedSpace reports whether space is SavedSpace or below it.
func IsSavedSpace(space string) bool { return strings.HasPrefix(space+"/", SavedSpace+"/") }

// AttachedTo returns the space of the items whose files the saved items of a space hold. Such a
// saved item is an attachment, and has the key of its item. ok is false for any other space.
func AttachedTo(space string) (itemSpace string, ok bool) {
	return strings.TrimPrefix(space, SavedSpace+"/"), strings.HasPrefix(space, SavedSpace+"/drawer/")
}

// A Saved is the body of TypeSaved: an Item that a conversation keeps after its message has
// expired. Any device that holds it may send it again.
type Saved struct {
	Item
	Lasting
	File []byte `cbor:"8,keyasint,omitempty"` // the body of a TypeFile
}

// A Lasting describes the original version of a saved item that is being sent again. It is zero
// in a new version.
type Lasting struct {
	Repeats uint64 `cbor:"6,keyasint,omitempty"` // the original's version, which this message keeps
	Age     uint32 `cbor:"7,keyasint,omitempty"` // seconds since the original was written
}

func (s Saved) valid() bool {
	return s.Item.valid() && IsSavedSpace(s.Space) && !s.Personal && s.Repeats <= MaxItemVersion && (s.File == nil || len(s.Body) > 0)
}

// Encode makes the body.
func (s Saved) Encode() ([]byte, error) {
	if !s.valid() {
		return nil, fmt.Errorf("envelope: encode saved item: %w", format.ErrMalformed)
	}
	return identity.Marshal(s)
}

// ParseSaved reads the body of TypeSaved. ParseFile reads its File.
func ParseSaved(body []byte) (s Saved, err error) {
	if identity.UnmarshalOpen(body, &s) != nil || !s.valid() {
		return Saved{}, malformed("saved item")
	}
	return s, nil
}
