package content

import (
	"fmt"
	"unicode/utf8"

	"outrider/mesh/envelope/internal/format"
	"outrider/mesh/identity"
)

// MaxName is the longest display name, in bytes.
const MaxName = 64

// A Profile is the body of TypeProfile.
type Profile struct {
	Name string // display name
}

type wireProfile struct {
	Name string `cbor:"1,keyasint"`
}

// Encode makes the body.
func (p Profile) Encode() ([]byte, error) {
	if len(p.Name) > MaxName || !utf8.ValidString(p.Name) {
		return nil, fmt.Errorf("envelope: encode profile: name of %d bytes, at most %d of UTF-8: %w", len(p.Name), MaxName, format.ErrTooLarge)
	}
	return identity.Marshal(wireProfile(p))
}

// ParseProfile reads the body of TypeProfile.
func ParseProfile(body []byte) (Profile, error) {
	var w wireProfile
	if identity.UnmarshalOpen(body, &w) != nil || len(w.Name) > MaxName {
		return Profile{}, malformed("profile")
	}
	return Profile(w), nil
}
