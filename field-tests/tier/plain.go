package tier

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// harnessEnv is set by .ci/test and the Makefile.
const harnessEnv = "OUTRIDER_HARNESS"

// Harness skips the test under a plain `go test`. It marks a test that needs what .ci/test
// provides: a network namespace, so that its packets reach no real network, or cheap password
// hashing, or the programs of `make setup`. The rigs of whole nodes and browsers call it.
func Harness(tb testing.TB) {
	tb.Helper()
	skipIfPlain(tb, "needs the test harness")
}

// SkipPackage is Harness for a TestMain, which runs no test if the result is true.
func SkipPackage() bool {
	if plain() {
		fmt.Println("SKIP: these tests need the test harness: run .ci/test", packagePath(), "(benchmarks: make bench)")
	}
	return plain()
}

// plain reports whether the tests were started by `go test` itself.
func plain() bool { return os.Getenv(harnessEnv) == "" }

func skipIfPlain(tb testing.TB, reason string) {
	tb.Helper()
	if !plain() {
		return
	}
	name, _, _ := strings.Cut(tb.Name(), "/")
	if _, benchmark := tb.(*testing.B); benchmark {
		tb.Skipf("%s: run make bench BENCH=%s", reason, name)
	}
	tb.Skipf("%s: run .ci/test -run '^%s$' %s", reason, name, packagePath())
}

// startDir is the folder of the package under test. A test may change the working folder.
var startDir, _ = os.Getwd()

// packagePath returns the package under test, as an argument for .ci/test.
func packagePath() string {
	for top := startDir; top != filepath.Dir(top); top = filepath.Dir(top) {
		if _, err := os.Stat(filepath.Join(top, "go.mod")); err == nil {
			return "." + strings.TrimPrefix(startDir, top)
		}
	}
	return startDir
}
