package policy

import (
	"errors"
	"strings"

	"aead.dev/minisign"
)

// releaseKey is the field for a minisign public key, in base64. It also accepts the whole text
// of a public key file, and stores None as "".
func releaseKey(at func(*Config) *string) field {
	parse := func(text string) (string, error) {
		if text == None {
			return "", nil
		}
		var key minisign.PublicKey
		text = strings.TrimSpace(text)
		if strings.HasPrefix(text, "untrusted comment:") {
			text = text[strings.LastIndexAny(text, " \n")+1:] // a form's field turns the newline into a space
		}
		if strings.Contains(text, "\n") || key.UnmarshalText([]byte(text)) != nil {
			return "", errors.New("give one minisign public key, the 56 characters that begin with RW, or none")
		}
		return key.String(), nil
	}
	return fieldOf(Text, at, orNone, parse, lower)
}
