package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

var (
	usageLine = regexp.MustCompile(`\nUsage:\n  (outrider(?: [a-z0-9][a-z0-9-]*)*)`)
	flagLine  = regexp.MustCompile(`(?m)^  (?:-(\w), |    )--([\w-]+)( \w+ )?`)

	// The program's own help has no list of flags. It names them in one line of usage.
	rootUsage = regexp.MustCompile(`\nUsage: outrider .*`)
	rootFlag  = regexp.MustCompile(`--([\w-]+)( [A-Z]+\])?`)
)

// commands reads the help texts that the command's tests keep current. A line is
// "outrider VERB: long[,short][=] ...", with = if the flag needs a value.
func commands(checkout string) (lines []string, err error) {
	files, err := filepath.Glob(filepath.Join(checkout, "node/outrider/testdata/help/*.txt"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		help, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		if usage := rootUsage.Find(help); usage != nil {
			lines = append(lines, rootCommand(string(usage)))
			continue
		}
		usage := usageLine.FindSubmatch(help)
		if usage == nil {
			continue
		} // a help topic
		// The file's name has hyphens for spaces, and ends where the arguments begin.
		line := string(usage[1][:len(strings.TrimSuffix(filepath.Base(file), ".txt"))]) + ":"
		_, flags, _ := strings.Cut(string(help), "\nFlags:")
		flags, _, _ = strings.Cut(flags, "\nExamples:")
		for _, f := range flagLine.FindAllStringSubmatch(flags, -1) {
			line += " " + strings.TrimSuffix(f[2]+","+f[1], ",")
			if f[3] != "" {
				line += "="
			}
		}
		lines = append(lines, line)
	}
	return lines, nil
}

func rootCommand(usage string) string {
	line := "outrider:"
	for _, f := range rootFlag.FindAllStringSubmatch(usage, -1) {
		line += " " + f[1]
		if f[2] != "" {
			line += "="
		}
	}
	return line
}
