package cli

import (
	"strings"

	"github.com/spf13/cobra"

	"outrider/mesh/lazyregexp"
)

// ProgramName matches "outrider " at the start of a command in a text, but not inside a path or
// a file name.
var ProgramName = lazyregexp.New(`(^|[\s('"` + "`" + `])outrider `)

// VerbsEnd parses the subcommand names at the start of text, which follows the program's name.
// It returns their length in bytes, and the command that they select.
func VerbsEnd(root *cobra.Command, text string) (int, *cobra.Command) {
	c, end := root, 0
	for at := 0; at < len(text); {
		word := text[at:]
		if n := strings.IndexFunc(word, func(r rune) bool { return r != '-' && (r < 'a' || r > 'z') && (r < '0' || r > '9') }); n >= 0 {
			word = word[:n]
		}
		var sub *cobra.Command
		for _, s := range c.Commands() {
			if s.Name() == word || s.HasAlias(word) {
				sub = s
			}
		}
		// A longer word that only starts like a subcommand, such as admin1 or unit-000, is not one.
		rest := text[at+len(word):]
		if sub == nil || rest != "" && !strings.ContainsRune(" \n,.;:)'\"`", rune(rest[0])) {
			break
		}
		c, end = sub, at+len(word)
		if !strings.HasPrefix(rest, " ") {
			break
		}
		at = end + 1
	}
	return end, c
}

// withFlag inserts flag after the subcommand names of every outrider command in text.
func withFlag(root *cobra.Command, text, flag string) string {
	var b strings.Builder
	for {
		m := ProgramName().FindStringIndex(text)
		if m == nil {
			return b.String() + text
		}
		end, _ := VerbsEnd(root, text[m[1]:])
		b.WriteString(text[:m[1]+end])
		if end > 0 {
			b.WriteString(" " + flag)
		}
		text = text[m[1]+end:]
	}
}
