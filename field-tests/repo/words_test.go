package repo

import (
	"go/scanner"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// retiredWords pairs words that users had to decode with the terms of
// node/handbook/glossary.md. A word inside a name, such as only-by-stick or the
// error prefix "board:", does not match.
var retiredWords = []struct {
	pattern *regexp.Regexp
	use     string
}{
	{word(`(un)?sealed`), "encrypted"},
	{word(`shred(s|ded)?`), "erase"},
	{word(`drawers?`), "saved files"},
	{word(`sticks?`), "USB drive"},
	{word(`boards?`), "machine or node"},
	{word(`borders?`), "federation gateway"},
	{word(`logbook`), "audit log"},
	{word(`second factor`), "2FA"},
	{word(`strangers?`), "unauthenticated peer"},
	{word(`voice memos?`), "voice note"},
	{word(`(in|out of) reach`), "reachable or unreachable"},
	{word(`your word|from afar`), "command, remotely"},
	{word(`(un)?versiegelt|sellado|cajón|scellé|tiroir|запечатано|шухляда`), "the translation of the English term"},
}

func word(pattern string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)[ "'(](` + pattern + `)[ "'’).,;]`)
}

// storedTexts are written to archives, so they keep their wording.
var storedTexts = []string{`"sealed for "`}

func TestMessagesUseTheGlossary(t *testing.T) {
	checked := map[string]int{}
	eachFile(t, func(path string, data []byte) {
		for _, text := range messages(path, data) {
			checked[filepath.Ext(path)]++
			for _, retired := range retiredWords {
				if m := retired.pattern.FindStringSubmatch(text); m != nil && !slices.Contains(storedTexts, text) {
					t.Errorf("%s: replace %q with %s in %s", path, m[1], retired.use, text)
				}
			}
		}
	})
	for _, kind := range []string{".go", ".mjs", ".json"} {
		if checked[kind] == 0 {
			t.Errorf("found no messages in %s files", kind)
		}
	}
}

// unchecked matches test code, the word lists of passwords, and the command line,
// whose help must name the released spellings of commands.
var unchecked = regexp.MustCompile(`^field-tests/|^node/outrider/|^mesh/sim/|^offline/deeplink/\w*words\.go$|test/|_test\.go$`)

// messages returns the texts in a file that users or operators may read: the values
// of a language file, and Go string literals of three words or more.
func messages(path string, data []byte) (texts []string) {
	switch {
	case strings.HasSuffix(path, "/lang/en.mjs"), filepath.Dir(path) == "node/lang" && filepath.Ext(path) == ".json":
		for line := range strings.Lines(string(data)) {
			if _, value, ok := strings.Cut(line, ": "); ok {
				texts = append(texts, strings.TrimSpace(value))
			}
		}
	case filepath.Ext(path) == ".go" && !unchecked.MatchString(path):
		var s scanner.Scanner
		s.Init(token.NewFileSet().AddFile(path, -1, len(data)), data, nil, 0)
		for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
			if kind == token.STRING && strings.Count(text, " ") >= 2 {
				texts = append(texts, text)
			}
		}
	}
	return texts
}
