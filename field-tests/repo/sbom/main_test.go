package main

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/repo"
	"outrider/field-tests/tier"
)

func TestSBOMListsAllThatIsLinked(t *testing.T) {
	tier.Slow(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	root, err := repo.Root()
	must(err)
	binary := filepath.Join(t.TempDir(), "outrider")
	must(exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", binary, "outrider/node/outrider").Run())
	doc, err := describe(root, "1.2.3", []string{binary})
	must(err)
	linked, err := repo.List(root, "-deps", "./node/outrider")
	must(err)
	for _, p := range linked {
		if p.Module == nil || p.Module.Main {
			continue
		}
		complete := func(c component) bool {
			return c.Name == p.Module.Path && c.Version == p.Module.Version && len(c.Licences) > 0 && slices.Contains(doc.Dependencies[0].On, c.Ref)
		}
		if !slices.ContainsFunc(doc.Components, complete) {
			t.Errorf("got no entry for %s, want one with version and licence", p.Module.Path)
		}
	}
	text, err := json.Marshal(doc)
	must(err)
	sum, err := exec.Command("sha256sum", binary).Output()
	must(err)
	for _, want := range []string{string(sum[:64]), "pkg:golang/stdlib@1.", "pkg:npm/%40protomaps/basemaps@", `"fflate"`, `{"id":"MPL-2.0"}`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("got an SBOM without %s, want it listed", want)
		}
	}
}
