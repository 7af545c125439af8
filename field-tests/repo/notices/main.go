// Command notices prints what must go with the program: the licence of Outrider,
// and the notices of every library in it, from go.mod and the files of the
// modules themselves. A module without a licence text is an error.
//
//	notices >copyright
//	notices github.com/nats-io/nats-server/v2 >copyright   # of another program in go.mod
package main

import (
	"bufio"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"outrider/field-tests/repo"
)

func main() {
	program := ourProgram
	if len(os.Args) > 1 {
		program = os.Args[1]
	}
	root, err := repo.Root()
	if err == nil {
		var texts []text
		if texts, err = collect(root, program); err == nil {
			err = write(os.Stdout, texts)
		}
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// processors are those that packages are made for: not all link the same.
var processors = []string{"amd64", "arm64", "arm"}

// names are how files with licences and notices begin.
var names = []string{"LICENSE", "LICENCE", "COPYING", "UNLICENSE", "COPYRIGHT", "NOTICE", "PATENTS"}

// ours is this module, as its notices are listed.
const ours = "outrider "

// A text is one notice, and all that it is for.
type text struct {
	of   []string
	body string
}

// collect reads the notices of all that is linked: ours first, then those of Go,
// then by module. A text that several have stands there once.
func collect(root, program string) ([]text, error) {
	files := map[string][]string{} // of each module
	for _, arch := range processors {
		linked, err := repo.ListFor(arch, root, "-deps", program)
		if err != nil {
			return nil, err
		}
		for _, p := range linked {
			if p.Module == nil {
				continue // of Go itself
			}
			name, top := p.Module.Path+" "+p.Module.Version, p.Module.Dir
			if top == "" { // vendored
				top = filepath.Join(root, "vendor", p.Module.Path)
			}
			found, err := above(p.Dir, top)
			if err != nil {
				return nil, err
			}
			files[name] = append(files[name], found...)
		}
	}
	if files[ours] == nil { // a program of others, given on with ours
		files[ours] = []string{filepath.Join(root, "LICENSE")}
	}
	order := append([]string{ours, "go"}, slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(n string) bool { return n == ours })...)
	if files["go"] = goFiles(files); len(files) < 3 {
		return nil, fmt.Errorf("notices: go list names %d modules only", len(files))
	}
	var out []text
	at := map[string]int{}
	for _, name := range order {
		slices.Sort(files[name])
		list := slices.Compact(files[name])
		if !slices.ContainsFunc(list, isLicence) {
			return nil, fmt.Errorf("notices: %s has no licence text: nothing that holds it may be given on", name)
		}
		for _, path := range list {
			raw, err := os.ReadFile(path)
			if err != nil {
				return nil, fmt.Errorf("notices: %w", err)
			}
			body := strings.TrimSpace(strings.ReplaceAll(string(raw), "\r\n", "\n"))
			i, known := at[body]
			if !known {
				i = len(out)
				at[body], out = i, append(out, text{body: body})
			}
			if of := strings.TrimSpace(name); !slices.Contains(out[i].of, of) {
				out[i].of = append(out[i].of, of)
			}
		}
	}
	if program != ourProgram {
		return out, nil
	}
	page, err := ofThePage(root)
	return append(out, page...), err
}

// above finds the notices in a package's folder and those above it, up to the
// module's: what was taken from others has its own there.
func above(dir, top string) (out []string, err error) {
	for {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return nil, fmt.Errorf("notices: %w", err)
		}
		for _, e := range entries {
			if e.Type().IsRegular() && isNotice(e.Name()) {
				out = append(out, filepath.Join(dir, e.Name()))
			}
		}
		if dir == top || len(dir) <= len(top) {
			return out, nil
		}
		dir = filepath.Dir(dir)
	}
}

func isNotice(name string) bool {
	upper := strings.ToUpper(name)
	return !strings.HasSuffix(upper, ".GO") && slices.ContainsFunc(names, func(n string) bool { return strings.HasPrefix(upper, n) })
}

// isLicence tells whether a file is more than a notice.
func isLicence(path string) bool {
	upper := strings.ToUpper(filepath.Base(path))
	return isNotice(upper) && !strings.HasPrefix(upper, "NOTICE") && !strings.HasPrefix(upper, "PATENTS")
}

// goFiles are the notices of Go's own library. Where a distribution has put them
// elsewhere, its authors' other modules have the same.
func goFiles(files map[string][]string) []string {
	if out, err := exec.Command("go", "env", "GOROOT").Output(); err == nil {
		dir := strings.TrimSpace(string(out))
		if found, err := above(dir, dir); err == nil && slices.ContainsFunc(found, isLicence) {
			return found
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if strings.HasPrefix(name, "golang.org/x/sys ") {
			return files[name]
		}
	}
	return nil
}

const head = `This file holds the licence of Outrider and the notices of all libraries in its
program, as they stand in go.mod. None of the libraries was changed. The source
of each is at the address that is its name, in the version beside it, and
"go mod download NAME@VERSION" gets it. Those marked npm are in the web page.
`

func write(to io.Writer, texts []text) error {
	w := bufio.NewWriter(to)
	fmt.Fprint(w, head)
	for _, t := range texts {
		fmt.Fprintf(w, "\n%s\n%s\n\n%s\n", strings.Repeat("=", 80), strings.Join(t.of, "\n"), t.body)
	}
	return w.Flush()
}
