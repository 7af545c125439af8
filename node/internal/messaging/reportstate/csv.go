package reportstate

import (
	"strconv"
	"strings"
	"time"
	"unicode"

	"outrider/node/api/wire"
	"outrider/offline/table"
)

// csvHeader begins with a byte order mark, without which Excel does not read UTF-8.
const csvHeader = "\ufeffsent (UTC),form,precedence,state,from,to,must act,taken by,ended by,summary,location,latitude,longitude,answers,steps,id"

// csvOf returns rows as CSV (RFC 4180), in which a spreadsheet reads all that users wrote as text.
func csvOf(rows []wire.ReportRow) []byte {
	lines := []string{csvHeader}
	for _, r := range rows {
		var lat, lon string
		if r.Point != nil {
			lat, lon = strconv.FormatFloat(r.Point[0], 'f', 5, 64), strconv.FormatFloat(r.Point[1], 'f', 5, 64)
		}
		lines = append(lines, table.Line(
			utc(r.Sent), cell(r.Form), r.Precedence, r.State, cell(r.From.Name), cell(r.To), cell(names(r.Asked)), cell(names(r.Takers)), cell(names(r.EndedBy)),
			cell(r.Summary), cell(r.Location), lat, lon, cell(answers(r)), cell(history(r)), cell(r.ID),
		))
	}
	return []byte(strings.Join(lines, "\r\n") + "\r\n")
}

// cell also removes the characters that would control a terminal or reorder the text.
func cell(text string) string {
	return table.AsText(strings.Map(func(r rune) rune {
		if unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			return ' '
		}
		return r
	}, text))
}

func utc(t wire.Time) string { return t.UTC().Format(time.DateTime) }

func names(people []wire.Person) string {
	var list []string
	for _, p := range people {
		list = append(list, p.Name)
	}
	return strings.Join(list, ", ")
}

func answers(row wire.ReportRow) string {
	if row.Report == nil {
		return ""
	}
	var list []string
	for _, line := range row.Report.Lines {
		list = append(list, strings.TrimPrefix(line.Label+": "+line.Value, ": "))
	}
	return strings.Join(list, " | ")
}

func history(row wire.ReportRow) string {
	var list []string
	for _, s := range row.Steps {
		list = append(list, s.Step+" by "+s.By.Name+" "+utc(s.Time))
	}
	return strings.Join(list, " | ")
}
