package compliance

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// A folderSwap puts a file in the place of a folder when it is read, and then fails.
type folderSwap string

func (f folderSwap) Read([]byte) (int, error) {
	return 0, errors.Join(errFailing, os.Rename(string(f), string(f)+".moved"), os.WriteFile(string(f), nil, 0o600))
}

func TestAttachReportsPlaintextLeftBehind(t *testing.T) {
	dir := t.TempDir()
	j, err := Open(Options{Dir: dir})
	if err != nil {
		t.Fatal(err)
	}
	defer j.Close()
	_, err = j.Attach(time.Unix(0, 0), "plan.txt", folderSwap(filepath.Join(dir, "attachments")))
	if !errors.Is(err, errFailing) || !errors.Is(err, syscall.ENOTDIR) {
		t.Errorf("got %v, want the failed read and the failed removal", err)
	}
}
