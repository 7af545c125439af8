// Command shape reports measures of code complexity: the types with the most methods, the
// packages with the most lines, and cyclic dependencies between the files of a package. Run it
// before and after a change of the layout:
//
//	go run ./field-tests/repo/shape [-n 5] [package ...]
//
// An arrow is a dependency from one file to another of the same package that declares a name it
// uses. The command orders the files so that most arrows point forward, and counts those that
// still point back.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

func main() {
	most := flag.Int("n", 5, "lines of each table")
	flag.Parse()
	if err := run(os.Stdout, *most, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "shape:", err)
		os.Exit(1)
	}
}

// A listed holds the output of go list for one package.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
	DepOnly                 bool
}

// A measure is one line of a table.
type measure struct {
	name string
	n    int
	more string
}

func run(out io.Writer, most int, packages []string) error {
	if len(packages) == 0 {
		packages = []string{"./..."}
	}
	list, err := goList(packages)
	if err != nil {
		return err
	}
	exports := map[string]string{}
	for _, p := range list {
		exports[p.ImportPath] = p.Export
	}
	var methods, lines, back []measure
	for _, p := range list {
		if p.DepOnly {
			continue
		}
		s, err := measurePackage(p, exports)
		if err != nil {
			return fmt.Errorf("%s: %w", p.ImportPath, err)
		}
		for name, n := range s.methods {
			methods = append(methods, measure{p.ImportPath + "." + name, n, ""})
		}
		lines = append(lines, measure{p.ImportPath, s.lines, fmt.Sprintf("in %d files", len(p.GoFiles))})
		against, all := s.arrows.back()
		back = append(back, measure{p.ImportPath, against, fmt.Sprintf("of %d", all)})
	}
	table(out, "methods of a type", methods, most)
	table(out, "lines of a package", lines, most)
	table(out, "arrows that lead back", back, most)
	return nil
}

func goList(packages []string) (list []listed, err error) {
	cmd := exec.Command("go", append([]string{"list", "-export", "-deps", "-json=ImportPath,Dir,Export,GoFiles,DepOnly"}, packages...)...)
	cmd.Stderr = os.Stderr
	raw, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}
	for dec := json.NewDecoder(bytes.NewReader(raw)); ; {
		var p listed
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return list, nil
		} else if err != nil {
			return nil, err
		}
		list = append(list, p)
	}
}

// A shape holds the measures of one package.
type shape struct {
	methods map[string]int
	lines   int
	arrows  arrows
}

func measurePackage(p listed, exports map[string]string) (s shape, err error) {
	fset := token.NewFileSet()
	var files []*ast.File
	s.methods, s.arrows = map[string]int{}, arrows{}
	for _, name := range p.GoFiles {
		if !filepath.IsAbs(name) {
			name = filepath.Join(p.Dir, name)
		}
		f, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return s, err
		}
		files = append(files, f)
		s.lines += fset.File(f.Pos()).LineCount()
	}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}, Selections: map[*ast.SelectorExpr]*types.Selection{}}
	conf := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) })}
	pkg, err := conf.Check(p.ImportPath, fset, files, info)
	if err != nil {
		return s, err
	}
	for _, name := range pkg.Scope().Names() {
		if t, ok := pkg.Scope().Lookup(name).(*types.TypeName); ok && !t.IsAlias() {
			if named, ok := t.Type().(*types.Named); ok && named.NumMethods() > 0 {
				s.methods[name] = named.NumMethods()
			}
		}
	}
	for id, what := range info.Uses {
		if what.Pkg() == pkg && (what.Parent() == pkg.Scope() || isMethod(what)) {
			s.arrows.add(fset.File(id.Pos()).Name(), fset.File(what.Pos()).Name())
		}
	}
	return s, nil
}

func isMethod(o types.Object) bool {
	f, ok := o.(*types.Func)
	return ok && f.Signature().Recv() != nil
}

// arrows is a package's file dependency graph: a[x][y] is true if file x uses a name that file
// y declares.
type arrows map[string]map[string]bool

func (a arrows) add(from, to string) {
	if from == to {
		return
	}
	if a[from] == nil {
		a[from] = map[string]bool{}
	}
	a[from][to] = true
}

// back returns the number of arrows that point backwards in a good order of the files, and the
// number of all arrows. It orders greedily (Eades, Lin and Smyth): a file that uses no other
// goes to the end, and otherwise the file with the highest netDegree goes next.
func (a arrows) back() (against, all int) {
	left := map[string]bool{}
	for from, tos := range a {
		left[from] = true
		for to := range tos {
			left[to] = true
			all++
		}
	}
	var first, last []string
	for len(left) > 0 {
		names := slices.Sorted(maps.Keys(left))
		slices.SortStableFunc(names, func(x, y string) int { return cmp.Compare(a.netDegree(y, left), a.netDegree(x, left)) })
		pick, end := names[0], names[len(names)-1]
		if a.outDegree(end, left) == 0 {
			last = append(last, end)
			pick = end
		} else {
			first = append(first, pick)
		}
		delete(left, pick)
	}
	slices.Reverse(last)
	place := map[string]int{}
	for i, name := range append(first, last...) {
		place[name] = i
	}
	for from, tos := range a {
		for to := range tos {
			if place[to] < place[from] {
				against++
			}
		}
	}
	return against, all
}

func (a arrows) outDegree(name string, left map[string]bool) (n int) {
	for to := range a[name] {
		if left[to] {
			n++
		}
	}
	return n
}

// netDegree returns how many of the files in left a file uses, minus how many of them use it.
func (a arrows) netDegree(name string, left map[string]bool) int {
	n := a.outDegree(name, left)
	for from := range left {
		if a[from][name] {
			n--
		}
	}
	return n
}

func table(out io.Writer, title string, rows []measure, most int) {
	slices.SortFunc(rows, func(a, b measure) int { return cmp.Or(cmp.Compare(b.n, a.n), cmp.Compare(a.name, b.name)) })
	fmt.Fprintf(out, "%s\n", title)
	for _, r := range rows[:min(most, len(rows))] {
		fmt.Fprintf(out, "%7d  %s %s\n", r.n, r.name, r.more)
	}
}
