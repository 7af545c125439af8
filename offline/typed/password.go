package typed

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/unicode/norm"
)

// OneLine makes a Line from UTF-8 bytes read from a terminal.
func OneLine(raw []byte) Line {
	text, err := decode(raw, inUTF8, 1)
	return Line{text: text, err: err, raw: raw}
}

// NewPassword returns the line as a newly chosen password, in NFC. It rejects invisible
// characters, tabs and surrounding spaces, because the user could not type the password again.
func (l Line) NewPassword() ([]byte, error) {
	if l.err != nil {
		return nil, l.err
	}
	switch {
	case strings.TrimSpace(l.text) != l.text:
		return nil, fmt.Errorf("it begins or ends with a space, which is invisible: remove it")
	case strings.Contains(l.text, "\t"):
		return nil, fmt.Errorf("it holds a tab, which cannot be typed in a browser: put a space there")
	}
	prev := rune(0)
	for _, r := range l.text {
		isJoiner := (r == '\u200c' || r == '\u200d') && prev >= 0x80 // some scripts and emoji need these joiners
		if r != ' ' && !isJoiner && (!unicode.IsGraphic(r) || unicode.IsSpace(r) || Invisible(r)) {
			return nil, fmt.Errorf("it contains an invisible character (%U): type it instead of copying it", r)
		}
		prev = r
	}
	return []byte(norm.NFC.String(l.text)), nil
}

// OldPassword returns the candidates to try when the line is an existing password. The
// normalised text comes first. The raw bytes come last: version 0.1.0 used those as the
// password, including any byte-order mark.
func (l Line) OldPassword() (forms [][]byte) {
	add := func(p []byte) {
		for _, f := range forms {
			if bytes.Equal(f, p) {
				return
			}
		}
		forms = append(forms, p)
	}
	if l.err == nil {
		add([]byte(norm.NFC.String(l.text)))
		if seen := strings.TrimSpace(Plain(l.text)); seen != "" { // copied from a page or a document
			add([]byte(norm.NFC.String(seen)))
		}
	} else if western, err := charmap.Windows1252.NewDecoder().Bytes(l.raw); err == nil {
		add(western) // the likeliest code page; a wrong guess just fails to unlock
	}
	add(l.raw)
	return forms
}
