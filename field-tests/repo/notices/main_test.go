package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/repo"
	"outrider/field-tests/tier"
)

// Every module that is linked has its licence in the file, the words of passwords
// and Go itself too.
func TestNoticesOfAllThatIsLinked(t *testing.T) {
	tier.Slow(t)
	root, err := repo.Root()
	if err != nil {
		t.Fatal(err)
	}
	texts, err := collect(root, "./node/outrider")
	if err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	if err := write(&b, texts); err != nil {
		t.Fatal(err)
	}
	file := b.String()
	linked, err := repo.List(root, "-deps", "./node/outrider")
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range linked {
		if p.Module == nil || p.Module.Main {
			continue
		}
		name := p.Module.Path + " " + p.Module.Version
		i := slices.IndexFunc(texts, func(x text) bool { return slices.Contains(x.of, name) })
		if i < 0 || len(texts[i].body) < 200 {
			t.Errorf("%s has no text", name)
		}
	}
	for _, part := range []string{
		"\noutrider\n", "\ngo\n", "Version 2.0, January 2004", "Copyright 2009 The Go Authors", "Mozilla Public License, version 2.0", "by Kevin Atkinson",
		"\nnpm maplibre-gl ", "\nnpm pmtiles ", "\nnpm @protomaps/basemaps ", "\nnpm milsymbol ", "Built into it: fflate", "github.com/hashicorp/memberlist v", "github.com/klauspost/compress v",
	} {
		if !strings.Contains(file, part) {
			t.Errorf("no %q", part)
		}
	}
	if home, err := os.UserHomeDir(); err == nil && strings.Contains(file, home+"/") || strings.Contains(file, root) {
		t.Error("it names folders of this machine")
	}
	t.Logf("%d texts, %d bytes", len(texts), len(file))
}

// Who has no licence text is found out: a notice alone is none.
func TestModuleWithoutLicence(t *testing.T) {
	top := t.TempDir()
	inner := filepath.Join(top, "a", "b")
	if err := os.MkdirAll(inner, 0o755); err != nil {
		t.Fatal(err)
	}
	write := func(path string) {
		if err := os.WriteFile(filepath.Join(top, path), []byte("x"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("NOTICE")
	write("license.go")
	write("a/PATENTS")
	if got, err := noticesUpTo(inner, top); err != nil || len(got) != 2 || slices.ContainsFunc(got, isLicence) {
		t.Errorf("%v, %v", got, err)
	}
	write("a/License.txt")
	if got, err := noticesUpTo(inner, top); err != nil || len(got) != 3 || !slices.ContainsFunc(got, isLicence) {
		t.Errorf("%v, %v", got, err)
	}
}
