package trace

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"

	"outrider/offline/table"
	"outrider/offline/typed"
)

// rows reads lines of fields, however they are separated: by commas,
// semicolons, tabs, bars or spaces. Empty lines and those that begin with # are
// no rows, nor is a first line that names the columns.
type rows struct {
	lines  *typed.Lines
	line   int
	sep    rune // 0 until the first row
	header []string
	read   int // lines; line is that of the row in hand
	ahead  []table.Row
	end    error // what follows ahead, if known
	date   func(string) string
	notes  []string
}

// newRows begins to read, unpacking what is packed.
func newRows(in io.Reader) (*rows, error) {
	b := bufio.NewReader(in)
	in = b
	if head, _ := b.Peek(2); bytes.Equal(head, []byte{0x1f, 0x8b}) { // fewer bytes are no gzip
		z, err := gzip.NewReader(b)
		if err != nil {
			return nil, fmt.Errorf("it is packed with gzip and damaged: %w", err)
		}
		in = z
	}
	r := new(rows)
	if head, _ := b.Peek(4); in == b && table.IsWorkbook(head) {
		var err error
		if in, r.notes, err = workbookText(b); err != nil {
			return nil, err
		}
	}
	r.lines = typed.NewLines(&bounded{in, maxFile})
	r.findHeader()
	return r, nil
}

// maxTitle is how many rows may stand above the header.
const maxTitle = 5

// findHeader takes a row that names the column of times, or else a first row without numbers.
func (r *rows) findHeader() {
	for len(r.ahead) <= maxTitle {
		sep := r.sep
		r.sep = 0 // a title has another
		if r.header, r.end = r.row(); r.end != nil {
			r.sep = sep
			break
		}
		if isHeader(r.header) && len(r.header) > 3 && max(r.find(contactWords[0]), r.find(columnWords[colTime])) >= 0 {
			for _, title := range r.ahead {
				r.notes = append(r.notes, fmt.Sprintf("line %d is skipped as a title", title.Line))
			}
			r.ahead = nil
			return
		}
		r.ahead = append(r.ahead, table.Row{Line: r.line, Cells: r.header})
	}
	if r.header = nil; len(r.ahead) > 0 && isHeader(r.ahead[0].Cells) {
		r.header, r.line, r.ahead = r.ahead[0].Cells, r.ahead[0].Line, r.ahead[1:]
	}
}

// isHeader tells the names of columns from a row: no field begins with a digit.
func isHeader(fields []string) bool {
	for _, f := range fields {
		if f != "" && (f[0] >= '0' && f[0] <= '9' || f[0] == '-' || f[0] == '+') {
			return false
		}
	}
	return true
}

// next returns the next row, and io.EOF after the last.
func (r *rows) next() ([]string, error) {
	if len(r.ahead) > 0 {
		row := r.ahead[0]
		r.line, r.ahead = row.Line, r.ahead[1:]
		return row.Cells, nil
	}
	if r.end != nil {
		return nil, r.end
	}
	return r.row()
}

func (r *rows) row() ([]string, error) {
	for {
		line, err := r.lines.Next(maxLine)
		if err == io.EOF {
			return nil, err
		}
		r.read++
		r.line = r.read
		if errors.Is(err, typed.ErrLong) {
			return nil, r.wrong("longer than %d bytes", maxLine)
		}
		if err != nil {
			return nil, r.wrong("the file ends or is damaged here: %w", err)
		}
		text, err := line.Text()
		if err != nil {
			return nil, err // names its line
		}
		if text = strings.TrimSpace(text); text == "" || text[0] == '#' || strings.HasPrefix(text, "sep=") {
			continue
		}
		if r.sep == 0 {
			r.sep = separator(text)
		}
		fields, err := r.split(text)
		if err != nil || !isFiller(fields) {
			return fields, err
		}
	}
}

// separator is the first of these that a row has.
func separator(text string) rune {
	for _, sep := range "\t;|," {
		if strings.ContainsRune(text, sep) {
			return sep
		}
	}
	return ' '
}

func (r *rows) split(text string) ([]string, error) {
	if r.sep == ' ' {
		return strings.Fields(text), nil
	}
	fields := strings.Split(text, string(r.sep))
	for i, f := range fields {
		f = strings.TrimSpace(f)
		if n := len(f); n >= 2 && f[0] == '"' && f[n-1] == '"' {
			f = strings.TrimSpace(f[1 : n-1])
		}
		if strings.Contains(f, `"`) {
			return nil, r.wrong("a name with a quotation mark or the separator in it: write it without")
		}
		fields[i] = f
	}
	for len(fields) > 1 && fields[len(fields)-1] == "" { // spreadsheets add empty columns
		fields = fields[:len(fields)-1]
	}
	return fields, nil
}

func (r *rows) wrong(format string, args ...any) error {
	return fmt.Errorf("line %d: "+format, append([]any{r.line}, args...)...)
}

// bounded ends with an error, not silently, when there is more than is read.
type bounded struct {
	in   io.Reader
	left int64
}

func (b *bounded) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, fmt.Errorf("the file is larger than %d MiB", maxFile>>20)
	}
	n, err := b.in.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}
