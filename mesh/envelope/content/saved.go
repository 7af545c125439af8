package content

import (
	"fmt"
	"strings"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// SavedSpace is the space of saved items, which no other item has. Those below it are theirs too.
const SavedSpace = "saved"

// IsSavedSpace tells whether the items of a space are saved ones.
func IsSavedSpace(space string) bool { return strings.HasPrefix(space+"/", SavedSpace+"/") }

// A Saved is the body of TypeSaved: an item that stays when its message has ended, and
// that any device which has it may send again.
type Saved struct {
	Item
	Lasting
	File []byte `cbor:"8,keyasint,omitempty"` // the body of a TypeFile
}

// Lasting is what a repetition says of the version that it repeats. It is zero in a new one.
type Lasting struct {
	Repeats uint64 `cbor:"6,keyasint,omitempty"` // that version, which is this message's too
	Age     uint32 `cbor:"7,keyasint,omitempty"` // seconds since it was written
}

func (s Saved) fits() bool {
	return s.Item.fits() && IsSavedSpace(s.Space) && !s.Personal && s.Repeats <= MaxItemVersion && (s.File == nil || len(s.Body) > 0)
}

// Encode makes the body.
func (s Saved) Encode() ([]byte, error) {
	if !s.fits() {
		return nil, fmt.Errorf("envelope: encode saved item: %w", format.ErrMalformed)
	}
	return identity.Marshal(s)
}

// ParseSaved reads the body of TypeSaved. ParseFile reads its File.
func ParseSaved(body []byte) (s Saved, err error) {
	if identity.UnmarshalOpen(body, &s) != nil || !s.fits() {
		return Saved{}, malformed("saved item")
	}
	return s, nil
}
