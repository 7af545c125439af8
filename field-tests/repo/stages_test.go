package repo

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func TestEveryPackageHasOneStage(t *testing.T) {
	stages := map[string][]string{}
	for _, stage := range strings.Fields("unit processes browser realtime weeks repo sim attack install lan live") {
		for _, dir := range strings.Fields(command(t, root(t), nil, "sh", ".ci/packages", stage)) {
			stages[dir] = append(stages[dir], stage)
		}
	}
	for _, p := range packages(t) {
		if got := stages["./"+short(p.ImportPath)]; len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 && len(got) != 1 {
			t.Errorf("%s is in the stages %q", p.ImportPath, got)
		}
	}
}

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

func TestATestProgramIsLinkedAgainOnlyAfterAChange(t *testing.T) {
	work, cache := t.TempDir(), t.TempDir()
	write := func(name, content string) {
		t.Helper()
		if err := os.MkdirAll(filepath.Dir(filepath.Join(work, name)), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(work, name), []byte(content), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	env := []string{"GOCACHE=" + strings.TrimSpace(command(t, work, nil, "go", "env", "GOCACHE")), "XDG_CACHE_HOME=" + cache}
	run := func(want string, flags ...string) os.FileInfo {
		t.Helper()
		args := append([]string{filepath.Join(root(t), ".ci/test"), "-v", "."}, flags...)
		if out := command(t, work, env, "sh", args...); !strings.Contains(out, want) {
			t.Fatalf("want %q:\n%s", want, out)
		}
		kept, _ := filepath.Glob(filepath.Join(cache, "outrider/linked/*/sample.test/*"))
		if len(kept) != 1 {
			t.Fatalf("kept programs: %q", kept)
		}
		info, err := os.Stat(kept[0])
		if err != nil {
			t.Fatal(err)
		}
		return info
	}
	// The change is two imports away, and leaves the code of the importers as it was.
	inner := func(word string) {
		write("inner/inner.go", "package inner\n\nvar Suffix string\n\n//go:noinline\nfunc Word() string { return \""+word+"\" + Suffix }\n")
	}
	write("go.mod", "module sample\n")
	write("outer/outer.go", "package outer\n\nimport \"sample/inner\"\n\n//go:noinline\nfunc Word() string { return inner.Word() }\n")
	write("sample_test.go", "package sample\n\nimport (\"testing\"; \"sample/outer\")\n\nfunc TestWord(t *testing.T) { t.Log(outer.Word()) }\n")
	inner("first")
	if before, after := run("first"), run("first"); !after.ModTime().Equal(before.ModTime()) {
		t.Error("an unchanged program was linked again")
	}
	inner("other")
	run("other")
	run("other-flag", "-ldflags", "-X sample/inner.Suffix=-flag")
}
