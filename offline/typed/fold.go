package typed

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/cases"
	"golang.org/x/text/unicode/norm"

	"outrider/mesh/identity"
)

// Fold makes texts equal that differ in case, accents or width. Archive indexes
// and group names depend on its result, so it leaves characters after Unicode 15.0 as they are.
func Fold(text string) []byte {
	if !strings.ContainsFunc(text, func(r rune) bool { return r >= utf8.RuneSelf }) {
		return bytes.ToLower([]byte(text))
	}
	folded := make([]byte, 0, len(text))
	for {
		at := strings.IndexFunc(text, afterUnicode15)
		if at < 0 {
			return append(folded, fold(text)...)
		}
		_, size := utf8.DecodeRuneInString(text[at:])
		folded = append(folded, fold(text[:at])...)
		folded = append(folded, text[at:at+size]...)
		text = text[at+size:]
	}
}

func afterUnicode15(r rune) bool { return !identity.IsGraphic(r) && unicode.IsGraphic(r) }

func fold(text string) []byte {
	apart := norm.NFKD.Bytes(cases.Fold().Bytes(norm.NFKD.Bytes([]byte(text))))
	return norm.NFC.Bytes(bytes.Map(baseLetter, apart))
}

// optional are the marks that people leave out when they type: accents, the vowels of Hebrew
// and Arabic, tatweel, and variation selectors. The vowels of Indic scripts and Thai are letters.
var optional = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x0300, Hi: 0x036f, Stride: 1}, {Lo: 0x0591, Hi: 0x05bd, Stride: 1}, {Lo: 0x05c1, Hi: 0x05c2, Stride: 1}, {Lo: 0x0640, Hi: 0x0640, Stride: 1},
	{Lo: 0x064b, Hi: 0x065f, Stride: 1}, {Lo: 0x0670, Hi: 0x0670, Stride: 1}, {Lo: 0xfe00, Hi: 0xfe0f, Stride: 1},
}}

// baseLetter drops what is optional or invisible, and takes strokes from letters, which Unicode does not decompose.
func baseLetter(r rune) rune {
	switch r {
	case 'ø':
		return 'o'
	case 'ł':
		return 'l'
	case 'đ':
		return 'd'
	case 'ı':
		return 'i'
	case '’', 'ʼ':
		return '\''
	}
	if r >= utf8.RuneSelf && unicode.In(r, optional, unicode.Cf) {
		return -1
	}
	return r
}
