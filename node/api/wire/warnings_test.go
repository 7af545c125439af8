package wire

import (
	"os"
	"slices"
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	raw, err := os.ReadFile("../API.md")
	if err != nil {
		t.Fatal(err)
	}
	doc := string(raw)
	var codes []string
	for _, w := range knownWarnings {
		if w.Code == "" || w.Message == "" || w.Hint == "" || slices.Contains(codes, w.Code) {
			t.Errorf("warning %+v", w)
		}
		if !strings.Contains(doc, "`"+w.Code+"`") {
			t.Errorf("API.md lacks the warning %s", w.Code)
		}
		codes = append(codes, w.Code)
	}
	if got := Warned([]string{"user_ends", "nobody knows", "clock_behind"}, 0); len(got) != 2 || got[0].Code != "clock_behind" {
		t.Errorf("shown: %v", got)
	}
	if got := Warned(nil, 0); got == nil || len(got) != 0 {
		t.Errorf("no warning is %v", got)
	}
}

// A full disk is told with what is to be freed, rounded up.
func TestHowMuchToFree(t *testing.T) {
	got := Warned([]string{"disk_full"}, 240_000_001)
	if len(got) != 1 || got[0].Bytes != 240_000_001 || !strings.Contains(got[0].Hint, "free 241 MB") {
		t.Errorf("%+v", got)
	}
}

// The page says each warning, and what to do, and none that there is not.
// Package web holds the other languages to English.
func TestThePageKnowsEachWarning(t *testing.T) {
	b, err := os.ReadFile("../../web/static/screens/lang/en.mjs")
	if err != nil {
		t.Fatal(err)
	}
	words := string(b)
	for _, w := range knownWarnings {
		for _, key := range []string{"warn." + w.Code, "warn." + w.Code + ".todo"} {
			if !strings.Contains(words, "\n  '"+key+"': '") {
				t.Errorf("the page has no %s", key)
			}
		}
	}
	const others = 2 // the titles for warnings and for notes
	if n := strings.Count(words, "\n  'warn."); n != 2*len(knownWarnings)+others {
		t.Errorf("the page has %d words about warnings for %d warnings", n, len(knownWarnings))
	}
}
