// Command find prints the packages below the working directory that have a benchmark whose name
// matches a pattern of go test -bench, so that make bench compiles only those.
//
//	find 'Idle/lan'
package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: find PATTERN")
		os.Exit(2)
	}
	pkgs, err := find(".", os.Args[1])
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	fmt.Println(strings.Join(pkgs, " "))
}

// find returns the packages below dir that have a benchmark matching pattern.
func find(dir, pattern string) ([]string, error) {
	match, err := matcher(pattern)
	if err != nil {
		return nil, fmt.Errorf("BENCH=%s: %w", pattern, err)
	}
	has, err := benchmarks(dir)
	if err != nil {
		return nil, err
	}
	var pkgs, all []string
	for pkg, names := range has {
		all = append(all, names...)
		if slices.ContainsFunc(names, match) {
			pkgs = append(pkgs, pkg)
		}
	}
	if len(pkgs) == 0 {
		slices.Sort(all)
		return nil, fmt.Errorf("no benchmark matches BENCH=%s; there are: %s", pattern, strings.Join(slices.Compact(all), ", "))
	}
	slices.Sort(pkgs)
	return pkgs, nil
}

// matcher returns a function that reports whether a top-level benchmark can match pattern. It
// ignores what follows a slash, because the names of sub-benchmarks are known only at run time.
func matcher(pattern string) (func(name string) bool, error) {
	var tops []*regexp.Regexp
	for _, p := range alternatives(pattern) {
		top, _, _ := cut(p, '/')
		re, err := regexp.Compile(top)
		if err != nil {
			return nil, err
		}
		tops = append(tops, re)
	}
	return func(name string) bool {
		return slices.ContainsFunc(tops, func(re *regexp.Regexp) bool { return re.MatchString(name) })
	}, nil
}

func alternatives(pattern string) (parts []string) {
	for {
		part, rest, found := cut(pattern, '|')
		parts = append(parts, part)
		if !found {
			return parts
		}
		pattern = rest
	}
}

// cut splits at the first sep outside brackets and parentheses, as go test
// does.
func cut(s string, sep byte) (before, after string, found bool) {
	square, round := 0, 0
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '\\':
			i++
		case c == '[':
			square++
		case c == ']':
			square = max(square-1, 0)
		case c == '(' && square == 0:
			round++
		case c == ')' && square == 0:
			round--
		case c == sep && square == 0 && round == 0:
			return s[:i], s[i+1:], true
		}
	}
	return s, "", false
}

// benchmarks maps the path of each package below dir, such as "./mesh", to the names of its
// benchmarks.
func benchmarks(dir string) (map[string][]string, error) {
	has := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name := d.Name()
		if d.IsDir() {
			if path != dir && (name[0] == '.' || name[0] == '_' || name == "testdata" || name == "vendor" || name == "node_modules") {
				return fs.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(name, "_test.go") {
			return nil
		}
		if ok, err := build.Default.MatchFile(filepath.Dir(path), name); err != nil || !ok {
			return err
		}
		f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		pkg := "./" + filepath.ToSlash(filepath.Dir(path))
		for _, decl := range f.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && fn.Recv == nil && isBenchmark(fn.Name.Name) {
				has[pkg] = append(has[pkg], fn.Name.Name)
			}
		}
		return nil
	})
	return has, err
}

func isBenchmark(name string) bool {
	rest, ok := strings.CutPrefix(name, "Benchmark")
	return ok && (rest == "" || !unicode.IsLower([]rune(rest)[0]))
}
