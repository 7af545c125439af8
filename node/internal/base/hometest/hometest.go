// Package hometest gives tests a prepared data directory without repeating its set-up.
package hometest

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"outrider/node/home"
)

// A Template is a data directory that is prepared once and copied for each test, because every
// password in it costs a key derivation. It is safe for concurrent use.
//
// The caller supplies the set-up, so that package admin, which founds networks, can use a
// Template in its own tests without an import cycle.
type Template struct {
	// Init creates the data directory, and Prepare fills it. The first call of Copy runs both.
	Init    func(dir string) (*home.Home, error)
	Prepare func(*home.Home) error

	once sync.Once
	dir  string // the temporary folder that contains the data directory
	err  error
}

const dataDir = "admin"

func (tp *Template) create() error {
	dir, err := os.MkdirTemp("", "outrider-node-test-")
	if err != nil {
		return err
	}
	tp.dir = dir
	h, err := tp.Init(filepath.Join(dir, dataDir))
	if err != nil {
		return err
	}
	defer h.Close()
	return tp.Prepare(h)
}

// Copy returns the path of a new copy of the data directory, which is removed when t ends.
func (tp *Template) Copy(t testing.TB) string {
	t.Helper()
	tp.once.Do(func() { tp.err = tp.create() })
	if tp.err != nil {
		t.Fatal(tp.err)
	}
	dir := filepath.Join(t.TempDir(), dataDir)
	if err := os.CopyFS(dir, os.DirFS(filepath.Join(tp.dir, dataDir))); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Remove deletes the prepared directory, if there is one. Call it in TestMain after the tests.
func (tp *Template) Remove() {
	if tp.dir != "" {
		_ = os.RemoveAll(tp.dir)
	}
}
