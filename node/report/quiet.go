package report

import (
	"fmt"
	"log/slog"
	"strings"

	"outrider/mesh/lazyregexp"
)

// Quiet is the ReplaceAttr function of the node's log handlers. Errors from strconv, time, url
// and others quote their input, which may be a message, a name or a position. So Quiet removes
// quoted text and coordinates from errors.
func Quiet(_ []string, a slog.Attr) slog.Attr {
	v := a.Value.Resolve()
	if err, ok := v.Any().(error); ok {
		return slog.String(a.Key, scrubError(err.Error()))
	}
	if a.Key == "err" { // not an error value, such as the value of a recovered panic
		return slog.String(a.Key, scrubError(fmt.Sprint(v.Any())))
	}
	return a
}

// coordinatePattern matches decimal degrees (a single number with four or more decimals, or a
// pair with two or more), degrees and minutes, and MGRS references.
var coordinatePattern = lazyregexp.New(`[-+]?\b[0-9]{1,3}\.[0-9]{4,}\b|[-+]?\b[0-9]{1,3}\.[0-9]{2,}[,; /]+[-+]?[0-9]{1,3}\.[0-9]{2,}\b|` +
	`[0-9]{1,3}°[ 0-9.′″'"]*|\b[0-9]{1,2}[C-HJ-NP-X] ?[A-HJ-NP-Z]{2} ?[0-9]{2,5} ?[0-9]{2,5}\b`)

// procFDPrefix matches the path through which a node opens its data directory (home.Place). It
// means nothing to a reader.
var procFDPrefix = lazyregexp.New(`/proc/self/fd/[0-9]+/`)

// scrubError removes coordinates, and everything between the first quotation mark and the last.
// With nested quotes, there is no telling which parts are user text.
func scrubError(s string) string {
	if i := strings.IndexAny(s, "\"`"); i >= 0 {
		j := strings.LastIndexAny(s, "\"`")
		s = s[:i] + `"…"` + s[max(i, j)+1:]
	}
	return coordinatePattern().ReplaceAllString(procFDPrefix().ReplaceAllString(s, ""), "(place)")
}
