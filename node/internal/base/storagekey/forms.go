package storagekey

import (
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"outrider/mesh/identity/kdf"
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
	plain := straightQuotes.Replace(norm.NFC.String(strings.TrimSpace(string(forms[0]))))
	for _, form := range []string{plain, lowerFirst(plain)} { // each costs two key derivations
		known := slices.ContainsFunc(forms, func(f []byte) bool { return string(f) == form })
		if form != "" && !known {
			forms = append(forms, []byte(form))
		}
	}
	return forms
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
