package keep

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// wantFiles compares all files of a folder, each given as name=content.
func wantFiles(t *testing.T, dir string, want ...string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	var got []string
	for _, e := range entries {
		data, rerr := os.ReadFile(filepath.Join(dir, e.Name()))
		got, err = append(got, e.Name()+"="+string(data)), errors.Join(err, rerr)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Fatalf("the folder has %q, want %q: %v", got, want, err)
	}
}

func pendingBesideOld(t *testing.T) (p *Pending, dir, path string) {
	t.Helper()
	dir = t.TempDir()
	path = filepath.Join(dir, "a")
	p, err := Create(path+".part", 0o600)
	if err != nil {
		t.Fatal(err)
	}
	_, err = p.WriteString("new")
	if err = errors.Join(err, Replace(path, []byte("old"))); err != nil {
		t.Fatal(err)
	}
	return p, dir, path
}

func TestDiscardAfterCommitSparesTheNextWriter(t *testing.T) {
	p, dir, path := pendingBesideOld(t)
	if err := errors.Join(p.Commit(path), os.WriteFile(p.Name(), []byte("next"), 0o600)); err != nil {
		t.Fatal(err)
	}
	p.Discard()
	wantFiles(t, dir, "a=new", "a.part=next")
}

func TestCommitNewReplacesNothing(t *testing.T) {
	p, dir, path := pendingBesideOld(t)
	if err := p.CommitNew(path); !errors.Is(err, fs.ErrExist) {
		t.Fatalf("onto an existing file: %v", err)
	}
	if err := p.CommitNew(path + "2"); err != nil {
		t.Fatal(err)
	}
	wantFiles(t, dir, "a=old", "a2=new")
}

func TestAFileThatFailedToSyncIsNeverCommitted(t *testing.T) {
	p, dir, path := pendingBesideOld(t)
	p.File.Close() // makes the sync fail
	for range 2 {
		if p.Commit(path) == nil {
			t.Fatal("committed")
		}
	}
	p.Discard()
	wantFiles(t, dir, "a=old")
}
