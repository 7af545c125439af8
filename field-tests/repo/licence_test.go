package repo

import (
	"path/filepath"
	"slices"
	"sort"
	"testing"
)

// weakCopyleft are modules under the Mozilla Public License 2.0, which binds
// changes to their own files only. Each is here for a reason; we change none.
var weakCopyleft = map[string]string{
	"github.com/hashicorp/memberlist":         "asked for by the order: it finds neighbours",
	"github.com/hashicorp/errwrap":            "of memberlist",
	"github.com/hashicorp/go-multierror":      "of memberlist",
	"github.com/hashicorp/go-immutable-radix": "of memberlist",
	"github.com/hashicorp/golang-lru":         "of memberlist",
	"github.com/hashicorp/golang-lru/v2":      "of libp2p",
	"github.com/hashicorp/go-sockaddr":        "of memberlist",
}

var free = []string{"Apache-2.0", "ISC", "MIT", "BSD", "CC0", "Unlicense"}

// acceptable says whether a module offered under these licences may be linked:
// under several, one free one is enough (they are alternatives).
func acceptable(module string, kinds []string) bool {
	for _, k := range kinds {
		if slices.Contains(free, k) || k == "MPL-2.0" && weakCopyleft[module] != "" {
			return true
		}
	}
	return false
}

func TestOnlyFreeLicencesAreLinked(t *testing.T) {
	deps, err := List(root(t), "-deps", "./node/outrider")
	if err != nil {
		t.Fatal(err)
	}
	dirs := map[string]string{}
	for _, p := range deps {
		if p.Module != nil && !p.Module.Main {
			dirs[p.Module.Path] = p.Module.Dir
		}
	}
	var names []string
	for m := range dirs {
		names = append(names, m)
	}
	sort.Strings(names)
	if len(names) == 0 {
		t.Fatal("no module is linked: go list told nothing")
	}
	for _, m := range names {
		dir := dirs[m]
		if dir == "" { // a vendored build
			dir = filepath.Join(root(t), "vendor", m)
		}
		kinds, err := Licences(dir)
		if err != nil {
			t.Errorf("%s: %v", m, err)
			continue
		}
		if !acceptable(m, kinds) {
			t.Errorf("%s is under %v: link nothing that is not Apache, MIT, BSD or alike", m, kinds)
		}
	}
}

func TestClassify(t *testing.T) {
	for text, want := range map[string]string{
		"GNU AFFERO GENERAL PUBLIC LICENSE\nVersion 3":            "AGPL",
		"GNU GENERAL PUBLIC\n LICENSE Version 2":                  "GPL",
		"Permission is hereby granted, free of charge, to any":    "MIT",
		"Redistribution and use in source and binary forms, with": "BSD",
		"all rights reserved":                                     "",
	} {
		if got := classify(text); got != want {
			t.Errorf("%q: %q, want %q", text, got, want)
		}
	}
	if acceptable("x", []string{"GPL"}) || acceptable("x", nil) || acceptable("x", []string{"MPL-2.0"}) ||
		!acceptable("x", []string{"GPL", "MIT"}) || !acceptable("github.com/hashicorp/memberlist", []string{"MPL-2.0"}) {
		t.Error("acceptable")
	}
}
