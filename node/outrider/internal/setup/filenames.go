package setup

import (
	"path/filepath"
	"strings"
)

// noPlanReport is the report of a node that found no setup file for itself.
const noPlanReport = "no-setup-file.txt"

const noPlanText = "Failed: a new node found no setup file for itself in this folder. Save one as plain text, with a name such as truck-7.toml.\r\n" +
	"If it has a code, that must be the node's device code."

// cutExtension removes an extension in any case.
func cutExtension(name, ext string) (string, bool) {
	if strings.EqualFold(filepath.Ext(name), ext) {
		return name[:len(name)-len(ext)], true
	}
	return name, false
}

// planName reports whether a file is named as a setup file, and returns the name without
// extensions. Editors add .txt, or .rtf and .docx in formats that must then be refused in words.
func planName(name string) (stem string, ok bool) {
	for _, added := range []string{".txt", ".rtf", ".docx", ".odt"} {
		name, _ = cutExtension(name, added)
	}
	return cutExtension(name, ".toml")
}

// mayBePlan reports whether a file that planName rejects is a setup file if its content says so.
func mayBePlan(name string) bool {
	_, isText := cutExtension(name, ".txt")
	return isText
}

// reportName returns the name of the file for a setup file's outcome. It is never that of a setup file.
func reportName(name string) string {
	stem, named := planName(name)
	if _, again := planName(stem); !named || again {
		return stem + ".outcome.txt"
	}
	return stem + ".txt"
}
