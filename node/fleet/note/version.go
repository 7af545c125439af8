package note

import (
	"cmp"
	"slices"
	"strings"

	"outrider/mesh/lazyregexp"
)

var versionForm = lazyregexp.New(`^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)(-[0-9A-Za-z-]+(\.[0-9A-Za-z-]+)*)?$`)

// GoodVersion reports whether s is like 1.2.3 or 1.2.3-rc.1.
func GoodVersion(s string) bool { return len(s) <= 64 && versionForm().MatchString(s) }

// Newer reports whether version a comes after b, by Semantic Versioning 2.0.0, rule 11. An
// invalid version, such as that of an unstamped build, comes before all valid ones.
func Newer(a, b string) bool {
	if !GoodVersion(a) || !GoodVersion(b) {
		return GoodVersion(a)
	}
	a, aEarly, _ := strings.Cut(a, "-")
	b, bEarly, _ := strings.Cut(b, "-")
	if c := compareParts(a, b); c != 0 {
		return c > 0
	}
	if aEarly == "" || bEarly == "" {
		return bEarly != ""
	}
	return compareParts(aEarly, bEarly) > 0
}

func compareParts(a, b string) int {
	return slices.CompareFunc(strings.Split(a, "."), strings.Split(b, "."), func(x, y string) int {
		switch xNumber, yNumber := strings.Trim(x, "0123456789") == "", strings.Trim(y, "0123456789") == ""; {
		case xNumber && yNumber:
			return cmp.Or(cmp.Compare(len(x), len(y)), cmp.Compare(x, y))
		case xNumber:
			return -1
		case yNumber:
			return 1
		}
		return cmp.Compare(x, y)
	})
}
