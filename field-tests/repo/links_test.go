package repo

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestLinksInDocumentsResolve(t *testing.T) {
	code := regexp.MustCompile("(?s)```.*?```|`[^`]*`")
	link := regexp.MustCompile(`(?:\]\(|<img src=")([\w./-]+)[#)"]`)
	top, links := root(t), 0
	eachFile(t, func(path string, data []byte) {
		if filepath.Ext(path) != ".md" {
			return
		}
		for _, m := range link.FindAllSubmatch(code.ReplaceAll(data, nil), -1) {
			links++
			if _, err := os.Stat(filepath.Join(top, filepath.Dir(path), string(m[1]))); err != nil {
				t.Errorf("%s links to %s, which does not exist", path, m[1])
			}
		}
	})
	if links < 50 {
		t.Errorf("only %d links found", links)
	}
}
