package boot

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAStartAfterAFailedOneIsUnstable(t *testing.T) {
	g := &Guard{Dir: t.TempDir()}
	if err := os.MkdirAll(filepath.Join(g.Dir, Folder), 0o700); err != nil {
		t.Fatal(err)
	}
	for count, want := range []bool{false, false, true, true} {
		g.saveStarts(starts{Count: count})
		if got := Unstable(g.Dir); got != want {
			t.Errorf("Unstable in start %d = %v, want %v", count, got, want)
		}
	}
}
