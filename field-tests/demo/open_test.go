package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/wait"
)

func TestOpenBrowser(t *testing.T) {
	const url = "http://127.0.0.1:1/"
	dir := t.TempDir()
	t.Setenv("PATH", dir)
	for _, name := range []string{"BROWSER", "DISPLAY", "WAYLAND_DISPLAY"} {
		t.Setenv(name, "")
	}
	if err := openBrowser(url); err != nil {
		t.Errorf("without a desktop: got %v, want no attempt", err)
	}
	t.Setenv("DISPLAY", ":0")
	if err := openBrowser(url); err == nil || !strings.Contains(err.Error(), url) {
		t.Errorf("without xdg-open: got %v, want an error with the address", err)
	}
	for setting, program := range map[string]string{"": "xdg-open", "chosen": "chosen"} {
		t.Setenv("BROWSER", setting)
		path := filepath.Join(dir, program)
		must(t, os.WriteFile(path, []byte("#!/bin/sh\necho \"$1\" >\"$0.url\"\n"), 0o700))
		must(t, openBrowser(url))
		wait.Until(t, program+" to get the address", func() bool {
			got, _ := os.ReadFile(path + ".url")
			return string(got) == url+"\n"
		})
	}
}
