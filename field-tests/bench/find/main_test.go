package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/tier"
)

func TestFind(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	for name, text := range map[string]string{
		"a/a_test.go":          "package a\nfunc BenchmarkIdle(b *testing.B) {}\nfunc Benchmarks() {}\n",
		"a/b/b_test.go":        "package b\nfunc BenchmarkForward1KB(b *testing.B) {}\nfunc TestIdle(t *testing.T) {}\n",
		"c/c_test.go":          "package c\nfunc BenchmarkShellForward1KB(b *testing.B) {}\nfunc (x) BenchmarkIdle() {}\n",
		"c/other_test.go":      "//go:build never\n\npackage c\nfunc BenchmarkIdle(b *testing.B) {}\n",
		"c/bench.go":           "package c\nfunc BenchmarkIdle() {}\n",
		"vendor/x/x_test.go":   "package x\nfunc BenchmarkIdle(b *testing.B) {}\n",
		"_build/src/y_test.go": "package y\nfunc BenchmarkIdle(b *testing.B) {}\n",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for pattern, want := range map[string]string{
		".":                         "./a ./a/b ./c",
		"Idle":                      "./a",
		"Idle/lan":                  "./a",
		"Idle/bytes=(1/2)":          "./a",
		"^BenchmarkForward1KB$":     "./a/b",
		"Forward1KB/live":           "./a/b ./c",
		"Shell|Idle/lan":            "./a ./c",
		"(Shell|Idle)[/|F]?/x=1000": "./a ./c",
	} {
		got, err := find(".", pattern)
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%s: %v, %v; want %s", pattern, got, err, want)
		}
	}
	if _, err := find(".", "Idel"); err == nil || !strings.Contains(err.Error(), "BenchmarkForward1KB, BenchmarkIdle, BenchmarkShellForward1KB") {
		t.Errorf("a misspelt name: %v", err)
	}
	if _, err := find(".", "Idle["); err == nil {
		t.Error("a pattern that is none is accepted")
	}
}

// TestRepository: benchmarks that the documents name are found, where they
// are.
func TestRepository(t *testing.T) {
	tier.Slow(t)
	t.Chdir("../../..")
	for pattern, want := range map[string]string{"Idle/lan": "./field-tests/bench/wire", "Contact": "./field-tests/bench"} {
		if got, err := find(".", pattern); err != nil || !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %v, %v; want %s", pattern, got, err, want)
		}
	}
}
