// Shake makes timing-dependent test failures more likely, by injecting random pauses.
//
// On a busy machine a goroutine can pause for milliseconds between any two statements, which
// breaks code or tests that assume otherwise. Shake writes a copy of the sources with frequent
// pauses, as an overlay for the go command, and prints the overlay's path:
//
//	GOFLAGS=-overlay=$(go run ./field-tests/shake bin/shake) go test -count 10 ./mesh/cla/p2p
//
// The checkout is not changed, and lines keep their numbers. `make shake` does this.
package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: shake FOLDER, from the top of the checkout; the copies go into FOLDER")
		os.Exit(2)
	}
	path, err := overlay(".", os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, "shake:", err)
		os.Exit(1)
	}
	fmt.Println(path)
}

// overlay writes copies of the sources under root, with pauses added, into out. It returns the
// path of the overlay file that lists them.
func overlay(root, out string) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	if out, err = filepath.Abs(out); err != nil {
		return "", err
	}
	if err := os.MkdirAll(out, 0o755); err != nil {
		return "", err
	}
	replace := map[string]string{}
	put := func(path string, src []byte) error {
		replace[path] = filepath.Join(out, fmt.Sprintf("%d.go.txt", len(replace)))
		return os.WriteFile(replace[path], src, 0o644)
	}
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && path != root && (path == out || d.Name() == "testdata" || d.Name() == "bin" || d.Name()[0] == '.'):
			return fs.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go"):
			return nil
		}
		src, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		shaken, err := shake(path, src)
		if err != nil || shaken == nil {
			return err
		}
		return put(path, shaken)
	})
	if err != nil {
		return "", err
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	path := filepath.Join(out, "overlay.json")
	return path, os.WriteFile(path, list, 0o644)
}
