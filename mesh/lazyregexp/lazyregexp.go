// Package lazyregexp compiles the regular expressions of package variables at their first use, so
// that a command does not pay for all of them when the program starts.
package lazyregexp

import (
	"os"
	"regexp"
	"strings"
	"sync"
)

// New returns a function that returns the compiled expression. It is safe for concurrent use, and
// panics as regexp.MustCompile does. A test program compiles at once, so that no test of a package
// passes with an invalid expression in it.
func New(expr string) func() *regexp.Regexp {
	compiled := sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expr) })
	if len(os.Args) > 0 && strings.HasSuffix(os.Args[0], ".test") {
		compiled()
	}
	return compiled
}
