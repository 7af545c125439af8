package repo

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestAFailureStopsNoOtherStage(t *testing.T) {
	for _, c := range []struct {
		foreground, background string
		passes                 bool
	}{{"a+b", "c", true}, {"bad+a b", "c", false}, {"a b", "bad c", false}, {"unknown a b", "c", false}} {
		work := t.TempDir()
		command(t, work, nil, "ln", "-s", filepath.Join(root(t), ".ci"))
		if err := os.WriteFile(filepath.Join(work, "Makefile"), []byte("a b c bad:\n\t@sh .ci/stage $@ test $@ != bad\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		cmd := exec.Command("bash", ".ci/stages", c.foreground, c.background)
		cmd.Dir = work
		if out, err := cmd.CombinedOutput(); (err == nil) != c.passes || strings.Count(string(out), ": good") != 3 {
			t.Errorf("%+v: %v\n%s", c, err, out)
		}
	}
}

// The result cache depends on how .ci/exec starts a test program, which go test does not document.
func TestOnlyAffectedTestsRunAgain(t *testing.T) {
	work := t.TempDir()
	written := time.Now().Add(-time.Hour) // go test does not cache a result whose inputs are new
	write := func(name, content string) {
		t.Helper()
		path := filepath.Join(work, name)
		written = written.Add(time.Second)
		err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644), os.Chtimes(path, written, written))
		if err != nil {
			t.Fatal(err)
		}
	}
	wantRun := func(step, cache string, want ...string) {
		t.Helper()
		env := []string{"OUTRIDER_TEST_CACHE=" + cache, "OUTRIDER_FUZZ="}
		out := command(t, work, env, "sh", filepath.Join(root(t), ".ci/test"), "./...")
		var got []string
		for line := range strings.Lines(out) {
			if fields := strings.Fields(line); len(fields) >= 3 && fields[0] == "ok" && fields[2] != "(cached)" {
				got = append(got, strings.TrimPrefix(fields[1], "sample/"))
			}
		}
		if !slices.Equal(got, want) {
			t.Fatalf("%s: ran %q, want %q\n%s", step, got, want, out)
		}
	}
	// The folder's name makes the programs differ from those of earlier runs.
	library := func(word string) string {
		return fmt.Sprintf("package library\n\n//go:noinline\nfunc Word() string { return %q }\n", word+work)
	}
	write("go.mod", "module sample\n")
	write("library/library.go", library("first"))
	write("importer/a_test.go", "package importer\n\nimport (\"testing\"; \"sample/library\")\n\nfunc TestA(t *testing.T) { t.Log(library.Word()) }\n")
	write("reader/a_test.go", fmt.Sprintf("package reader\n\nimport (\"os\"; \"testing\")\n\nfunc TestA(t *testing.T) { t.Log(%q); t.Log(os.ReadFile(\"input\")) }\n", work))
	write("reader/input", "first")

	wantRun("without the cache", "", "importer", "reader")
	wantRun("first run", "1", "importer", "reader")
	wantRun("no change", "1")
	write("library/library.go", library("other"))
	wantRun("changed library", "1", "importer")
	write("reader/input", "other")
	wantRun("changed input file", "1", "reader")
}
