// Package typed normalises text that people have typed or saved, undoing what
// editors, email and word processors do to it. Ambiguous input gives an error that
// names the line, the value and the fix.
package typed

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// An EncodingError means that bytes are no text in UTF-8 or UTF-16. Which
// letters they stand for only the program knows that saved them.
type EncodingError struct {
	Line int  // from 1
	Byte byte // the first that cannot be read
}

func (e *EncodingError) Error() string {
	return fmt.Sprintf("line %d has the byte 0x%02x, which is not UTF-8: the file was saved in an old code page; save it again with the encoding UTF-8", e.Line, e.Byte)
}

// form is how letters are written in bytes.
type form uint8

const (
	inUTF8 form = iota
	inUTF16LE
	inUTF16BE
)

// sniff tells from a file's first bytes how its letters are written, and how
// many bytes the byte-order mark has. UTF-16 is known without its mark when the
// first two letters are of ASCII.
func sniff(head []byte) (f form, mark int) {
	switch {
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf")):
		return inUTF8, 3
	case bytes.HasPrefix(head, []byte("\xff\xfe")):
		return inUTF16LE, 2
	case bytes.HasPrefix(head, []byte("\xfe\xff")):
		return inUTF16BE, 2
	case len(head) < 4:
	case head[0] != 0 && head[1] == 0 && head[2] != 0 && head[3] == 0:
		return inUTF16LE, 0
	case head[0] == 0 && head[1] != 0 && head[2] == 0 && head[3] != 0:
		return inUTF16BE, 0
	}
	return inUTF8, 0
}

// Text returns what a file says, without its byte-order mark. Its error is an
// *EncodingError.
func Text(raw []byte) (string, error) {
	f, mark := sniff(raw)
	return decode(raw[mark:], f, 1)
}

// decode reads bytes without a mark, which begin in a line of their file.
func decode(raw []byte, f form, line int) (string, error) {
	if f == inUTF8 {
		if at := invalid(raw); at >= 0 {
			return "", &EncodingError{Line: line + bytes.Count(raw[:at], []byte("\n")), Byte: raw[at]}
		}
		return string(raw), nil
	}
	if len(raw)%2 != 0 {
		return "", &EncodingError{Line: line + bytes.Count(raw, []byte("\n")), Byte: raw[len(raw)-1]}
	}
	units := make([]uint16, len(raw)/2)
	for i := range units {
		units[i] = f.order().Uint16(raw[2*i:])
	}
	runes := utf16.Decode(units)
	if at := slices.Index(runes, utf8.RuneError); at >= 0 && !slices.Contains(units, utf8.RuneError) {
		for _, r := range runes[:at] {
			if r == '\n' {
				line++
			}
		}
		return "", &EncodingError{Line: line, Byte: 0xd8} // half of a pair
	}
	return string(runes), nil
}

func (f form) order() binary.ByteOrder {
	if f == inUTF16BE {
		return binary.BigEndian
	}
	return binary.LittleEndian
}

// invalid is where raw stops being UTF-8, or -1.
func invalid(raw []byte) int {
	for at := 0; at < len(raw); {
		r, n := utf8.DecodeRune(raw[at:])
		if r == utf8.RuneError && n == 1 {
			return at
		}
		at += n
	}
	return -1
}

// Loose returns what a file says as far as it can be read: enough to find a link
// between words of an old code page.
func Loose(raw []byte) string {
	f, mark := sniff(raw)
	if text, err := decode(raw[mark:], f, 1); err == nil {
		return text
	}
	return strings.ToValidUTF8(string(raw[mark:]), "\ufffd")
}
