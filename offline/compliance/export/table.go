package export

import (
	"bufio"
	"io"
	"regexp"
	"strconv"
	"strings"

	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
)

// Lines returns a Writer that exports the journal lines unchanged.
func Lines(w io.Writer) Writer { return lines{bufio.NewWriter(w)} }

type lines struct{ w *bufio.Writer }

func (l lines) Add(line []byte, _ *compliance.Record) error {
	if _, err := l.w.Write(line); err != nil {
		return err
	}
	return l.w.WriteByte('\n')
}

func (l lines) Close() error { return l.w.Flush() }

// Table returns a Writer that exports CSV (RFC 4180), one row for each record. cast, the
// archive's membership history, supplies room titles and the users who could see each record.
func Table(w io.Writer, cast *inquiry.Cast) (Writer, error) {
	t := table{lines{bufio.NewWriter(w)}, cast}
	_, err := t.w.WriteString("record,time (UTC),type,sender,receiver,text,file,latitude,longitude,about,message id,conversation,room,could see\n")
	return t, err
}

type table struct {
	lines
	cast *inquiry.Cast
}

// row writes a row with every cell quoted. Spreadsheets guess the separator from the character
// after the first closing quote. If only some cells were quoted, a message's text could
// determine that guess.
func (t table) row(cells ...string) error {
	for i, c := range cells {
		cells[i] = `"` + strings.ReplaceAll(c, `"`, `""`) + `"`
	}
	return t.lines.Add([]byte(strings.Join(cells, ",")), nil)
}

func (t table) Add(_ []byte, r *compliance.Record) error {
	copied := ""
	if r.File != nil {
		copied = r.File.LocalFilename
	}
	lat, lon := position(r)
	return t.row(
		strconv.FormatUint(r.X().N, 10), escapeFormula(r.TimeISO), escapeFormula(Kind(r)), asText(r.Sender), asText(r.Receiver), asText(Text(r)), escapeFormula(copied), lat, lon,
		escapeFormula(r.About()), escapeFormula(r.MessageID), escapeFormula(r.VGroupID), asText(t.cast.Title(r)), asText(names(t.cast.Witnesses(r))),
	)
}

var (
	formula = regexp.MustCompile(`^[\s\pZ\pC]*[=+\-@＝＋－＠]|^[\t\r\n]`)
	// nonText matches what a spreadsheet might read as a number, date, boolean or error.
	nonText = regexp.MustCompile(`^\PL|^(?i:true|false)\s*$|^(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL*[\s\-/.,]*\d`)
)

// escapeFormula prefixes an apostrophe if a spreadsheet would evaluate cell as a formula.
func escapeFormula(cell string) string {
	if formula.MatchString(cell) {
		return "'" + cell
	}
	return cell
}

// asText prefixes an apostrophe if a spreadsheet would read user text as another type; grid
// 0451 must not become 451. A program recovers the text by removing one leading apostrophe.
func asText(cell string) string {
	if nonText.MatchString(cell) {
		return "'" + cell
	}
	return cell
}
