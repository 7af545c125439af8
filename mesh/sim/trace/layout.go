package trace

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"outrider/offline/table"
)

// lookAhead is how many rows decide the way that a file writes its dates.
const lookAhead = 10_000

var (
	contactColumns = [4]string{"time", "node", "other node", "up or down"}
	contactWords   = [4][]string{
		{"time", "time_s", "at", "when", "date", "timestamp"},
		{"a", "node_a", "node1", "node_1", "from", "source"},
		{"b", "node_b", "node2", "node_2", "to", "peer"},
		{"contact", "event", "state", "status", "link"},
	}
)

// find returns the column that one of the words heads, or -1.
func (r *rows) find(words []string) int {
	for _, w := range words {
		if i := slices.IndexFunc(r.header, func(name string) bool {
			name, _, _ = strings.Cut(strings.ToLower(name), "(")
			return strings.Join(strings.Fields(name), "_") == w
		}); i >= 0 {
			return i
		}
	}
	return -1
}

// contactPlaces returns the four columns of a trace, or nil unless the header names them all.
func (r *rows) contactPlaces() (places []int) {
	for _, words := range contactWords {
		places = append(places, r.find(words))
	}
	if slices.Contains(places, -1) {
		return nil
	}
	if len(r.header) > len(places) || !slices.IsSorted(places) {
		for i, heading := range r.header {
			use := "ignored"
			if c := slices.Index(places, i); c >= 0 {
				use = contactColumns[c]
			}
			r.notes = append(r.notes, fmt.Sprintf("column %s (%.40s): %s", table.Letter(i), heading, use))
		}
	}
	return places
}

// readDates looks ahead in the column of times, and sets r.date.
func (r *rows) readDates(column int) error {
	for len(r.ahead) < lookAhead && r.end == nil {
		var fields []string
		fields, r.end = r.row()
		if r.end == nil {
			r.ahead = append(r.ahead, table.Row{Line: r.line, Cells: fields})
		}
	}
	var cells []string
	for _, row := range r.ahead {
		cells = append(cells, row.Cell(column))
	}
	convert, how, err := table.Dates(table.Row{Cells: r.header}.Cell(column), cells)
	r.date = convert
	if how != "" {
		r.notes = append(r.notes, fmt.Sprintf("times are read as %s: %.40s is %.40s", how, table.Row{Cells: cells}.Cell(0), convert(table.Row{Cells: cells}.Cell(0))))
	}
	return err
}

// isFiller holds for a spreadsheet's empty row, and for its total.
func isFiller(fields []string) bool {
	return len(fields) == 1 && fields[0] == "" || strings.EqualFold(fields[0], "total") && (len(fields) < 4 || slices.Contains(fields, ""))
}

// workbookText turns an xlsx file into lines of tab-separated fields, with the same numbers.
func workbookText(in io.Reader) (io.Reader, []string, error) {
	raw, err := io.ReadAll(io.LimitReader(in, table.MaxBytes+1))
	if err != nil {
		return nil, nil, err
	}
	t, err := table.Read(raw, nil)
	if err != nil {
		return nil, nil, err
	}
	var text strings.Builder
	line := 1
	for _, r := range t.Rows {
		text.WriteString(strings.Repeat("\n", min(r.Line-line, 100)) + strings.Join(r.Cells, "\t"))
		line = r.Line
	}
	return strings.NewReader(text.String()), t.Notes, nil
}
