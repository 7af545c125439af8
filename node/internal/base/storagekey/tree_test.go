package storagekey

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestWipingSparesAHardLinkElsewhere(t *testing.T) {
	dir, kept := t.TempDir(), filepath.Join(t.TempDir(), "map")
	err := errors.Join(os.WriteFile(kept, []byte("tiles"), 0o600), os.Link(kept, filepath.Join(dir, "map")), wipeTree(dir))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(kept); string(got) != "tiles" {
		t.Errorf("the other link reads %q, %v; want tiles", got, err)
	}
}
