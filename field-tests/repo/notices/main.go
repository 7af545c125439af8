// Command notices prints the licence texts that must be distributed with the program: that of
// Outrider, and those of every linked library, taken from the modules' own files. A module
// without a licence text is an error.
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

// architectures are those for which releases are built. They link different libraries.
var architectures = []string{"amd64", "arm64", "arm"}

// noticePrefixes are the prefixes of the names of licence and notice files.
var noticePrefixes = []string{"LICENSE", "LICENCE", "COPYING", "UNLICENSE", "COPYRIGHT", "NOTICE", "PATENTS"}

// ours is the key of Outrider's own module: its path, a space and an empty version.
const ours = "outrider "

// A text is one licence or notice, with the modules to which it applies.
type text struct {
	of   []string
	body string
}

// collect reads the notices of everything that program links: Outrider's first, then Go's, then
// the other modules' by name. A text that several modules share appears once.
func collect(root, program string) ([]text, error) {
	files := map[string][]string{} // of each module
	for _, arch := range architectures {
		linked, err := repo.ListFor(arch, root, "-deps", program)
		if err != nil {
			return nil, err
		}
		for _, p := range linked {
			if p.Module == nil {
				continue // standard library
			}
			name, top := p.Module.Path+" "+p.Module.Version, p.Module.Dir
			if top == "" { // vendored
				top = filepath.Join(root, "vendor", p.Module.Path)
			}
			found, err := noticesUpTo(p.Dir, top)
			if err != nil {
				return nil, err
			}
			files[name] = append(files[name], found...)
		}
	}
	if files[ours] == nil { // a third-party program that is distributed with Outrider
		files[ours] = []string{filepath.Join(root, "LICENSE")}
	}
	order := append([]string{ours, "go"}, slices.DeleteFunc(slices.Sorted(maps.Keys(files)), func(n string) bool { return n == ours })...)
	files["go"] = goFiles(files)
	if len(files) < 3 {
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
				at[body] = i
				out = append(out, text{body: body})
			}
			if of := strings.TrimSpace(name); !slices.Contains(out[i].of, of) {
				out[i].of = append(out[i].of, of)
			}
		}
	}
	if program != ourProgram {
		return out, nil
	}
	page, err := webAppNotices(root)
	return append(out, page...), err
}

// noticesUpTo finds the notice files in a package's directory dir and its parents, up to the
// module's root top. Third-party code inside a module has its own notices there.
func noticesUpTo(dir, top string) (out []string, err error) {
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
	return !strings.HasSuffix(upper, ".GO") && slices.ContainsFunc(noticePrefixes, func(n string) bool { return strings.HasPrefix(upper, n) })
}

// isLicence reports whether a file is a licence, and not just a NOTICE or PATENTS file.
func isLicence(path string) bool {
	upper := strings.ToUpper(filepath.Base(path))
	return isNotice(upper) && !strings.HasPrefix(upper, "NOTICE") && !strings.HasPrefix(upper, "PATENTS")
}

// goFiles returns the notice files of Go's standard library. If a Linux distribution has
// removed them from GOROOT, it uses the identical ones of golang.org/x/sys.
func goFiles(files map[string][]string) []string {
	if out, err := exec.Command("go", "env", "GOROOT").Output(); err == nil {
		dir := strings.TrimSpace(string(out))
		if found, err := noticesUpTo(dir, dir); err == nil && slices.ContainsFunc(found, isLicence) {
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
