package kdf

import (
	"bytes"
	"encoding/base64"
	"unicode/utf8"
)

// maxForms limits the key derivations that one password can cost.
const maxForms = 6

// AnyOf packs several candidate forms of a password into one value. A password read from a file
// is ambiguous, for example in its line ending. Pass the likeliest form first: Lock uses only
// that one, and Unlock tries all. Forms that do not fit into MaxPassword are dropped from the
// end.
func AnyOf(forms ...[]byte) []byte {
	out := bytes.Clone(forms[0])
	for _, f := range forms[1:] {
		more := base64.RawStdEncoding.AppendEncode([]byte{0}, f)
		if len(out)+len(more) > MaxPassword {
			break
		}
		out = append(out, more...)
	}
	return out
}

// Forms returns the forms that AnyOf packed. For any other password it returns just that password.
func Forms(password []byte) [][]byte {
	parts := bytes.Split(password, []byte{0})
	forms := parts[:1:1]
	for _, p := range parts[1:] {
		f, err := base64.RawStdEncoding.Strict().AppendDecode(nil, p)
		if err != nil || len(f) == 0 || len(forms) >= maxForms {
			return [][]byte{password}
		}
		forms = append(forms, f)
		if !utf8.Valid(f) && len(forms) < maxForms { // version 0.1.0 received invalid UTF-8 with JSON's replacement characters
			forms = append(forms, []byte(string([]rune(string(f)))))
		}
	}
	return forms
}
