package web

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// Modules without a document are tested by Node.js.
func TestLogicOfThePage(t *testing.T) {
	files, _ := filepath.Glob("testdata/*.test.mjs")
	if len(files) == 0 {
		t.Fatal("testdata has no tests")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			if _, err := os.ReadFile(file); err != nil { // so that a change of it is not answered from the cache
				t.Fatal(err)
			}
			if out, err := exec.CommandContext(t.Context(), "node", file).CombinedOutput(); err != nil {
				t.Fatalf("node: %v\n%s", err, out)
			}
		})
	}
}
