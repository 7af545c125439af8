package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/node/outrider/internal/tree"
)

// Every released verb and flag is still accepted, whether or not the help shows it.
func TestReleasedCommands(t *testing.T) {
	lists, err := filepath.Glob("../../field-tests/compat/surface/testdata/*/commands.txt")
	if err != nil || len(lists) < 4 {
		t.Fatalf("lists %v: %v", lists, err)
	}
	root := tree.Commands()
	for _, list := range lists {
		text, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			verb, flags, _ := strings.Cut(line, ":")
			c, rest, err := root.Find(strings.Fields(verb)[1:])
			if err != nil || len(rest) > 0 {
				t.Errorf("%s: %s is gone", list, verb)
				continue
			}
			c.InitDefaultHelpFlag()
			c.InitDefaultVersionFlag()
			for _, flag := range strings.Fields(flags) {
				names, takesValue := strings.CutSuffix(flag, "=")
				long, short, _ := strings.Cut(names, ",")
				if f := c.Flag(long); f == nil || short != "" && f.Shorthand != short || takesValue != (f.NoOptDefVal == "") {
					t.Errorf("%s: %s --%s is gone or has changed", list, verb, flag)
				}
			}
		}
	}
}
