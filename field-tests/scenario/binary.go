package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"outrider/store/keep"
)

// A binary is a program that all tests of this process use.
type binary struct {
	Program
	once sync.Once
	path string
	err  error
}

var usual, shipped = &binary{}, &binary{Program: Program{RealCosts: true}}

// Binary builds outrider as it is in the tree now and returns its path. With
// OUTRIDER_BIN set it returns that.
func Binary(tb testing.TB) string {
	tb.Helper()
	if bin := os.Getenv("OUTRIDER_BIN"); bin != "" {
		return bin
	}
	return usual.get(tb)
}

// Shipped is Binary with the password cost of a release. A node needs it if a
// released program is to open its join links or its keys.
func Shipped(tb testing.TB) string {
	tb.Helper()
	return shipped.get(tb)
}

func (b *binary) get(tb testing.TB) string {
	tb.Helper()
	b.once.Do(func() { b.err = b.build() })
	if b.err != nil {
		tb.Fatal(b.err)
	}
	return b.path
}

// build brings the checkout's one copy up to date and links it into a folder of this
// process. So the packages of a run wait for the linker once, and a later build,
// which makes a new file, does not change the program under a running test.
func (b *binary) build() error {
	root, err := Root()
	if err != nil {
		return err
	}
	top := filepath.Join(root, "bin", "_test") // the go command looks into no folder with such a name
	if err := os.MkdirAll(top, 0o755); err != nil {
		return err
	}
	lock, err := keep.OpenLocked(top, keep.Wait)
	if err != nil {
		return err
	}
	defer lock.Close()
	shared := filepath.Join(top, "outrider")
	if b.testBuild() {
		shared += "-test"
	}
	if err := b.Build(shared); err != nil {
		return err
	}
	// Not by process id: tests in namespaces of their own all have small ones.
	dir, err := os.MkdirTemp(top, "build-")
	if err != nil {
		return err
	}
	onClean(func() { _ = os.RemoveAll(dir) })
	b.path = filepath.Join(dir, "outrider")
	return os.Link(shared, b.path)
}

// Root returns the top of the source tree.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("scenario: no go.mod above the working folder")
}
