package web

import (
	"regexp"
	"strings"
	"testing"

	"outrider/offline/policy"
)

// A misspelt name would silently move an option to the advanced part, or drop it from a preset.
func TestPolicyFormNamesRealOptions(t *testing.T) {
	source, err := static.ReadFile("static/admin/policylayout.mjs")
	if err != nil {
		t.Fatal(err)
	}
	sections, presets, _ := strings.Cut(string(source), "const PRESETS")
	names := regexp.MustCompile(`'([\w-]+)'`).FindAllStringSubmatch(sections, -1)
	values := regexp.MustCompile(`([\w-]+)'?: '(\w+)'`).FindAllStringSubmatch(presets, -1)
	if len(names) == 0 || len(values) == 0 {
		t.Fatalf("got %d names and %d values, want some of each", len(names), len(values))
	}
	for _, m := range append(names, values...) {
		option, ok := policy.Find(m[1])
		if !ok || len(m) > 2 && option.Set(new(policy.Config), m[2]) != nil {
			t.Errorf("got %s, want an option of the table with a valid value", m[0])
		}
	}
}
