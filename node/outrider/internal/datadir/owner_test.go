package datadir

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"outrider/node/internal/base/layout"
)

// A service cannot keep a command root by replacing its encrypted directory.
func TestAsOwnerIgnoresWhatAServiceCanReplace(t *testing.T) {
	if dir := os.Getenv("AS_OWNER_OF"); dir != "" { // the switch is permanent, so a child makes it
		t.Logf("error %v, user %d.", AsOwner(dir), os.Geteuid())
		return
	}
	if os.Geteuid() != 0 {
		t.Skip("only root can give files to another account; CI runs it")
	}
	mkdir := func(dir string) error { return os.Mkdir(dir, 0o700) }
	for name, c := range map[string]struct {
		parentUID int
		replace   func(string) error
		want      string
	}{
		"removed":              {900, func(string) error { return nil }, "user 900."},
		"link":                 {900, func(dir string) error { return os.Symlink(t.TempDir(), dir) }, "user 900."},
		"root's directory":     {900, mkdir, "user 900."},
		"in a person's folder": {1000, mkdir, "user 0."},
	} {
		parent := t.TempDir()
		dir := filepath.Join(parent, layout.Encrypted)
		if err := errors.Join(os.Chown(parent, c.parentUID, c.parentUID), c.replace(dir)); err != nil {
			t.Fatal(err)
		}
		child := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), "AS_OWNER_OF="+dir)
		got, err := child.CombinedOutput()
		if !strings.Contains(string(got), "error <nil>, "+c.want) {
			t.Errorf("%s: got %q (%v), want %q", name, got, err, c.want)
		}
	}
}
