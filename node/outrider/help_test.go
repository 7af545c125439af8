package main

import (
	"os"
	"strings"
	"testing"
)

// testdata/released.txt lists every command of release 2 with its flags.
func TestReleasedSpellingsKeepWorking(t *testing.T) {
	released, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}
	root := (&app{env: os.Getenv}).root()
	for line := range strings.Lines(string(released)) {
		path, flags, _ := strings.Cut(line, " -")
		c, rest, err := root.Find(strings.Fields(path))
		if err != nil || len(rest) > 0 || !c.Runnable() {
			t.Errorf("outrider %s is gone", path)
			continue
		}
		for _, flag := range strings.Fields(flags) {
			name := strings.TrimLeft(flag, "-")
			if c.Flag(name) == nil && (len(name) > 1 || c.Flags().ShorthandLookup(name) == nil) {
				t.Errorf("outrider %s has lost the flag %s", path, name)
			}
		}
	}
}

func TestOverviewFitsAScreen(t *testing.T) {
	lines := strings.Split(strings.TrimSpace(overview((&app{env: os.Getenv}).root())), "\n")
	if len(lines) > 40 {
		t.Errorf("%d lines", len(lines))
	}
	for _, line := range lines {
		if len(line) > helpWidth {
			t.Errorf("too wide: %s", line)
		}
	}
}

func TestDidYouMean(t *testing.T) {
	for word, want := range map[string]string{"brvao": "bravo", "char": "charlie", "unit3": "unit1 or unit2", "UNIT1": "", "zulu": "", "": ""} {
		if want != "" {
			want = "did you mean " + want + "?"
		}
		if got := didYouMean(word, []string{"", "bravo", "bravo", "charlie", "unit1", "unit2"}); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
}
