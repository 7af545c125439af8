package table

import (
	"strings"

	"outrider/mesh/lazyregexp"
)

// nonText matches what a spreadsheet might read as a formula, number, date, boolean or error.
var nonText = lazyregexp.New(`^\PL|^(?i:true|false)\s*$|^(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL*[\s\-/.,]*\d`)

// AsText prefixes an apostrophe if a spreadsheet would read user text as another type; grid
// 0451 must not become 451. A program recovers the text by removing one leading apostrophe.
func AsText(cell string) string {
	if nonText().MatchString(cell) {
		return "'" + cell
	}
	return cell
}

// Line returns a row of CSV, without its line end, with every cell quoted. Spreadsheets guess the
// separator from the character after the first closing quote. If only some cells were quoted, a
// user's text could determine that guess.
func Line(cells ...string) string {
	quoted := make([]string, len(cells))
	for i, c := range cells {
		quoted[i] = `"` + strings.ReplaceAll(c, `"`, `""`) + `"`
	}
	return strings.Join(quoted, ",")
}
