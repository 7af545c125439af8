package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const checkout = "../../.."

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readLines(t *testing.T, path ...string) []string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return strings.Split(strings.TrimSpace(string(text)), "\n")
}

// conflicts are the names of release 1 that the compatibility page gives up:
// its rows that begin with a package and names in it.
func conflicts(t *testing.T) map[string]bool {
	row := regexp.MustCompile("^\\| `([a-z/]+)` \\| `([^|]+)` \\|")
	names := map[string]bool{}
	for _, line := range readLines(t, checkout, "node", "COMPATIBILITY.md") {
		if m := row.FindStringSubmatch(line); m != nil {
			for name := range strings.SplitSeq(m[2], "`, `") {
				names[m[1]+"."+name] = true
			}
		}
	}
	return names
}

func TestReleasedNamesAndRoutes(t *testing.T) {
	m, err := loadModule(checkout)
	must(t, err)
	releases, err := os.ReadDir("testdata")
	must(t, err)
	routes, listed, needless := m.routes(), conflicts(t), conflicts(t)
	for _, r := range releases {
		for _, line := range m.broken(readLines(t, "testdata", r.Name(), "names.txt")) {
			name, _, _ := strings.Cut(line, " ")
			delete(needless, name)
			if r.Name() != "release1" || !listed[name] {
				t.Errorf("%s: gone or changed: %s", r.Name(), line)
			}
		}
		for _, route := range readLines(t, "testdata", r.Name(), "routes.txt") {
			if !slices.Contains(routes, route) {
				t.Errorf("%s: gone: %s", r.Name(), route)
			}
		}
	}
	for name := range needless {
		t.Errorf("COMPATIBILITY.md lists %s, which is as in release 1", name)
	}
}

// The next release can be recorded: each help text of this tree yields one command.
func TestEveryCommandIsRead(t *testing.T) {
	got, err := commands(checkout)
	must(t, err)
	files, err := filepath.Glob(filepath.Join(checkout, "node/outrider/testdata/help/outrider*.txt"))
	must(t, err)
	if len(got) != len(files) {
		t.Errorf("read %d commands, want one for each of %d help texts", len(got), len(files))
	}
	for _, want := range []string{"outrider: dir= json version", "outrider admin 2fa:"} {
		if !slices.ContainsFunc(got, func(line string) bool { return strings.HasPrefix(line, want) }) {
			t.Errorf("no command begins with %q", want)
		}
	}
}

func moduleOf(t *testing.T, source string) *module {
	t.Helper()
	dir := t.TempDir()
	must(t, os.Mkdir(filepath.Join(dir, "p"), 0o755))
	must(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module outrider\ngo 1.27\n"), 0o644))
	must(t, os.WriteFile(filepath.Join(dir, "p", "p.go"), []byte("package p\n"+source), 0o644))
	m, err := loadModule(dir)
	must(t, err)
	return m
}

func TestOnlyBreakingChangesAreReported(t *testing.T) {
	was := moduleOf(t, `
		const Gone = 1
		func Signature(int) {}
		type Wider interface{ A() }
		type Key struct{ N int "json:\"n\"" }
		type Moved struct{ N int }
		func (*Moved) Harmless(a Moved) {}`)
	is := moduleOf(t, `
		func Signature(int, ...int) {}
		type Wider interface{ A(); B() }
		type Key struct{ N int "json:\"m\""; More []int }
		type Moved = Elsewhere
		type Elsewhere struct{ N, More int }
		func (Elsewhere) Harmless(b Elsewhere) {}`)
	got := slices.Sorted(slices.Values(is.broken(was.names())))
	want := []string{"p.Gone const untyped int", "p.Key comparable", "p.Key.N json n", "p.Signature func(int)", "p.Wider interface{A}"}
	if !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestOnlyInternalPackagesMayMove(t *testing.T) {
	for _, c := range []struct {
		was, is string
		same    bool
	}{
		{"[]node/internal/status.Link", "[]node/internal/admin/status.Link", true},
		{"*node/internal/status.Link", "*internal/status.Link", true},
		{"node/internal/status.Link", "node/internal/radio.Link", false},
		{"node/internal/status.Link", "node/internal/status.Peer", false},
		{"node/status.Link", "node/admin/status.Link", false},
		{"node/status.Link", "node/internal/status.Link", false},
	} {
		if got := withoutInternalPaths(c.was) == withoutInternalPaths(c.is); got != c.same {
			t.Errorf("%s counts as %s: got %v, want %v", c.is, c.was, got, c.same)
		}
	}
}
