package home

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestDestroyKnowsEveryEntry searches the node's source for the names that it gives to a Home.
func TestDestroyKnowsEveryEntry(t *testing.T) {
	sources := map[string]string{} // by the name of the package's directory
	must(t, filepath.WalkDir("..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := os.ReadFile(path)
		sources[filepath.Base(filepath.Dir(path))] += string(text)
		return err
	}))
	use := regexp.MustCompile(`(?:\bh|[hH]ome)\.(?:Place|Path|Keep)\((?:"([^"/]+)|(?:(\w+)\.)?(\w+))`)
	var found []string
	for pkg, text := range sources {
		for _, m := range use.FindAllStringSubmatch(text, -1) {
			name, declaredIn := m[1], text
			if m[2] != "" {
				declaredIn = sources[m[2]]
			}
			if name == "" {
				constant := regexp.MustCompile(`(?m)^(?:const |\t)` + m[3] + ` += "([^"/]+)`).FindStringSubmatch(declaredIn)
				if constant == nil {
					continue // a variable
				}
				name = constant[1]
			}
			found = append(found, name)
			if !slices.Contains(ownNames, name) {
				t.Errorf("package %s writes %q, which destroy would leave behind; want it in ownNames", pkg, name)
			}
		}
	}
	for _, want := range []string{"db", "policy-history", "fleet"} {
		if !slices.Contains(found, want) {
			t.Errorf("the search found %q, want %q among them", found, want)
		}
	}
}
