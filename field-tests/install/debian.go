// Package install tests the Debian package on Debian, with systemd as process 1. Start with
// Machine: a Debian root file system that boots in its own namespaces (processes, mounts,
// cgroup, host name) and, if launched in a node of field-tests/netns, on an emulated network.
// Its disk survives a simulated power cut, which kills all of its processes at once.
//
// The tests need root, a cgroup2 hierarchy and mmdebstrap. They fail with a message that names
// a missing one.
package install

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"outrider/field-tests/scenario"
)

// packages are installed on top of minimal Debian: systemd, and the programs that read files
// from Outrider's package.
var packages = []string{"systemd", "systemd-sysv", "dbus", "desktop-file-utils", "bash-completion", "zsh", "fish"}

var root struct {
	once sync.Once
	dir  string
	err  error
}

// Root returns the path of a Debian root file system, which must not be modified. It is built
// once and kept in the user's cache directory.
func Root(ctx context.Context) (string, error) {
	root.once.Do(func() { root.dir, root.err = makeRoot(ctx, packages) })
	return root.dir, root.err
}

func makeRoot(ctx context.Context, packages []string, options ...string) (string, error) {
	if os.Geteuid() != 0 {
		return "", errors.New("install: a Debian machine boots for root only: run the test as root")
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	suite, err := codename()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, "outrider", "debian", fmt.Sprintf("%s-%.4x", suite, sha256.Sum256([]byte(strings.Join(slices.Concat(packages, options), " "))))) // each package list has its own root
	if _, err := os.Stat(filepath.Join(dir, "usr/lib/systemd/systemd")); err == nil {
		return dir, nil
	}
	if _, err := exec.LookPath("mmdebstrap"); err != nil {
		return "", errors.New("install: there is no mmdebstrap to make a Debian root with: apt-get install mmdebstrap, or sh .ci/setup")
	}
	work := fmt.Sprintf("%s.%d", dir, os.Getpid())
	if err := os.MkdirAll(work, 0o755); err != nil {
		return "", err
	}
	defer os.RemoveAll(work)
	cmd := exec.CommandContext(ctx, "mmdebstrap", "--quiet", "--mode=root", "--variant=minbase", "--include="+strings.Join(packages, ","), suite, work)
	cmd.Args = slices.Insert(cmd.Args, 1, options...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("install: make a Debian root: %w (does apt-get update work here?): %s", err, bytes.TrimSpace(out))
	}
	if err := os.Rename(work, dir); err != nil && !errors.Is(err, os.ErrExist) {
		return "", fmt.Errorf("install: keep the Debian root: %w", err)
	}
	return dir, nil
}

// codename returns the host's Debian release, whose packages it can fetch.
func codename() (string, error) {
	raw, err := os.ReadFile("/etc/os-release")
	if err != nil {
		return "", fmt.Errorf("install: which Debian is this: %w", err)
	}
	for _, line := range strings.Split(string(raw), "\n") {
		if v, ok := strings.CutPrefix(line, "VERSION_CODENAME="); ok && strings.Contains(string(raw), "ID=debian") {
			return strings.Trim(v, `"`), nil
		}
	}
	return "", errors.New("install: this machine is no Debian, so there is no Debian root to be made of its packages")
}

// Prepare downloads the root file system and the packaging tool. It needs the host's network,
// so call it before entering a namespace.
func Prepare(ctx context.Context) error {
	if _, err := Root(ctx); err != nil {
		return err
	}
	top, err := scenario.Root()
	if err != nil {
		return err
	}
	fetch := exec.CommandContext(ctx, "bash", ".ci/deb", "--fetch")
	fetch.Dir = top
	if out, err := fetch.CombinedOutput(); err != nil {
		return fmt.Errorf("install: get nfpm: %w: %s", err, bytes.TrimSpace(out))
	}
	return nil
}

// Package builds the program from the working tree with the given version, and packs it into a
// .deb as `make release` does. It returns the package's path.
func Package(ctx context.Context, dir, version string) (string, error) {
	arch, err := exec.CommandContext(ctx, "dpkg", "--print-architecture").Output()
	if err != nil {
		return "", fmt.Errorf("install: which architecture is this: %w", err)
	}
	return pack(ctx, dir, version, strings.TrimSpace(string(arch)), "")
}

// CheapPackage is Package for amd64 or arm64, with a test build's cheap password hashing. Under
// emulation, one hash of a release takes half a minute.
func CheapPackage(ctx context.Context, dir, version, arch string) (string, error) {
	return pack(ctx, dir, version, arch, " -X outrider/mesh/identity/kdf.testBuild=1", "GOARCH="+arch)
}

func pack(ctx context.Context, dir, version, arch, linkerFlags string, buildEnv ...string) (string, error) {
	top, err := scenario.Root()
	if err != nil {
		return "", err
	}
	bin, deb := filepath.Join(dir, "outrider-"+version), filepath.Join(dir, "outrider_"+version+".deb")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w -buildid= -X main.version="+version+linkerFlags, "-o", bin, "./node/outrider")
	build.Env = slices.Concat(os.Environ(), []string{"CGO_ENABLED=0"}, buildEnv)
	pack := exec.CommandContext(ctx, "bash", ".ci/deb", arch, bin, deb)
	pack.Env = append(os.Environ(), "VERSION="+version, "TOOL="+bin)
	for _, cmd := range []*exec.Cmd{build, pack} {
		cmd.Dir = top
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("install: %s: %w: %s", cmd.Args[0], err, bytes.TrimSpace(out))
		}
	}
	return deb, nil
}
