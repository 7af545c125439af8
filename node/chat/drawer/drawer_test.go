package drawer

import (
	"io/fs"
	"slices"
	"strings"
	"testing"

	"outrider/node/chat/internal/chat"
)

func FuzzBody(f *testing.F) {
	f.Add([]byte(`{"folder":"../../etc//a\u0000","name":"../passwd","days":3}`))
	f.Fuzz(func(t *testing.T, raw []byte) {
		b, ok := parseBody(raw)
		if ok && (b.Folder != "" && !fs.ValidPath(b.Folder) || !fs.ValidPath(b.Name) || strings.Contains(b.Name, "/") || len(b.Folder) > chat.MaxDrawerPath) {
			t.Fatalf("%q in %q", b.Name, b.Folder)
		}
	})
}

func TestNoTwoEntriesHaveOnePath(t *testing.T) {
	list := []chat.Entry{{Name: "a.pdf"}, {Name: "a.pdf"}, {Name: "a (2).pdf"}, {Name: "a.pdf", Folder: "maps"}, {Name: "maps"}}
	numberDuplicates(list, map[string]bool{"maps": true})
	var got []string
	for _, e := range list {
		got = append(got, e.Name)
	}
	if !slices.Equal(got, []string{"a.pdf", "a (3).pdf", "a (2).pdf", "a.pdf", "maps (2)"}) {
		t.Error(got)
	}
}
