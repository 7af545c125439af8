package home

import (
	"strings"
	"testing"
	"time"

	"outrider/offline/roster"
)

func TestCheckName(t *testing.T) {
	for _, c := range []struct {
		name string
		want string // in the error; empty for a good name
	}{
		{"alice", ""}, {"Ásta Zoë-Marie O'Hara_2.", ""}, {"山田 太郎", ""}, {"हिन्दी", ""},
		{strings.Repeat("a", roster.MaxName), ""},
		{strings.Repeat("a", roster.MaxName+1), "at most 64"},
		{strings.Repeat("é", roster.MaxName/2) + "é", "at most 64"},
		{"", "empty"}, {" alice", "space"}, {"alice ", "space"}, {"\u00a0alice", "space"},
		{strings.Repeat("a", 26), "reads as an identifier"}, {strings.Repeat("a", 25), ""}, {strings.Repeat("a", 27), ""},
		{"a\nb", "U+000A"}, {"a\x00b", "U+0000"}, {"a\x1b[2Jb", "U+001B"}, {"<b>", "U+003C"}, {"../x", "U+002F"},
		{"a\u202eb", "U+202E"}, {"a\u200bb", "U+200B"}, {"a\xffb", "U+FFFD"}, {"a@b", "U+0040"},
		{"a\U0002ebf0", "U+2EBF0"}, // a letter after Unicode 15.0
	} {
		err := CheckName(c.name)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("%q is refused: %v", c.name, err)
		case c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)):
			t.Errorf("%q: %v, want %q", c.name, err, c.want)
		}
	}
}

// The name of somebody whose certificate has ended stays theirs, and who asks for it
// hears why.
func TestNameOfAnEnded(t *testing.T) {
	e := &TakenName{ended: time.Date(2028, 1, 2, 0, 0, 0, 0, time.UTC)}
	if !contains(e.Error(), "ended on 2028-01-02") || !contains(e.Hint(), "renews itself") {
		t.Errorf("%v; %v", e, e.Hint())
	}
}
