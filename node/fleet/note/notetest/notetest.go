// Package notetest makes networks and orders for tests. Start with [New].
package notetest

import (
	"bytes"
	"crypto/sha256"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"outrider/mesh/envelope"
	"outrider/mesh/envelope/fileseal"
	"outrider/mesh/identity"
	"outrider/node/fleet/note"
)

// A Network is a test network with its root key.
type Network struct {
	tb   testing.TB
	Root *identity.RootRecord
	Key  identity.RootKey
}

// An Admin signs orders.
type Admin struct {
	n    Network
	Key  identity.PrivateKey
	Cert identity.Certificate
}

func (n Network) must(err error) {
	n.tb.Helper()
	if err != nil {
		n.tb.Fatal(err)
	}
}

// New creates a network.
func New(tb testing.TB) Network {
	root, key, err := identity.CreateRoot("eagle", identity.PresetStandard, time.Now().Add(-time.Hour))
	n := Network{tb, root, key}
	n.must(err)
	return n
}

// Admin returns a new admin, certified with the given roles and generation.
func (n Network) Admin(roles identity.Role, generation uint32) Admin {
	key, err := identity.NewPrivateKey()
	n.must(err)
	c, err := n.Key.IssueAdmin(n.Root.ID(), identity.Certificate{
		Key: key.Public(), Roles: roles, Generation: generation, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	})
	n.must(err)
	return Admin{n, key, c}
}

// Sign signs an order, whether or not the admin has the role for it.
func (a Admin) Sign(o note.Order) []byte {
	raw, err := o.Sign(a.n.Root.ID(), a.Key, a.Cert)
	a.n.must(err)
	return raw
}

type discardLeaves struct{}

func (discardLeaves) WriteLeaf(int, []byte) error { return nil }

// Package returns an unsigned package order with program as the binary for this architecture.
func (n Network) Package(version string, program []byte) note.Order {
	s, _, err := fileseal.Encrypt(bytes.NewReader(program), discardLeaves{}, envelope.PadBucket)
	n.must(err)
	return note.Order{Kind: note.Package, Number: 1, Made: time.Now().Unix(), Version: version, Programs: []note.Program{{
		Arch: runtime.GOARCH, SHA256: sha256.Sum256(program), Size: int64(len(program)),
		Root: s.Blob.Root, Length: s.Blob.Length, Key: s.Key, Stream: s.Stream, Packed: s.Packed,
	}}}
}

// Binary builds a small program that passes the checks before signing, and exits at once.
func Binary(tb testing.TB, version string) (path string) {
	tb.Helper()
	n, dir := Network{tb: tb}, tb.TempDir()
	n.must(os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module outrider/node/outrider\n"), 0o600))
	n.must(os.WriteFile(filepath.Join(dir, "main.go"), []byte(`package main; var version, library = "dev", "9.9.9"; func main() { println(version, library) }`), 0o600))
	build := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w -X main.version="+version)
	build.Dir = dir
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		tb.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(dir, "outrider")
}
