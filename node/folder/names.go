package folder

import (
	"path"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"outrider/mesh/envelope/content"
	"outrider/mesh/lazyregexp"
)

// maxName is the longest name that filesystems take, bytes.
const maxName = 255

// topName returns a safe name for the folder itself, which is created among the user's own files.
func topName(name string) string { return content.SafeName(Name(name)) }

// harmless replaces the characters in a name that move a terminal's cursor or change the text direction.
func harmless(name string) string {
	var b strings.Builder
	for len(name) > 0 {
		r, n := utf8.DecodeRuneInString(name)
		if unicode.IsControl(r) || unicode.In(r, unicode.Bidi_Control, unicode.Zl, unicode.Zp) {
			b.WriteByte('_')
		} else {
			b.WriteString(name[:n]) // also keeps invalid UTF-8
		}
		name = name[n:]
	}
	return fit(b.String(), "")
}

// devices matches the names that Windows reserves, with any extension.
var devices = lazyregexp.New(`^(?i:con|prn|aux|nul|conin\$|conout\$|(com|lpt)[0-9¹²³]) *$`)

// portable returns a form of name that FAT, exFAT, NTFS and Windows accept unchanged.
func portable(name string) string {
	name = strings.Map(func(r rune) rune {
		if strings.ContainsRune(`<>:"\|?*`, r) {
			return '_'
		}
		return r
	}, harmless(strings.ToValidUTF8(name, "_")))
	if stem, _, _ := strings.Cut(name, "."); devices().MatchString(stem) {
		name = fit("_"+name, "")
	}
	kept := strings.TrimRight(name, ". ")
	return kept + strings.Repeat("_", len(name)-len(kept))
}

// Portable returns a form of name, of at most maxBytes bytes, that any filesystem accepts unchanged.
func Portable(name string, maxBytes int) string {
	return portable(fitTo(portable(name), "", maxBytes))
}

// ascii returns a portable name without non-ASCII characters, for a filesystem that is mounted
// with a narrow character set.
func ascii(name string) string {
	return strings.Map(func(r rune) rune {
		if r > unicode.MaxASCII {
			return '_'
		}
		return r
	}, portable(name))
}

func numbered(name string, n int) string { return fit(name, " ("+strconv.Itoa(n)+")") }

// fit inserts a suffix before a name's extension, and truncates the stem so that the result
// fits maxName.
func fit(name, stemSuffix string) string { return fitTo(name, stemSuffix, maxName) }

func fitTo(name, stemSuffix string, maxBytes int) string {
	ext := path.Ext(name)
	if len(ext) > 32 || ext == name {
		ext = ""
	}
	return cut(name[:len(name)-len(ext)], maxBytes-len(stemSuffix)-len(ext)) + stemSuffix + ext
}

// cut truncates s to at most n bytes, at a character boundary.
func cut(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for least := n - utf8.UTFMax; n > least && !utf8.RuneStart(s[n]); {
		n--
	}
	return s[:n]
}
