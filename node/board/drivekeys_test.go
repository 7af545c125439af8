package board

import (
	"path/filepath"
	"slices"
	"testing"
)

func TestBackupsLeaveOutTheKeysForDrives(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{stateName, "drive-keys", "drive-keys.copy"} {
		put(t, filepath.Join(dir, name), "secret")
	}
	got, err := contents(dir)
	if want := []string{stateName}; err != nil || !slices.Equal(got, want) {
		t.Errorf("contents = %q, %v, want %q", got, err, want)
	}
}
