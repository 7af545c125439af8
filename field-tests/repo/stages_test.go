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
