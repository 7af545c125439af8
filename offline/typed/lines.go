package typed

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
)

// Lines reads a file or standard input line by line, in UTF-8 or UTF-16, which it detects. The
// input after the last line read remains available through Read.
type Lines struct {
	r           *bufio.Reader
	encoding    textEncoding
	bom         []byte // byte-order mark, until the first line is read
	lineEndRest []byte // the zero byte after the previous line's UTF-16LE line feed
	started     bool
	line        int // number of the last line read
}

// NewLines returns a Lines that reads from r.
func NewLines(r io.Reader) *Lines { return &Lines{r: bufio.NewReaderSize(r, 4096)} }

// Read reads the raw bytes that follow the last line.
func (l *Lines) Read(p []byte) (int, error) { return l.r.Read(p) }

// Peek returns the next n bytes without consuming them.
func (l *Lines) Peek(n int) ([]byte, error) { return l.r.Peek(n) }

// ErrLong means that a line is longer than was allowed.
var ErrLong = errors.New("the line is too long")

// A Line is one line of input, without its line ending.
type Line struct {
	text string
	err  error  // an *EncodingError; text is then empty
	raw  []byte // the undecoded bytes, which version 0.1.0 used as the password
}

// Text returns the line. Its error is an *EncodingError.
func (l Line) Text() (string, error) { return l.text, l.err }

// Next returns the next line, or io.EOF after the last. It returns ErrLong if the line has more
// than maxBytes bytes in UTF-8.
func (l *Lines) Next(maxBytes int) (Line, error) {
	if !l.started {
		head, _ := l.r.Peek(4) // fewer bytes are a short file
		f, mark := detectEncoding(head)
		l.encoding = f
		l.bom = bytes.Clone(head[:mark])
		l.started = true
		if _, err := l.r.Discard(mark); err != nil {
			return Line{}, err
		}
	}
	body, err := l.readRawLine(3 * maxBytes) // UTF-16 needs up to twice the bytes of UTF-8, plus the line ending
	if err != nil {
		return Line{}, err
	}
	l.line++
	out := Line{raw: l.undecodedLine(body)}
	l.bom, l.lineEndRest = nil, nil
	if l.encoding == inUTF16LE && bytes.HasSuffix(body, []byte("\n\x00")) {
		l.lineEndRest = []byte{0}
	}
	out.text, out.err = decode(body, l.encoding, l.line)
	out.text = trimEnd(out.text)
	if len(out.text) > maxBytes || out.err != nil && len(body) > maxBytes {
		return Line{}, ErrLong
	}
	return out, nil
}

// undecodedLine returns the line as a reader that just splits at the byte '\n' would see it,
// including any byte-order mark.
func (l *Lines) undecodedLine(body []byte) []byte {
	raw, _, _ := bytes.Cut(bytes.Join([][]byte{l.bom, l.lineEndRest, body}, nil), []byte("\n"))
	return bytes.TrimSuffix(raw, []byte("\r"))
}

// readRawLine reads one line, including its line ending, without decoding it.
func (l *Lines) readRawLine(most int) (body []byte, err error) {
	for len(body) <= most {
		b, err := l.r.ReadByte()
		switch {
		case errors.Is(err, io.EOF) && len(body) > 0:
			return body, nil
		case err != nil:
			return nil, err
		}
		body = append(body, b)
		if l.endsLine(body) {
			return body, nil
		}
	}
	return nil, ErrLong
}

func (l *Lines) endsLine(body []byte) bool {
	switch l.encoding {
	case inUTF16LE:
		return len(body)%2 == 0 && bytes.HasSuffix(body, []byte("\n\x00"))
	case inUTF16BE:
		return len(body)%2 == 0 && bytes.HasSuffix(body, []byte("\x00\n"))
	}
	return body[len(body)-1] == '\n'
}

func trimEnd(s string) string {
	if n := len(s); n > 0 && s[n-1] == '\n' {
		s = s[:n-1]
	}
	if n := len(s); n > 0 && s[n-1] == '\r' {
		s = s[:n-1]
	}
	return s
}

// Loose returns the line, with U+FFFD in place of any bytes that cannot be decoded.
func (l Line) Loose() string {
	if l.err != nil {
		return strings.ToValidUTF8(string(l.raw), "\ufffd")
	}
	return l.text
}
