package repo

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// A claim of node/SECURITY.md names the tests that hold it: `folder TestName`.
var namedTest = regexp.MustCompile("`([a-z0-9/-]+) (Test[A-Za-z0-9]+)`")

// TestSecurityClaimsHaveTheirTests: each row of the claims names at least one test, and
// every test that the page names exists.
func TestSecurityClaimsHaveTheirTests(t *testing.T) {
	page := read(t, root(t), "node", "SECURITY.md")
	_, claims, ok := strings.Cut(page, "## Claims")
	claims, _, _ = strings.Cut(claims, "\n## ")
	rows := 0
	for line := range strings.Lines(claims) {
		line = strings.TrimSpace(line)
		if !strings.HasPrefix(line, "| ") || strings.HasPrefix(line, "| claim") || strings.HasSuffix(line, "** | |") {
			continue // no row, or a heading
		}
		rows++
		if !namedTest.MatchString(line) {
			t.Errorf("a claim without a test: %s", line)
		}
	}
	if !ok || rows < 20 {
		t.Fatalf("the page has %d claims: this test does not read it right", rows)
	}
	for _, m := range namedTest.FindAllStringSubmatch(page, -1) {
		if !hasTest(t, filepath.Join(root(t), filepath.FromSlash(m[1])), m[2]) {
			t.Errorf("%s has no %s", m[1], m[2])
		}
	}
}

func hasTest(t *testing.T, folder, name string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder, "*_test.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		b, err := os.ReadFile(f)
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(string(b), "\nfunc "+name+"(t *testing.T) {") {
			return true
		}
	}
	return false
}

// TestFeaturesHaveTheirTests: each yes of the table of features names a test that exists.
func TestFeaturesHaveTheirTests(t *testing.T) {
	page, yes := read(t, root(t), "field-tests", "FEATURES.md"), 0
	for line := range strings.Lines(page) {
		if strings.Contains(line, " | yes | ") {
			if yes++; !namedTest.MatchString(line) {
				t.Errorf("a feature without a test: %s", line)
			}
		}
	}
	if yes == 0 {
		t.Fatal("this test does not read the page right")
	}
	for _, m := range namedTest.FindAllStringSubmatch(page, -1) {
		if !hasTest(t, filepath.Join(root(t), filepath.FromSlash(m[1])), m[2]) {
			t.Errorf("%s has no %s", m[1], m[2])
		}
	}
}
