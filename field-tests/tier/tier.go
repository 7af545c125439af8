// Package tier marks the tests that `make test` leaves to `make test-all`, and those
// that a plain `go test` leaves to .ci/test.
//
// `make test` and the race stage of `make test-all` both pass -short. Without
// -short nothing is skipped, so `make test-all` runs every marked test, and a
// missing program fails there. A plain `go test` skips every marked test, and names
// the command that runs it.
package tier

import "testing"

// Sweep skips the test under -short. It marks a test that repeats one path over
// many inputs, crashes or simulated days. The race detector would make it several
// times slower, and sees that path in the package's other tests.
func Sweep(tb testing.TB) {
	tb.Helper()
	skipIfPlain(tb, "a long sweep")
	if testing.Short() {
		tb.Skip("a long sweep: make test-all runs it")
	}
}

// Slow skips the test in `make test`. It marks a test that takes several seconds
// but that the race stage must still run.
func Slow(tb testing.TB) {
	tb.Helper()
	skipIfPlain(tb, "a slow test")
	if quick() {
		tb.Skip("a slow test: make test-all runs it")
	}
}

// Needs skips the test in `make test`, which needs only git, iproute2 and Node.js.
// The result does not depend on whether the program is installed.
func Needs(tb testing.TB, program string) {
	tb.Helper()
	skipIfPlain(tb, "needs "+program)
	if quick() {
		tb.Skipf("needs %s: make test-all installs it and runs this test", program)
	}
}

// quick reports whether the tests run as in `make test`.
func quick() bool { return testing.Short() && !raceDetector }
