package export

import (
	"bufio"
	"io"
	"strconv"

	"outrider/mesh/lazyregexp"
	"outrider/offline/compliance"
	"outrider/offline/compliance/inquiry"
	sheet "outrider/offline/table"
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

func (t table) row(cells ...string) error { return t.lines.Add([]byte(sheet.Line(cells...)), nil) }

func (t table) Add(_ []byte, r *compliance.Record) error {
	copied := ""
	if r.File != nil {
		copied = r.File.LocalFilename
	}
	lat, lon := position(r)
	return t.row(
		strconv.FormatUint(r.X().N, 10), escapeFormula(r.TimeISO), escapeFormula(Kind(r)), sheet.AsText(r.Sender), sheet.AsText(r.Receiver), sheet.AsText(Text(r)), escapeFormula(copied), lat, lon,
		escapeFormula(r.About()), escapeFormula(r.MessageID), escapeFormula(r.VGroupID), sheet.AsText(t.cast.Title(r)), sheet.AsText(names(t.cast.Witnesses(r))),
	)
}

var formula = lazyregexp.New(`^[\s\pZ\pC]*[=+\-@＝＋－＠]|^[\t\r\n]`)

// escapeFormula prefixes an apostrophe if a spreadsheet would evaluate cell as a formula.
func escapeFormula(cell string) string {
	if formula().MatchString(cell) {
		return "'" + cell
	}
	return cell
}
