package talk

import (
	"slices"
	"testing"

	"outrider/mesh/identity"
)

var names = map[identity.UserID]string{{1}: "bob", {2}: "bob smith", {3}: "jörg", {4}: "jörg"}

func TestMentioned(t *testing.T) {
	for text, want := range map[string][]identity.UserID{
		"@bob":                     {{1}},
		"go, @bob! and again @bob": {{1}},
		"@bob smith: now":          {{2}},
		"@bob smithers":            {{1}},
		"@bobby":                   nil,
		"mail@bob":                 nil,
		"(@jörg) @bob":             {{1}, {3}, {4}},
		"@@ @":                     nil,
	} {
		if got := mentioned(text, names); !slices.Equal(got, want) {
			t.Errorf("%q: %v, want %v", text, got, want)
		}
	}
}

// FuzzMentioned: whatever follows a mention, that one stays, once.
func FuzzMentioned(f *testing.F) {
	f.Add("@bob \xff@jörg")
	f.Fuzz(func(t *testing.T, text string) {
		got := mentioned("@bob. "+text, names)
		if len(got) == 0 || got[0] != (identity.UserID{1}) || len(slices.Compact(slices.Clone(got))) != len(got) {
			t.Fatal(got)
		}
	})
}
