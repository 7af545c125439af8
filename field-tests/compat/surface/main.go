// Command surface records what a release offers to other programs: its exported Go
// names, its HTTP routes, and its verbs and flags. Run it once for each release:
//
//	go run ./field-tests/compat/surface CHECKOUT field-tests/compat/surface/testdata/releaseN
//
// The tests here hold the working tree to the names and routes; those of
// node/outrider hold it to the verbs and flags.
package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: surface CHECKOUT FOLDER")
		os.Exit(2)
	}
	if err := record(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintln(os.Stderr, "surface:", err)
		os.Exit(1)
	}
}

func record(checkout, folder string) error {
	m, err := loadModule(checkout)
	if err != nil {
		return err
	}
	verbs, err := commands(checkout)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	for name, lines := range map[string][]string{"names.txt": m.names(), "routes.txt": m.routes(), "commands.txt": verbs} {
		slices.Sort(lines)
		if err := os.WriteFile(filepath.Join(folder, name), []byte(strings.Join(slices.Compact(lines), "\n")+"\n"), 0o644); err != nil {
			return err
		}
	}
	return nil
}
