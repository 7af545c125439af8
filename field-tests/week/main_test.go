package week

import (
	"os"
	"testing"

	"outrider/field-tests/tier"
)

// With a release's cost of password hashing, these tests would exceed go test's ten minutes.
func TestMain(m *testing.M) {
	if !tier.SkipPackage() {
		os.Exit(m.Run())
	}
}
