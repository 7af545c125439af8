package scenario

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"outrider/field-tests/tier"
	"outrider/store/keep"
)

// A binary is an outrider executable that is built once and shared by all tests of this process.
type binary struct {
	Program
	once sync.Once
	path string
	err  error
}

// testBinary hashes passwords as cheaply as the test does; releaseBinary has a release's cost.
var testBinary, releaseBinary = &binary{}, &binary{Program: Program{RealCosts: true}}

// Binary builds outrider from the working tree and returns the executable's path. If
// OUTRIDER_BIN is set, it returns that path instead.
func Binary(tb testing.TB) string {
	tb.Helper()
	if bin := os.Getenv("OUTRIDER_BIN"); bin != "" {
		return bin
	}
	return testBinary.get(tb)
}

// Shipped is like Binary, but builds with the password hashing cost of a release, and ignores
// OUTRIDER_BIN. Use it for a node whose join links or keys a released program must open.
func Shipped(tb testing.TB) string {
	tb.Helper()
	return releaseBinary.get(tb)
}

func (b *binary) get(tb testing.TB) string {
	tb.Helper()
	tier.Harness(tb)
	b.once.Do(func() { b.err = b.build() })
	if b.err != nil {
		tb.Fatal(b.err)
	}
	return b.path
}

// build updates the executable that all test processes of the checkout share, and hard-links it
// into a directory of this process. The packages of a run therefore wait for the linker only
// once, and a later build, which creates a new file, does not change the program under a
// running test.
func (b *binary) build() error {
	root, err := Root()
	if err != nil {
		return err
	}
	top := filepath.Join(root, "bin", "_test") // the go command ignores directories that begin with _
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
	// The name is random, because process IDs repeat across PID namespaces.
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
