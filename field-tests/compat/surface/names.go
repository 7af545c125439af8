package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const modulePrefix = "outrider/"

// listed is what go list says of a package.
type listed struct {
	ImportPath, Name, Dir, Export string
	GoFiles, Imports              []string
}

func goList(root string, args ...string) (map[string]listed, error) {
	cmd := exec.Command("go", append([]string{"list", "-json=ImportPath,Name,Dir,Export,GoFiles,Imports"}, args...)...)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list in %s: %w", root, err)
	}
	all := map[string]listed{}
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listed
		if err := d.Decode(&p); err != nil {
			return nil, err
		}
		all[p.ImportPath] = p
	}
	return all, nil
}

// A module holds the declarations of a checkout. They are read from source
// without function bodies, so that only libraries need to be compiled.
type module struct {
	files     *token.FileSet
	sources   map[string]listed
	libraries types.Importer
	packages  map[string]*types.Package
	syntax    map[string][]*ast.File
}

func loadModule(root string) (*module, error) {
	sources, err := goList(root, "./...")
	if err != nil {
		return nil, err
	}
	args := []string{"-export", "errors"} // never an empty list of packages
	for path, p := range sources {
		if p.Name == "main" || strings.HasPrefix(path, modulePrefix+"field-tests/") {
			delete(sources, path)
			continue
		}
		args = append(args, slices.DeleteFunc(p.Imports, func(s string) bool { return strings.HasPrefix(s, modulePrefix) })...)
	}
	compiled, err := goList(root, args...)
	if err != nil {
		return nil, err
	}
	m := &module{files: token.NewFileSet(), sources: sources, packages: map[string]*types.Package{}, syntax: map[string][]*ast.File{}}
	m.libraries = importer.ForCompiler(m.files, "gc", func(path string) (io.ReadCloser, error) { return os.Open(compiled[path].Export) })
	for path := range sources {
		if _, err := m.Import(path); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// Import implements types.Importer.
func (m *module) Import(path string) (*types.Package, error) {
	source, ours := m.sources[path]
	if !ours {
		return m.libraries.Import(path)
	}
	if p := m.packages[path]; p != nil {
		return p, nil
	}
	var files []*ast.File
	for _, name := range source.GoFiles {
		f, err := parser.ParseFile(m.files, filepath.Join(source.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	p, err := (&types.Config{Importer: m, IgnoreFuncBodies: true}).Check(path, m.files, files, nil)
	m.packages[path], m.syntax[path] = p, files
	return p, err
}

// names has one line, "name description", for each fact that another module can rely on.
func (m *module) names() (lines []string) {
	for path, p := range m.packages {
		if strings.Contains(path+"/", "/internal/") {
			continue
		}
		for _, name := range p.Scope().Names() {
			if token.IsExported(name) {
				for _, fact := range describe(p.Scope().Lookup(name)) {
					lines = append(lines, shortPath(p)+"."+name+fact)
				}
			}
		}
	}
	return lines
}

// broken returns the lines of a release's names that no longer hold.
func (m *module) broken(released []string) (lines []string) {
	holds := map[string]bool{}
	for _, line := range m.names() {
		holds[withoutInternalPaths(line)] = true
	}
	// A value's method is also its pointer's, and a direct field serves for a promoted one.
	stronger := strings.NewReplacer(" (*) ", " ", " promoted ", " field ")
	for _, line := range released {
		if now := withoutInternalPaths(m.followAliases(line)); !holds[now] && !holds[stronger.Replace(now)] {
			lines = append(lines, line)
		}
	}
	return lines
}

var internalPath = regexp.MustCompile(`(?:\w+/)*\binternal/(?:\w+/)*`)

// withoutInternalPaths identifies the types of internal packages by package name and type name
// alone. No other module can import such a package, so moving it breaks no program.
func withoutInternalPaths(line string) string {
	return internalPath.ReplaceAllString(line, "internal/")
}

var qualifiedName = regexp.MustCompile(`([\w/.]*\w)\.(\w+)`)

// followAliases rewrites the types in a release's line to where they are declared now.
func (m *module) followAliases(line string) string {
	name, description, _ := strings.Cut(line, " ")
	return name + " " + qualifiedName.ReplaceAllStringFunc(description, func(s string) string {
		parts := qualifiedName.FindStringSubmatch(s)
		if p := m.packages[modulePrefix+parts[1]]; p != nil {
			if t, ok := p.Scope().Lookup(parts[2]).(*types.TypeName); ok && t.IsAlias() {
				return spell(t.Type())
			}
		}
		return s
	})
}
