package cli

import (
	"fmt"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"
	"unicode/utf8"

	"outrider/node/api/wire"
	"outrider/offline/typed"
)

// Clean makes text that others wrote safe for a terminal: control characters,
// bytes that are no UTF-8, and characters that reorder or hide text are
// written as escapes. Names and messages come from the air.
func Clean(s string) string {
	if plain(s) {
		return s
	}
	var b strings.Builder
	for i := 0; i < len(s); {
		r, n := utf8.DecodeRuneInString(s[i:])
		switch {
		case r == utf8.RuneError && n == 1:
			fmt.Fprintf(&b, `\x%02x`, s[i])
		case r == '\n':
			b.WriteString(`\n`)
		case r == '\t':
			b.WriteString(`\t`)
		case r == '\r':
			b.WriteString(`\r`)
		case !printable(r):
			fmt.Fprintf(&b, `\u{%x}`, r)
		default:
			b.WriteRune(r)
		}
		i += n
	}
	return b.String()
}

// printable says whether a character may go to a terminal as it is. Format
// characters (category Cf: bidirectional overrides, zero-width ones) may not.
func printable(r rune) bool {
	return r == ' ' || unicode.IsPrint(r) && !unicode.Is(unicode.Cf, r)
}

func plain(s string) bool {
	for _, r := range s {
		if r == utf8.RuneError || !printable(r) {
			return false
		}
	}
	return true
}

// CleanJSON escapes, in a JSON text, what clean would: there, with \u.
func CleanJSON(line []byte) string {
	var b strings.Builder
	for _, r := range string(line) {
		switch {
		case r < utf8.RuneSelf || printable(r):
			b.WriteRune(r) // JSON has escaped ASCII control characters already
		case r > 0xffff:
			r1, r2 := (r-0x10000)>>10+0xd800, (r-0x10000)&0x3ff+0xdc00
			fmt.Fprintf(&b, `\u%04x\u%04x`, r1, r2)
		default:
			fmt.Fprintf(&b, `\u%04x`, r)
		}
	}
	return strings.ReplaceAll(b.String(), "\x7f", `\u007f`)
}

func Shorten(s string) string {
	const most = 60
	if utf8.RuneCountInString(s) <= most {
		return s
	}
	return string([]rune(s)[:most]) + "…"
}

// Table prints rows in aligned columns, cells cleaned.
func (a *App) Table(head []string, rows [][]string) {
	w := tabwriter.NewWriter(WriterFunc(func(p []byte) (int, error) { a.Printf("%s", p); return len(p), nil }), 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, strings.Join(head, "\t"))
	for _, r := range rows {
		for i, cell := range r {
			if cell == "" {
				cell = "-"
			}
			r[i] = Clean(cell)
		}
		fmt.Fprintln(w, strings.Join(r, "\t"))
	}
	w.Flush()
}

type WriterFunc func([]byte) (int, error)

func (f WriterFunc) Write(p []byte) (int, error) { return f(p) }

// When writes a time as operators read it, to the second, with its zone.
func When(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("2006-01-02 15:04:05 MST")
}

// BytesText writes a number of bytes with three digits.
func BytesText(n int64) string {
	const units = "kMGT"
	if n < 1000 {
		return fmt.Sprintf("%d B", n)
	}
	v, i := float64(n)/1000, 0
	for v >= 999.5 && i < len(units)-1 {
		v, i = v/1000, i+1
	}
	return fmt.Sprintf("%.3g %cB", v, units[i])
}

func Plural(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

func OnlyDigits(s string) string {
	return strings.Map(func(r rune) rune {
		if r < '0' || r > '9' {
			return -1
		}
		return r
	}, typed.Plain(s))
}

// SilenceText names the silent links and the time that is left.
func SilenceText(s wire.Silence) string {
	text := Clean(s.LinksText()) + " for " + (time.Duration(s.ForS) * time.Second).String()
	if s.WiFiOff {
		text += ", with Wi-Fi switched off"
	}
	return text
}

// BannerText is the banner in words.
func BannerText(b wire.Banner) string {
	core := ""
	if !b.CoreLast.IsZero() {
		core = "; core last reached " + When(b.CoreLast.Time)
	}
	switch b.State {
	case "alone":
		return "alone, no node reachable" + core
	case "contact":
		return "in contact with " + Plural(b.Contacts, "node", "nodes") + core
	case "core":
		return "core reachable, in contact with " + Plural(b.Contacts, "node", "nodes")
	}
	return b.State
}

func LinkState(up, blocked bool) string {
	switch {
	case blocked:
		return "blocked"
	case up:
		return "up"
	}
	return "down"
}

// ShortID is a node's identifier as logs have it.
func ShortID(id string) string {
	if len(id) > 8 {
		return id[:8]
	}
	return id
}

// TableOr prints a table, or a sentence when it would be empty.
func (a *App) TableOr(none string, head []string, rows [][]string) {
	if len(rows) == 0 {
		a.Printf("%s\n", none)
		return
	}
	a.Table(head, rows)
}
