package repo

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// phrases by which a licence's text is known. The first that fits wins, so
// those that ask for more come first.
var phrases = []struct{ name, phrase string }{
	{"MPL-2.0", "mozilla public license"}, // it names the GNU ones as others it goes with
	{"AGPL", "gnu affero general public license"},
	{"LGPL", "gnu lesser general public license"},
	{"GPL", "gnu general public license"},
	{"SSPL", "server side public license"},
	{"BUSL", "business source license"},
	{"Apache-2.0", "apache license"},
	{"Apache-2.0", "apache-2.0 software license"},
	{"ISC", "permission to use, copy, modify, and/or distribute this software"},
	{"ISC", "permission to use, copy, modify, and distribute this software"},
	{"MIT", "permission is hereby granted, free of charge"},
	{"BSD", "redistribution and use in source and binary forms"},
	{"CC0", "creative commons legal code"},
	{"Unlicense", "this is free and unencumbered software"},
}

// classify names the licence of a text, "" when it is none we know.
func classify(text string) string {
	text = strings.ToLower(strings.Join(strings.Fields(text), " "))
	for _, p := range phrases {
		if strings.Contains(text, p.phrase) {
			return p.name
		}
	}
	return ""
}

// Licences classifies the licence files at the root of a module.
func Licences(dir string) ([]string, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var out []string
	for _, e := range entries {
		name := strings.ToUpper(e.Name())
		if e.IsDir() || !(strings.HasPrefix(name, "LICENSE") || strings.HasPrefix(name, "LICENCE") || strings.HasPrefix(name, "COPYING") || strings.HasPrefix(name, "UNLICENSE")) {
			continue
		}
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil, err
		}
		if kind := classify(string(b)); kind != "" && !slices.Contains(out, kind) {
			out = append(out, kind)
		}
	}
	return out, nil
}
