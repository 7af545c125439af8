package identity

import (
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

// assigned holds the characters that releases 1 to 4 know. They refuse a record whose name has a later one.
var assigned = rangetable.Assigned("15.0.0")

// IsGraphic reports whether r may be part of a name in a signed record. Unlike unicode.IsGraphic, its
// answer does not depend on the version of Go, so all nodes accept the same names.
func IsGraphic(r rune) bool {
	return unicode.IsGraphic(r) && unicode.Is(assigned, r)
}
