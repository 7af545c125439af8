package typed

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"
)

// OneLine is a line that a terminal gave.
func OneLine(raw []byte) Line {
	text, err := decode(raw, inUTF8, 1)
	return Line{text: text, bad: err, raw: raw}
}

// NewPassword returns the line as a password that is being chosen. One that
// nobody could type again, because something in it cannot be seen, is an error.
func (l Line) NewPassword() ([]byte, error) {
	if l.bad != nil {
		return nil, l.bad
	}
	switch {
	case strings.TrimSpace(l.text) != l.text:
		return nil, fmt.Errorf("it begins or ends with a space, which is invisible: remove it")
	case strings.Contains(l.text, "\t"):
		return nil, fmt.Errorf("it holds a tab, which cannot be typed in a browser: put a space there")
	}
	before := rune(0)
	for _, r := range l.text {
		joins := (r == '\u200c' || r == '\u200d') && before >= 0x80 // scripts and emoji that need it
		if r != ' ' && !joins && (!unicode.IsGraphic(r) || unicode.IsSpace(r) || Invisible(r)) {
			return nil, fmt.Errorf("it contains an invisible character (%U): type it instead of copying it", r)
		}
		before = r
	}
	return []byte(norm.NFC.String(l.text)), nil
}

// OldPassword returns what the line can stand for as a password that was chosen
// before: first as it is typed, last the very bytes of the file, which version
// 0.1.0 took with their byte-order mark.
func (l Line) OldPassword() (forms [][]byte) {
	add := func(p []byte) {
		for _, f := range forms {
			if bytes.Equal(f, p) {
				return
			}
		}
		forms = append(forms, p)
	}
	if l.bad == nil {
		add([]byte(norm.NFC.String(l.text)))
		if seen := strings.TrimSpace(Plain(l.text)); seen != "" { // copied from a page or a document
			add([]byte(norm.NFC.String(seen)))
		}
	} else if western, err := charmap.Windows1252.NewDecoder().Bytes(l.raw); err == nil {
		add(western) // the code page most likely; a wrong guess opens nothing
	}
	add(l.raw)
	return forms
}
