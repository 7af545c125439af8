// Package compat tests compatibility with released versions. Released nodes and nodes built
// from this tree must work in one network and exchange messages over links and USB drives, and
// an updated node must keep working with its existing data directory.
//
// The tests run real processes of both versions. The old ones are built from the repository's
// history.
package compat

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/scenario"
	"outrider/store/keep"
)

// Released is the commit of release 1.
const Released = "e654c4318c98"

// A release is a commit whose program, data and wire formats later versions must understand.
type release struct{ name, commit, version string }

var (
	release1 = release{"release1", Released, "0.1.0-dev." + Released}
	release2 = release{"release2", "d9e1c3ad8f4d", "0.1.0-dev.d9e1c3ad8f4d"}
	release3 = release{"release3", "c2545af2e607", "0.2.0-dev.1446.gc2545af2e607"}
	release4 = release{"release4", "6a38e8c322ea", "0.3.0-dev.2140.g6a38e8c322ea"}

	// releases lists them all, oldest first.
	releases = []release{release1, release2, release3, release4}
)

// Old returns the path of the executable of release 1.
func Old(tb testing.TB) string {
	tb.Helper()
	return release1.program(tb)
}

// program returns the path of the release's executable. It is built once and kept in the user's
// cache directory, for all checkouts.
func (r release) program(tb testing.TB) string {
	tb.Helper()
	bin, err := r.cached()
	if err != nil {
		tb.Fatalf("compat: build the program of commit %s: %v", r.commit, err)
	}
	return bin
}

func (r release) cached() (string, error) {
	root, err := scenario.Root()
	if err != nil {
		return "", err
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(cache, "outrider", "released", "outrider-"+r.commit)
	if err := os.MkdirAll(filepath.Dir(bin), 0o755); err != nil {
		return "", err
	}
	// Several test processes may get here at once.
	lock, err := keep.CreateLocked(bin+".lock", 0o666, keep.Wait)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if _, err := os.Stat(bin); err == nil {
		return bin, nil
	}
	return bin, r.build(root, bin)
}

// errNoHistory is for shallow clones and unpacked sources.
var errNoHistory = errors.New("the history here does not reach that commit: get the whole of it with `git fetch --unshallow`; " +
	"sources without a history cannot run this test, a clone can")

// build compiles the release to bin. It works in a directory beside bin, so that an interrupted
// build leaves no files elsewhere.
func (r release) build(root, bin string) error {
	top := filepath.Dir(bin)
	if err := os.MkdirAll(top, 0o755); err != nil {
		return err
	}
	work, err := os.MkdirTemp(top, "_build-") // the go command ignores directories that begin with _
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	if err := r.checkOut(root, work); err != nil {
		return err
	}
	made := filepath.Join(work, "outrider")
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w -X main.version="+r.version, "-o", made, "./node/outrider")
	cmd.Dir = filepath.Join(work, "src")
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return os.Rename(made, bin) // atomic, so that bin is never incomplete
}

// checkOut unpacks the sources of the release into work/src.
func (r release) checkOut(root, work string) error {
	if out, err := exec.Command("git", "-C", root, "cat-file", "-e", r.commit+"^{commit}").CombinedOutput(); err != nil {
		return fmt.Errorf("%w (%s)", errNoHistory, strings.TrimSpace(string(out)))
	}
	archive := filepath.Join(work, "src.tar")
	for _, args := range [][]string{
		{"git", "-C", root, "archive", "--prefix=src/", "-o", archive, r.commit},
		{"tar", "-x", "-C", work, "-f", archive},
	} {
		if out, err := exec.Command(args[0], args[1:]...).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", args[0], err, out)
		}
	}
	return nil
}
