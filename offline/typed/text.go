// Package typed normalises text that people have typed or saved, undoing what editors, email
// and word processors do to it. Ambiguous input gives an error that names the line, the value
// and the fix.
//
// Text and Lines decode files, SameName compares user names, and Line.NewPassword and
// Line.OldPassword prepare passwords.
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

// An EncodingError means that the input is neither valid UTF-8 nor UTF-16. The code page is not
// guessed, since only the program that saved the file knows it.
type EncodingError struct {
	Line int  // from 1
	Byte byte // the first invalid byte
}

func (e *EncodingError) Error() string {
	return fmt.Sprintf("line %d has the byte 0x%02x, which is not UTF-8: the file was saved in an old code page; save it again with the encoding UTF-8", e.Line, e.Byte)
}

// A textEncoding is one of the supported Unicode encodings.
type textEncoding uint8

const (
	inUTF8 textEncoding = iota
	inUTF16LE
	inUTF16BE
)

// detectEncoding returns the encoding of a file that starts with head, and the length of its
// byte-order mark. UTF-16 without a mark is recognised if the first two characters are ASCII.
func detectEncoding(head []byte) (f textEncoding, mark int) {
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

// Text decodes a UTF-8 or UTF-16 file and drops its byte-order mark. Its error is an *EncodingError.
func Text(raw []byte) (string, error) {
	f, mark := detectEncoding(raw)
	return decode(raw[mark:], f, 1)
}

// decode converts raw, which has no byte-order mark, to a string. lineNumber is the number of
// the first line in raw, for error messages.
func decode(raw []byte, f textEncoding, lineNumber int) (string, error) {
	if f == inUTF8 {
		if at := firstInvalidUTF8(raw); at >= 0 {
			return "", &EncodingError{Line: lineNumber + bytes.Count(raw[:at], []byte("\n")), Byte: raw[at]}
		}
		return string(raw), nil
	}
	if len(raw)%2 != 0 {
		return "", &EncodingError{Line: lineNumber + bytes.Count(raw, []byte("\n")), Byte: raw[len(raw)-1]}
	}
	units := make([]uint16, len(raw)/2)
	for i := range units {
		units[i] = f.order().Uint16(raw[2*i:])
	}
	runes := utf16.Decode(units)
	if at := slices.Index(runes, utf8.RuneError); at >= 0 && !slices.Contains(units, utf8.RuneError) {
		for _, r := range runes[:at] {
			if r == '\n' {
				lineNumber++
			}
		}
		return "", &EncodingError{Line: lineNumber, Byte: 0xd8} // an unpaired surrogate
	}
	return string(runes), nil
}

func (f textEncoding) order() binary.ByteOrder {
	if f == inUTF16BE {
		return binary.BigEndian
	}
	return binary.LittleEndian
}

// firstInvalidUTF8 returns the offset of the first invalid byte, or -1.
func firstInvalidUTF8(raw []byte) int {
	for at := 0; at < len(raw); {
		r, n := utf8.DecodeRune(raw[at:])
		if r == utf8.RuneError && n == 1 {
			return at
		}
		at += n
	}
	return -1
}

// Loose is like Text but replaces undecodable bytes with U+FFFD. That is enough to find a link
// in a file saved in a legacy code page.
func Loose(raw []byte) string {
	f, mark := detectEncoding(raw)
	if text, err := decode(raw[mark:], f, 1); err == nil {
		return text
	}
	return strings.ToValidUTF8(string(raw[mark:]), "\ufffd")
}
