package main

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"outrider/field-tests/repo"
)

// librariesOf lists the third-party code in a binary that was built from the repository at root.
func librariesOf(root string, info *debug.BuildInfo) ([]component, error) {
	var arch string
	for _, s := range info.Settings {
		if s.Key == "GOARCH" {
			arch = s.Value
		}
	}
	packages, err := repo.ListFor(arch, root, "-deps", info.Path)
	if err != nil {
		return nil, err
	}
	dirs := map[string]string{}
	for _, p := range packages {
		if m := p.Module; m != nil {
			dirs[m.Path+"@"+m.Version] = cmp.Or(m.Dir, filepath.Join(root, "vendor", m.Path))
		}
	}
	list := []component{library("golang", "stdlib", strings.TrimPrefix(info.GoVersion, "go"), "BSD-3-Clause")}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == "outrider" {
			continue
		}
		names, err := repo.Licences(dirs[m.Path+"@"+m.Version])
		if err != nil {
			return nil, fmt.Errorf("no source for %s %s; build the binary from this tree: %w", m.Path, m.Version, err)
		}
		list = append(list, library("golang", m.Path, m.Version, names...))
	}
	if info.Path != "outrider/node/outrider" {
		return list, nil
	}
	web, err := webLibraries(filepath.Join(root, "node/web/static/vendor"))
	return append(list, web...), err
}

// webLibraries lists the npm packages in dir, each with the packages that its authors bundled
// into it. The versions of those are not published.
func webLibraries(dir string) (list []component, err error) {
	index, err := os.ReadFile(filepath.Join(dir, "LIST"))
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(index)) {
		f := strings.Fields(line) // package, version, licence, and one of its files
		if len(f) < 3 || f[0] == "#" || slices.ContainsFunc(list, func(c component) bool { return c.Name == f[0] }) {
			continue
		}
		notices, err := os.ReadFile(filepath.Join(dir, "licences", path.Base(f[0])+".txt"))
		if err != nil {
			return nil, err
		}
		c := library("npm", f[0], f[1], f[2])
		for line := range strings.Lines(string(notices)) {
			if name, ok := strings.CutPrefix(strings.TrimSpace(line), "Built into it: "); ok {
				c.Components = append(c.Components, component{Type: "library", Name: name})
			}
		}
		list = append(list, c)
	}
	return list, nil
}
