// Package repo holds the tests of the repository itself. They check which packages may import
// which, that every package has a package comment, that no file contains details of a
// developer's machine, that all linked code has a free licence, that tables in documents match
// the code, and that a source archive builds offline.
//
// Its non-test code wraps `go list` and classifies licences, for the tests and the release tools.
package repo

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// module is the module path, with which all of Outrider's import paths begin.
const module = "outrider"

// A Package holds the fields of `go list -json` that the tests use.
type Package struct {
	ImportPath   string
	Dir          string
	Name         string
	Doc          string
	Standard     bool
	Imports      []string
	Deps         []string
	GoFiles      []string
	TestGoFiles  []string
	XTestGoFiles []string
	TestImports  []string
	XTestImports []string
	Module       *Module
}

// A Module is the Go module that provides a package.
type Module struct {
	Path, Version, Dir string
	Main               bool
}

// Root returns the repository's root: the nearest directory with a go.mod, from the working
// directory up.
func Root() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("repo: %w", err)
	}
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir, nil
		}
		up := filepath.Dir(dir)
		if up == dir {
			return "", errors.New("repo: no go.mod here or above")
		}
		dir = up
	}
}

// List runs go list in the repository.
func List(root string, args ...string) ([]Package, error) { return ListFor("", root, args...) }

// ListFor is like List, for Linux on the architecture arch. An empty arch means the host.
func ListFor(arch, root string, args ...string) ([]Package, error) {
	cmd := exec.Command("go", append([]string{"list", "-json"}, args...)...)
	cmd.Dir = root
	if arch != "" {
		cmd.Env = append(os.Environ(), "GOOS=linux", "GOARCH="+arch, "CGO_ENABLED=0")
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("repo: go list: %w: %s", err, strings.TrimSpace(stderr.String()))
	}
	var pkgs []Package
	for d := json.NewDecoder(bytes.NewReader(out)); ; {
		var p Package
		switch err := d.Decode(&p); {
		case errors.Is(err, io.EOF):
			return pkgs, nil
		case err != nil:
			return nil, fmt.Errorf("repo: go list: %w", err)
		}
		pkgs = append(pkgs, p)
	}
}

// short returns an import path relative to the module, or "" for a package of another module.
func short(path string) string {
	s, ok := strings.CutPrefix(path, module+"/")
	if !ok {
		return ""
	}
	return s
}

// inTree reports whether path is prefix or is below it.
func inTree(path, prefix string) bool {
	return path == prefix || strings.HasPrefix(path, prefix+"/")
}
