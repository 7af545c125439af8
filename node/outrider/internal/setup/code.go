package setup

import (
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"os"
	"strings"

	"outrider/store/keep"
)

const (
	alphabet   = "0123456789ABCDEFGHJKMNPQRSTVWXYZ" // Crockford's base32
	codeLength = 12                                 // 60 bits
)

var errCodeForm = errors.New("a device code has 12 letters or digits, without U, of which at least 6 differ")

func newCode() string {
	for {
		var random [codeLength]byte
		rand.Read(random[:])
		for i, b := range random {
			random[i] = alphabet[b%32]
		}
		if code, err := parseCode(string(random[:])); err == nil {
			return code
		}
	}
}

var mistyped = strings.NewReplacer("O", "0", "I", "1", "L", "1", "-", "")

// parseCode returns a typed code in its printed form.
func parseCode(text string) (string, error) {
	text = mistyped.Replace(strings.ToUpper(strings.Join(strings.Fields(text), "")))
	distinct := map[rune]bool{}
	for _, r := range text {
		distinct[r] = true
	}
	if len(text) != codeLength || strings.Trim(text, alphabet) != "" || len(distinct) < codeLength/2 {
		return "", errCodeForm
	}
	return text[:4] + "-" + text[4:8] + "-" + text[8:], nil
}

func (d Device) code() (string, error) {
	raw, err := os.ReadFile(d.path("code"))
	if err != nil {
		return "", err
	}
	return parseCode(string(raw))
}

func (d Device) hasCode(typed string) bool {
	want, err := d.code()
	got, _ := parseCode(typed)
	return err == nil && subtle.ConstantTimeCompare([]byte(got), []byte(want)) == 1
}

// SetCode replaces the device code, for instance with one that is on a label already.
func (d Device) SetCode(text string) error {
	code, err := parseCode(text)
	if err != nil {
		return err
	}
	return d.fresh(func() error { return keep.Replace(d.path("code"), []byte(code)) })
}
