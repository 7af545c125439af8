package scenario

import (
	"fmt"
	"os"
	"os/exec"
	"slices"

	"outrider/mesh/identity/kdf"
)

// A Program is a variant of outrider, built from the working tree. If the running
// test is a test build (see .ci/test), so is the program: the two read each other's keys.
type Program struct {
	Version   string   // what it reports as its version
	Arch      string   // GOARCH, if not this machine's
	RealCosts bool     // never a test build
	Flags     []string // more flags for go build
}

// Build writes the program to path, unless the file there is up to date.
func (p Program) Build(path string) error {
	root, err := Root()
	if err != nil {
		return err
	}
	link := "-s -w"
	if p.Version != "" {
		link += " -X main.version=" + p.Version
	}
	if p.testBuild() {
		link += " -X outrider/mesh/identity/kdf.testBuild=1 -X outrider/atak/pki.testBuild=1"
	}
	args := []string{"build", "-trimpath", "-buildvcs=false", "-ldflags", link, "-o", path}
	cmd := exec.Command("go", slices.Concat(args, p.Flags, []string{"./node/outrider"})...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if p.Arch != "" {
		cmd.Env = append(cmd.Env, "GOARCH="+p.Arch, "GOARM=7")
	}
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("scenario: build outrider: %w: %s", err, out)
	}
	return nil
}

// Only a test build has no cost below its default.
func (p Program) testBuild() bool { return !p.RealCosts && kdf.Default() == kdf.Floor() }

// Stamped builds outrider as it is in the tree to a path, with a version.
// Further versions of the same length are cheaply had by replacing it in the bytes.
func Stamped(path, version string) error { return Program{Version: version}.Build(path) }
