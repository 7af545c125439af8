// Package table reads tables as spreadsheets save them: xlsx, or delimited text in UTF-8,
// UTF-16 or Windows-1252. What the columns mean is up to the caller. Start with [Read] for a
// whole file, or [NewScanner] for a stream.
package table

import (
	"bytes"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"outrider/mesh/memory"
	"outrider/offline/typed"
)

// Limits of a table.
const (
	MaxBytes = 4 << 20
	maxRows  = 100_000
	maxCells = 1_000_000
)

// Separators may stand between the cells of a text file.
const Separators = "\t;,|"

// A Table holds the rows of a file that are not empty.
type Table struct {
	Rows  []Row
	Notes []string // assumptions that the user should check
	cells int
}

// A Row has no empty cells at its end.
type Row struct {
	Line  int
	Cells []string
}

// Cell is empty beyond the row's end.
func (r Row) Cell(i int) string {
	if i < 0 || i >= len(r.Cells) {
		return ""
	}
	return r.Cells[i]
}

// Letter names a column as spreadsheets do: 0 is A.
func Letter(i int) string {
	if i < 26 {
		return string(rune('A' + i))
	}
	return Letter(i/26-1) + Letter(i%26)
}

// IsWorkbook tells a spreadsheet's own format from text, by a file's first four bytes.
func IsWorkbook(head []byte) bool {
	return bytes.HasPrefix(head, []byte("PK\x03\x04")) || bytes.HasPrefix(head, []byte("\xd0\xcf\x11\xe0"))
}

// Read reads a file. headings counts the cells of a row that the caller knows as
// headings; the best such row decides the separator of a text file.
func Read(raw []byte, headings func([]string) int) (*Table, error) {
	return read(raw, headings, false)
}

// ReadShown is like Read, but also applies a workbook's number formats, as in 007 or 1.10. It is
// for tables whose numbers are labels and not quantities.
func ReadShown(raw []byte, headings func([]string) int) (*Table, error) {
	return read(raw, headings, true)
}

func read(raw []byte, headings func([]string) int, formatted bool) (*Table, error) {
	if len(raw) > MaxBytes {
		return nil, fmt.Errorf("it is larger than %d MiB", MaxBytes>>20)
	}
	defer memory.Job(memory.MaxJob)()
	if IsWorkbook(raw) {
		return readWorkbook(raw, formatted)
	}
	t := new(Table)
	text, err := t.decode(raw)
	if err != nil {
		return nil, err
	}
	text = strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(strings.TrimSuffix(text, "\x1a"))
	if line, rest, _ := strings.Cut(text, "\n"); len(line) == 5 && strings.EqualFold(line[:4], "sep=") && strings.ContainsRune(Separators, rune(line[4])) {
		return t, t.split("\n"+rest, rune(line[4])) // Excel's note to itself
	}
	return t, t.split(text, separator(text, headings))
}

// decode falls back on Windows-1252, unless the result is no Western text: other
// alphabets have whole words above ASCII.
func (t *Table) decode(raw []byte) (string, error) {
	text, err := typed.Text(raw)
	if err == nil || bytes.IndexByte(raw, 0) >= 0 {
		return text, err
	}
	if bytes.ContainsFunc(raw, func(r rune) bool { return r >= utf8.RuneSelf && r < 0x180 || r == '\ufeff' }) {
		return "", err // partly UTF-8
	}
	var out strings.Builder
	run := 0
	for _, b := range raw {
		r := charmap.Windows1252.DecodeByte(b)
		run++
		if b < 0xc0 {
			run = 0
		}
		if run > 3 || r == utf8.RuneError {
			return "", err
		}
		out.WriteRune(r)
	}
	t.Notes = append(t.Notes, "the file was read as Windows-1252; if accents look wrong, save it as xlsx or as CSV in UTF-8")
	return out.String(), nil
}

func (t *Table) split(text string, comma rune) error {
	r := csv.NewReader(strings.NewReader(text))
	r.Comma = comma
	r.FieldsPerRecord = -1
	r.LazyQuotes = true
	r.TrimLeadingSpace = comma != '\t'
	for {
		record, err := r.Read()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		line, _ := r.FieldPos(0)
		if err := t.add(line, record); err != nil {
			return err
		}
	}
}

func (t *Table) add(line int, cells []string) error {
	end := 0
	for i := range cells {
		cells[i] = tidy(cells[i])
		if cells[i] != "" {
			end = i + 1
		}
	}
	if end == 0 {
		return nil
	}
	t.cells += end
	if t.cells > maxCells || len(t.Rows) == maxRows {
		return fmt.Errorf("it has more than %d rows or %d cells", maxRows, maxCells)
	}
	t.Rows = append(t.Rows, Row{line, slices.Clone(cells[:end])})
	return nil
}

// tidy takes out what nobody sees in a cell, and a word processor's apostrophe.
func tidy(cell string) string {
	cell = strings.Map(func(r rune) rune {
		switch {
		case typed.Invisible(r):
			return -1
		case r == '’':
			return '\''
		}
		return r
	}, cell)
	return typed.Name(strings.Join(strings.Fields(cell), " "))
}

// separator is the one that shows the most headings. Without any it is the first
// outside quotes, since later cells may hold lists.
func separator(text string, headings func([]string) int) rune {
	best := ','
	most := 0
	widest := 0
	for _, comma := range Separators {
		var top Table
		_ = top.split(text[:min(len(text), 8<<10)], comma) // the whole file's reading reports it
		for _, r := range top.Rows {
			if n := headings(r.Cells); n > most || n > 0 && n == most && len(r.Cells) > widest {
				best = comma
				most = n
				widest = len(r.Cells)
			}
		}
	}
	if most > 0 {
		return best
	}
	quoted := false
	for _, r := range text {
		if r == '"' {
			quoted = !quoted
		} else if !quoted && strings.ContainsRune(Separators, r) {
			return r
		}
	}
	return best
}
