package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// ourProgram is the main package of Outrider, which embeds the web app.
const ourProgram = "./node/outrider"

// webAppNotices reads the licences of the JavaScript libraries in the web app's vendor/LIST.
func webAppNotices(root string) (out []text, err error) {
	dir := filepath.Join(root, "node", "web", "static", "vendor")
	list, err := os.ReadFile(filepath.Join(dir, "LIST"))
	if err != nil {
		return nil, fmt.Errorf("notices: %w", err)
	}
	for line := range strings.Lines(string(list)) {
		f := strings.Fields(line)
		if len(f) < 2 || f[0] == "#" {
			continue
		}
		name := "npm " + f[0] + " " + f[1]
		if slices.ContainsFunc(out, func(t text) bool { return t.of[0] == name }) {
			continue
		}
		body, err := os.ReadFile(filepath.Join(dir, "licences", path.Base(f[0])+".txt"))
		if err != nil {
			return nil, fmt.Errorf("notices: %s has no licence text: %w", name, err)
		}
		out = append(out, text{of: []string{name}, body: strings.TrimSpace(string(body))})
	}
	return out, nil
}
