package repo

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/node/fleet/note"
)

func TestVersionsSortInCommitOrder(t *testing.T) {
	dir, script := t.TempDir(), filepath.Join(root(t), ".ci", "version")
	git := func(args ...string) {
		command(t, dir, []string{"GIT_CONFIG_GLOBAL=/dev/null"}, "git", append([]string{"-c", "user.name=test", "-c", "user.email=test@localhost"}, args...)...)
	}
	commit := func(heading string) {
		if err := os.WriteFile(filepath.Join(dir, "CHANGES.md"), []byte("# Changes\n\n## "+heading+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		git("add", ".")
		git("commit", "--allow-empty", "-m", "change")
	}
	above := func(last, tree string) string {
		t.Helper()
		v := strings.TrimSpace(command(t, tree, nil, "sh", script))
		if !note.Newer(v, last) {
			t.Errorf("an update from %s to %s would be refused", last, v)
		}
		command(t, dir, nil, "dpkg", "--compare-versions", strings.Replace(v, "-", "~", 1), "gt", strings.Replace(last, "-", "~", 1))
		return v
	}
	for _, release := range []string{"0.1.0-dev.e654c43", "0.1.0-dev.d9e1c3a", "0.1.0", "0.2.0-dev.1446.gc2545af2e607", "0.3.0-dev.2140.g6a38e8c322ea"} {
		above(release, root(t))
	}
	git("init")
	last := "0.1.0"
	for range 11 { // the count gains a digit
		commit("0.2.0 (unreleased)")
		last = above(last, dir)
	}
	commit("0.2.0")
	git("tag", "v0.2.0")
	if last = above(last, dir); last != "0.2.0" {
		t.Errorf("the tagged commit has version %s", last)
	}
	for _, heading := range []string{"0.2.0", "0.2.1 (unreleased)", "0.3.0 (unreleased)"} {
		commit(heading)
		last = above(last, dir)
	}
}
