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

// Lines writes records as they stand, one in a line.
func Lines(w io.Writer) Writer { return lines{bufio.NewWriter(w)} }

type lines struct{ w *bufio.Writer }

func (l lines) Add(line []byte, _ *compliance.Record) error {
	if _, err := l.w.Write(line); err != nil {
		return err
	}
	return l.w.WriteByte('\n')
}

func (l lines) Close() error { return l.w.Flush() }

// Table writes CSV (RFC 4180), one record a row.
func Table(w io.Writer, cast *inquiry.Cast) (Writer, error) {
	t := table{lines{bufio.NewWriter(w)}, cast}
	_, err := t.w.WriteString("record,time (UTC),type,sender,receiver,text,file,latitude,longitude,about,message id,conversation,room,could see\n")
	return t, err
}

type table struct {
	lines
	cast *inquiry.Cast
}

// row quotes every cell. A spreadsheet guesses the separator from what stands behind the
// first quotes, so with fewer of them somebody's text would choose it.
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
		strconv.FormatUint(r.X().N, 10), inert(r.TimeISO), inert(Kind(r)), asText(r.Sender), asText(r.Receiver), asText(Text(r)), inert(copied), lat, lon,
		inert(r.About()), inert(r.MessageID), inert(r.VGroupID), asText(t.cast.Title(r)), asText(names(t.cast.Witnesses(r))),
	)
}

var (
	formula = regexp.MustCompile(`^[\s\pZ\pC]*[=+\-@＝＋－＠]|^[\t\r\n]`)
	// value is what a spreadsheet might take for a number, a date, a truth or an error.
	value = regexp.MustCompile(`^\PL|^(?i:true|false)\s*$|^(?i:jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL*[\s\-/.,]*\d`)
)

// inert keeps a spreadsheet from taking a cell for a formula.
func inert(cell string) string {
	if formula.MatchString(cell) {
		return "'" + cell
	}
	return cell
}

// asText keeps it from taking what somebody wrote for anything but text: grid 0451 is not
// 451. A program gets the words back by taking one apostrophe off the front.
func asText(cell string) string {
	if value.MatchString(cell) {
		return "'" + cell
	}
	return cell
}
