package web

import (
	"regexp"
	"testing"

	"outrider/node/lang"
)

// A person with a phone has no shell.
func TestNoTextNamesACommand(t *testing.T) {
	command := regexp.MustCompile(`\b(outrider|systemctl|sudo)[ \x{a0}][a-z-]+`)
	all := []lang.Words{english(t, append(laterWords(t, "en.mjs"), "static/lang/en.mjs")...), english(t, "static/door/lang/en.mjs")}
	for _, code := range lang.Codes() {
		all = append(all, lang.Of(code).Page, lang.Of(code).Door, lang.Of(code).CA)
	}
	for _, words := range all {
		for key := range words {
			if got := command.FindString(words.Plain(key)); got != "" {
				t.Errorf("%s names the command %q, want a screen or a person to ask", key, got)
			}
		}
	}
}
