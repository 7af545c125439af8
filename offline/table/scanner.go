package table

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"outrider/offline/typed"
)

// A Scanner reads delimited text that is too long to hold, such as a recording, one line
// at a time. It skips empty lines and comments (#). Cells may also be separated by spaces,
// and cannot contain the separator or a line break.
type Scanner struct {
	Separator rune // 0: that of the next row

	lines         *typed.Lines
	line, maxLine int
}

// NewScanner reads lines of at most maxLine bytes.
func NewScanner(in io.Reader, maxLine int) *Scanner {
	return &Scanner{lines: typed.NewLines(in), maxLine: maxLine}
}

// Next returns the next row, and io.EOF after the last.
func (s *Scanner) Next() (Row, error) {
	text, err := s.text()
	if err != nil {
		return Row{Line: s.line}, err
	}
	if s.Separator == 0 {
		s.Separator = firstSeparator(text)
	}
	cells, err := s.split(text)
	return Row{Line: s.line, Cells: cells}, err
}

func (s *Scanner) text() (string, error) {
	for {
		line, err := s.lines.Next(s.maxLine)
		if err == io.EOF {
			return "", err
		}
		s.line++
		if errors.Is(err, typed.ErrLong) {
			return "", fmt.Errorf("line %d: longer than %d bytes", s.line, s.maxLine)
		}
		if err != nil {
			return "", fmt.Errorf("line %d: the file ends or is damaged here: %w", s.line, err)
		}
		text, err := line.Text()
		if err != nil {
			return "", err // names its line
		}
		text = strings.TrimSpace(text)
		if text != "" && text[0] != '#' && !strings.HasPrefix(text, "sep=") {
			return text, nil
		}
	}
}

// firstSeparator is the first of these that a row has.
func firstSeparator(text string) rune {
	for _, sep := range "\t;|," {
		if strings.ContainsRune(text, sep) {
			return sep
		}
	}
	return ' '
}

func (s *Scanner) split(text string) ([]string, error) {
	if s.Separator == ' ' {
		return strings.Fields(text), nil
	}
	fields := strings.Split(text, string(s.Separator))
	for i, f := range fields {
		f = strings.TrimSpace(f)
		if n := len(f); n >= 2 && f[0] == '"' && f[n-1] == '"' {
			f = strings.TrimSpace(f[1 : n-1])
		}
		if strings.Contains(f, `"`) {
			return nil, fmt.Errorf("line %d: a name with a quotation mark or the separator in it: write it without", s.line)
		}
		fields[i] = f
	}
	for len(fields) > 1 && fields[len(fields)-1] == "" { // spreadsheets add empty columns
		fields = fields[:len(fields)-1]
	}
	return fields, nil
}
