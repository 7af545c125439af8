package folder

import (
	"path"
	"regexp"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
)

// maxName is the longest name that filesystems take, bytes.
const maxName = 255

// topName is the name of the folder itself, which lies among the user's own files.
func topName(name string) string { return content.SafeName(Name(name)) }

// harmless keeps a name, but for what moves a terminal's cursor or turns the text round.
func harmless(name string) string {
	var b strings.Builder
	for len(name) > 0 {
		r, n := utf8.DecodeRuneInString(name)
		if unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			b.WriteByte('_')
		} else {
			b.WriteString(name[:n]) // also a byte that is no UTF-8
		}
		name = name[n:]
	}
	return fit(b.String(), "")
}

// devices are the names that Windows keeps, with any extension.
var devices = regexp.MustCompile(`^(?i:con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *$`)

// portable makes a name that FAT, exFAT, NTFS and Windows take as it is.
func portable(name string) string {
	name = strings.Map(func(r rune) rune {
		if strings.ContainsRune(`<>:"\|?*`, r) {
			return '_'
		}
		return r
	}, harmless(strings.ToValidUTF8(name, "_")))
	if stem, _, _ := strings.Cut(name, "."); devices.MatchString(stem) {
		name = fit("_"+name, "")
	}
	kept := strings.TrimRight(name, ". ")
	return kept + strings.Repeat("_", len(name)-len(kept))
}

// Portable makes a name of at most so many bytes that any filesystem takes as it is.
func Portable(name string, most int) string {
	return portable(fitTo(portable(name), "", most))
}

// ascii is for a filesystem that is mounted with a narrow character set.
func ascii(name string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return '_'
		}
		return r
	}, portable(name))
}

func numbered(name string, n int) string { return fit(name, " ("+strconv.Itoa(n)+")") }

// fit puts a mark before a name's extension, and shortens what is before both.
func fit(name, mark string) string { return fitTo(name, mark, maxName) }

func fitTo(name, mark string, most int) string {
	ext := path.Ext(name)
	if len(ext) > 32 || ext == name {
		ext = ""
	}
	return cut(name[:len(name)-len(ext)], most-len(mark)-len(ext)) + mark + ext
}

// cut shortens to n bytes, at the beginning of a character.
func cut(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for least := n - utf8.UTFMax; n > least && !utf8.RuneStart(s[n]); {
		n--
	}
	return s[:n]
}
