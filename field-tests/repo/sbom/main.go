// Command sbom prints a CycloneDX 1.6 software bill of materials for the binaries of one
// program. It takes the Go modules from the binaries themselves, and the web app's libraries
// from the repository. The output has no time or serial number, so it is reproducible.
//
//	sbom VERSION BINARY... >outrider.cdx.json
package main

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"outrider/field-tests/repo"
)

type document struct {
	Format   string `json:"bomFormat"`
	Spec     string `json:"specVersion"`
	Version  int    `json:"version"`
	Metadata struct {
		Component component `json:"component"`
	} `json:"metadata"`
	Components   []component  `json:"components"`
	Dependencies []dependency `json:"dependencies"`
}

type component struct {
	Type       string      `json:"type"`
	Ref        string      `json:"bom-ref,omitempty"`
	Name       string      `json:"name"`
	Version    string      `json:"version,omitempty"`
	PURL       string      `json:"purl,omitempty"`
	Hashes     []hash      `json:"hashes,omitempty"`
	Licences   []licence   `json:"licenses,omitempty"`
	Components []component `json:"components,omitempty"`
}

type hash struct {
	Algorithm string `json:"alg"`
	Content   string `json:"content"`
}

type licence struct {
	Licence map[string]string `json:"license"` // has an SPDX "id", or else a "name"
}

type dependency struct {
	Ref string   `json:"ref"`
	On  []string `json:"dependsOn"`
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "sbom:", err)
		os.Exit(1)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: sbom VERSION BINARY [BINARY]")
	}
	root, err := repo.Root()
	if err != nil {
		return err
	}
	doc, err := describe(root, args[0], args[1:])
	if err != nil {
		return err
	}
	out := json.NewEncoder(os.Stdout)
	out.SetIndent("", "  ")
	return out.Encode(doc)
}

// describe returns a document in which the release depends on its binaries, and each binary on
// the libraries in it.
func describe(root, version string, binaries []string) (document, error) {
	doc := document{Format: "CycloneDX", Spec: "1.6", Version: 1}
	doc.Metadata.Component = component{Type: "application", Ref: "release", Name: "outrider", Version: version, Licences: licences("Apache-2.0")}
	release := dependency{Ref: "release"}
	all := map[string]component{}
	for _, binary := range slices.Sorted(slices.Values(binaries)) {
		raw, err := os.ReadFile(binary)
		if err != nil {
			return doc, err
		}
		info, err := buildinfo.ReadFile(binary)
		if err != nil {
			return doc, err
		}
		libraries, err := librariesOf(root, info)
		if err != nil {
			return doc, err
		}
		name := filepath.Base(binary)
		all[name] = component{Type: "file", Ref: name, Name: name, Hashes: []hash{{"SHA-256", fmt.Sprintf("%x", sha256.Sum256(raw))}}}
		release.On = append(release.On, name)
		uses := dependency{Ref: name}
		for _, c := range libraries {
			all[c.Ref] = c
			uses.On = append(uses.On, c.Ref)
		}
		doc.Dependencies = append(doc.Dependencies, uses)
	}
	doc.Dependencies = append(doc.Dependencies, release)
	for _, ref := range slices.Sorted(maps.Keys(all)) {
		doc.Components = append(doc.Components, all[ref])
	}
	return doc, nil
}

func library(ecosystem, name, version string, licenceNames ...string) component {
	escape := strings.NewReplacer("@", "%40", "+", "%2B").Replace
	purl := "pkg:" + ecosystem + "/" + escape(name) + "@" + escape(version)
	return component{Type: "library", Ref: purl, Name: name, Version: version, PURL: purl, Licences: licences(licenceNames...)}
}

func licences(names ...string) (list []licence) {
	for _, name := range names {
		key := "name" // for a family such as BSD
		if slices.Contains([]string{"Apache-2.0", "BSD-3-Clause", "ISC", "MIT", "MPL-2.0", "Unlicense"}, name) {
			key = "id"
		}
		list = append(list, licence{map[string]string{key: name}})
	}
	return list
}
