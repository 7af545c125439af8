package typed

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// Name returns the form in which a name is stored: Unicode NFC, which keyboards produce.
func Name(name string) string { return norm.NFC.String(name) }

// SameName reports whether two names are equal, ignoring case, Unicode normalisation, spacing
// and invisible characters. All comparisons of user names go through it.
func SameName(a, b string) bool { return a == b || NameKey(a) == NameKey(b) }

// NameKey returns a map key that is equal for exactly those names that SameName considers equal.
func NameKey(name string) string {
	return norm.NFKC.String(strings.Join(strings.Fields(strings.Map(foldCase, Plain(name))), " "))
}

// Plain removes invisible characters from text and normalises it to NFKC. That undoes the
// ligatures of word processors and the full-width digits of phones.
func Plain(text string) string {
	return strings.Map(func(r rune) rune {
		if Invisible(r) {
			return -1
		}
		return r
	}, norm.NFKC.String(text))
}

// foldCase returns the smallest rune that equals r under the case folding of strings.EqualFold.
func foldCase(r rune) rune {
	least := r
	for f := unicode.SimpleFold(r); f != r; f = unicode.SimpleFold(f) {
		least = min(least, f)
	}
	return least
}

// Invisible reports whether r has no visible form, like joiners, direction marks, variation
// selectors and fillers.
func Invisible(r rune) bool {
	return unicode.Is(unicode.Cf, r) || unicode.Is(unicode.Variation_Selector, r) || unicode.Is(unicode.Other_Default_Ignorable_Code_Point, r)
}

// Named returns the elements of list whose name matches input according to SameName. If exactly
// one of them is spelled like input, including case, only that one is returned.
func Named[T any](list []T, name func(T) string, input string) []T {
	var same, exact []T
	for _, one := range list {
		n := name(one)
		if n == "" || !SameName(n, input) {
			continue
		}
		same = append(same, one)
		if Name(n) == Name(input) {
			exact = append(exact, one)
		}
	}
	if len(exact) == 1 {
		return exact
	}
	return same
}
