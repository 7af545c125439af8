// Package core tests nodes whose only connection is the core, the optional servers that relay
// between sites. The tests run two units of real outrider binaries and three real NATS servers.
// Start runs a core, and Backhaul simulates an unreliable link to it.
package core

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"

	"outrider/field-tests/repo"
)

// Server returns the path of the NATS server that go.mod pins. It builds the server unless the
// executable is newer than go.mod.
var Server = sync.OnceValues(func() (string, error) {
	root, err := repo.Root()
	if err != nil {
		return "", err
	}
	path := filepath.Join(root, "bin", "nats-server")
	if newer(path, filepath.Join(root, "go.mod")) {
		return path, nil
	}
	cmd := exec.Command("go", "build", "-trimpath", "-ldflags", "-s -w", "-o", path, "github.com/nats-io/nats-server/v2")
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build nats-server: %v: %s", err, out)
	}
	return path, nil
})

// newer reports whether the file at path was modified after the file at than.
func newer(path, than string) bool {
	a, err := os.Stat(path)
	if err != nil {
		return false
	}
	b, err := os.Stat(than)
	return err == nil && a.ModTime().After(b.ModTime())
}
