package storagekey

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"outrider/mesh/identity/kdf"
	"outrider/offline/deeplink"
)

// A passphrase is chosen on one keyboard and typed on another. Phones replace quotes, capitalise the
// first letter and append spaces, and some systems send accents apart from their letters.

var straightQuotes = strings.NewReplacer("\u2018", "'", "\u2019", "'", "\u201c", `"`, "\u201d", `"`, "\u201e", `"`)

// formsOf returns the passphrases that somebody may have meant, beginning with the one as given.
func formsOf(given []byte) [][]byte {
	forms := kdf.Forms(given)
	if !utf8.Valid(forms[0]) {
		return forms
	}
	plain := plainForm(string(forms[0]))
	for _, form := range []string{plain, lowerFirst(plain)} { // each costs two key derivations
		known := slices.ContainsFunc(forms, func(f []byte) bool { return string(f) == form })
		if form != "" && !known {
			forms = append(forms, []byte(form))
		}
	}
	return forms
}

func plainForm(text string) string {
	return straightQuotes.Replace(norm.NFC.String(strings.TrimSpace(text)))
}

// Typed returns the holder for passphrases that were chosen on a phone, or says why they will not do.
// Both may be empty. They are stored in their plain form, which every keyboard can type.
func Typed(passphrase, duress string) (Holder, error) {
	if passphrase == "" && duress == "" {
		return Holder{}, nil
	}
	h := Holder{Passphrase: []byte(plainForm(passphrase)), Duress: []byte(plainForm(duress))}
	if strings.ContainsFunc(passphrase+duress, unicode.IsControl) {
		return Holder{}, errors.New("a storage passphrase must be one line of text")
	}
	if err := deeplink.CheckPassword(h.Passphrase); err != nil {
		return Holder{}, fmt.Errorf("storage passphrase: %w", err)
	}
	if duress == "" {
		return h, nil
	}
	if err := deeplink.CheckPassword(h.Duress); err != nil {
		return Holder{}, fmt.Errorf("duress passphrase: %w", err)
	}
	if Confusable(h.Passphrase, h.Duress) {
		return Holder{}, errors.New("the duress passphrase must differ from the passphrase")
	}
	return h, nil
}

func lowerFirst(text string) string {
	first, size := utf8.DecodeRuneInString(text)
	if size == 0 {
		return text
	}
	return string(unicode.ToLower(first)) + text[size:]
}

// Confusable reports whether two passphrases are too alike for one to be the other's duress passphrase.
func Confusable(a, b []byte) bool {
	plain := func(p []byte) string {
		text := norm.NFC.String(strings.TrimSpace(string(p)))
		return norm.NFC.String(strings.ToLower(straightQuotes.Replace(text)))
	}
	return strings.EqualFold(plain(a), plain(b))
}
