package trace

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"

	"outrider/offline/table"
)

// rows reads a table whose fields are separated by commas, semicolons, tabs, bars or spaces. It
// skips empty lines, lines that start with #, and the header.
type rows struct {
	scan   *table.Scanner
	line   int // number of the current line
	header []string
	ahead  []table.Row         // rows read ahead and not yet returned
	end    error               // the error or io.EOF that follows the rows read ahead, if known
	date   func(string) string // normalises a date field
	notes  []string            // assumptions to report to the user
}

// newRows starts reading a table from text, gzipped text or a spreadsheet.
func newRows(in io.Reader) (*rows, error) {
	b := bufio.NewReader(in)
	in = b
	if head, _ := b.Peek(2); bytes.Equal(head, []byte{0x1f, 0x8b}) { // shorter input is not gzip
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
	r.scan = table.NewScanner(&bounded{in, maxFile}, maxLine)
	r.findHeader()
	return r, nil
}

// maxTitle is the most title rows that may precede the header.
const maxTitle = 5

// findHeader looks for the header: a row that names the time column, or else a first row
// without numbers.
func (r *rows) findHeader() {
	for len(r.ahead) <= maxTitle {
		sep := r.scan.Separator
		r.scan.Separator = 0 // detect it again, since a title may use another separator
		r.header, r.end = r.row()
		if r.end != nil {
			r.scan.Separator = sep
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
	r.header = nil
	if len(r.ahead) > 0 && isHeader(r.ahead[0].Cells) {
		r.header = r.ahead[0].Cells
		r.line = r.ahead[0].Line
		r.ahead = r.ahead[1:]
	}
}

// isHeader reports whether fields can be column names: none starts with a digit or a sign.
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
		row, err := r.scan.Next()
		r.line = row.Line
		if err != nil || !isFiller(row.Cells) {
			return row.Cells, err
		}
	}
}

func (r *rows) lineError(format string, args ...any) error {
	return fmt.Errorf("line %d: "+format, append([]any{r.line}, args...)...)
}

// bounded is like io.LimitedReader, but returns an error at the limit instead of io.EOF.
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
