package main

import (
	"context"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"outrider/field-tests/tier"
	"outrider/node/outrider/internal/cli"
	"outrider/node/outrider/internal/tree"
)

// A mention is a command that a document or a message names.
type mention struct {
	where string
	text  string // from behind the program's name
	whole bool   // it is a command line of its own, not part of a sentence
}

// sentence are words that follow the program's name where it is no command.
var sentence = regexp.MustCompile(`^(and|is|has|of|from|to|node|nodes|page|pages|network|here|on|in|for|as|with|the|this|runs?|version|folder|service|program|so|or|again|itself|does|can|not|command|development|core (mailboxes|ledger|desk) |[a-z]+ 1$)\b`)

// TestNamedCommandsAreAccepted takes every command line that README, the other
// documents, the page, help texts and messages name, and lets the program read it.
func TestNamedCommandsAreAccepted(t *testing.T) {
	tier.Sweep(t)
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	t.Setenv("CREDENTIALS_DIRECTORY", t.TempDir())
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	all := mentions(t, root)
	t.Chdir(t.TempDir())
	if len(all) < 200 {
		t.Fatalf("only %d commands found", len(all))
	}
	seen, commands := map[string]bool{}, tree.Commands()
	for _, m := range all {
		if seen[m.text] {
			continue
		}
		seen[m.text] = true
		if why := refused(t, commands, m); why != "" {
			t.Errorf("%s: outrider %s\n\t%s", m.where, m.text, why)
		}
	}
}

func mentions(t *testing.T, root string) (out []mention) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		name := d.Name()
		switch {
		case err != nil:
			return err
		case d.IsDir() && (name == "testdata" || name == "field-tests" || name == "bin" || strings.HasPrefix(name, ".") && path != root):
			return fs.SkipDir
		case d.IsDir() || strings.HasSuffix(name, "_test.go") || name == "CHANGES.md":
			return nil
		}
		where, err := filepath.Rel(root, path)
		if err != nil {
			return err
		}
		switch filepath.Ext(name) {
		case ".go":
			texts, err := literals(path)
			for _, text := range texts {
				out = append(out, named(where, text)...)
			}
			return err
		case ".md", ".mjs", ".toml", ".service", ".html":
			raw, err := os.ReadFile(path)
			out = append(out, named(where, string(raw))...)
			return err
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// literals returns the strings in a Go file.
func literals(path string) (out []string, err error) {
	f, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		return nil, err
	}
	ast.Inspect(f, func(n ast.Node) bool {
		if l, ok := n.(*ast.BasicLit); ok && l.Kind == token.STRING {
			if s, err := strconv.Unquote(l.Value); err == nil {
				out = append(out, s)
			}
		}
		return true
	})
	return out, nil
}

// ends are where a command ends whatever it is: a pipe, a comment, a sentence.
var ends = regexp.MustCompile("[`\\n|;&()<>]|  +#| +#|, |: |\\. |\\.$|\\\\n|\\*\\*")

func named(where, text string) (out []mention) {
	for {
		m := cli.ProgramName().FindStringIndex(text)
		if m == nil {
			return out
		}
		before := text[:m[1]]
		line := before[strings.LastIndexByte(before, '\n')+1:]
		rest := text[m[1]:]
		text = rest
		if quote := before[m[0]]; quote == '\'' || quote == '"' {
			rest, _, _ = strings.Cut(rest, string(quote))
		}
		rest, _, _ = strings.Cut(rest, "\n")
		for _, at := range ends.FindAllStringIndex(rest, -1) {
			if strings.Count(rest[:at[0]], `"`)%2 == 0 && strings.Count(rest[:at[0]], "'")%2 == 0 {
				rest = rest[:at[0]]
				break
			}
		}
		if rest = strings.TrimRight(strings.TrimSpace(rest), ".:,"); rest == "" || rest[0] < 'a' || rest[0] > 'z' || sentence.MatchString(rest) {
			continue
		}
		code := strings.HasPrefix(line, "    ") || strings.HasPrefix(line, "\t") || before[m[0]] == '`'
		out = append(out, mention{where, rest, code})
	}
}

// samples stand for what a text leaves to its reader.
var samples = strings.NewReplacer("MESSAGE", "k3v7x2ma5qhd6yw2nfzj4tbe4u", "SENT", "k3v7x2ma5qhd6yw2nfzj4tbe4u", "withdraw ID", "withdraw 0011223344556677", "ADDRESS", "192.0.2.1", "DIGITS", "48213", "PLACE", "32U PU 91611 34783", "NODE", "bravo",
	"NAME", "bravo", "USER", "bravo", "TO", "bravo", "...", "", "…", "")

// refused returns why the program does not take a command, empty if it does.
func refused(t *testing.T, root *cobra.Command, m mention) string {
	t.Helper()
	text := samples.Replace(m.text)
	end, c := cli.VerbsEnd(root, text)
	switch {
	case end == 0 && !strings.HasPrefix(text+" ", "help "):
		return "there is no such verb"
	case end == 0 || end == len(text): // its name alone
		return ""
	}
	verbs, rest := strings.Fields(text[:end]), text[end:]
	if strings.HasPrefix(strings.Join(verbs, " "), "core dev") || verbs[0] == "up" || verbs[0] == "help" {
		return "" // it would run servers; TestExamplesParse reads it
	}
	var why string
	for _, filler := range []string{"bravo", "k3v7x2ma5qhd6yw2nfzj4tbe4u", "1h"} {
		filled := strings.NewReplacer("%s", filler, "%q", filler, "%d", "1").Replace(rest)
		if why = usage(t, append(append([]string{}, verbs...), arguments(filled, true, c)...)); why == "" {
			return ""
		}
		args := arguments(filled, m.whole, c)
		for range 3 { // a sentence may name a command without all it takes
			if why = usage(t, append(append([]string{}, verbs...), args...)); why == "" {
				return ""
			}
			if m.whole {
				break
			}
			args = append(args, filler)
		}
	}
	return why
}

// arguments are the words that belong to a command: in a sentence those that look
// like flags, their values, or placeholders.
func arguments(rest string, whole bool, c *cobra.Command) (out []string) {
	dir := os.TempDir() // nothing outside of the test's own folders is touched
	words := shellWords(rest)
	for i, w := range words {
		plain := strings.Trim(w, "abcdefghijklmnopqrstuvwxyz") == "" && w != "bravo"
		if !whole && plain && (i == 0 || !takesValue(c, words[i-1])) {
			break
		}
		if strings.HasPrefix(w, "/") {
			w = filepath.Join(dir, "none", filepath.Base(w))
		}
		out = append(out, w)
	}
	return out
}

func takesValue(c *cobra.Command, word string) bool {
	name, ok := strings.CutPrefix(word, "--")
	f := c.Flags().Lookup(name)
	return ok && f != nil && f.NoOptDefVal == ""
}

// usage runs a command that has no node and no time, and returns what it says if
// the command line itself is at fault.
func usage(t *testing.T, args []string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errOut strings.Builder
	run(ctx, append([]string{"--json", "--dir", filepath.Join(t.TempDir(), "node")}, args...), strings.NewReader(""), &out, &errOut)
	if strings.Contains(errOut.String(), `"code":"usage"`) && !strings.Contains(errOut.String(), "which link?") { // it would ask on a terminal
		return errOut.String()
	}
	return ""
}
