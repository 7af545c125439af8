package say

import (
	"os"
	"strings"
	"testing"

	"outrider/node/lang"
)

// Every sentence exists in every language, with the same arguments.
func TestSentencesAreWhole(t *testing.T) {
	holes := func(s template) string {
		seen := map[string]bool{}
		for _, f := range []string{s.one, s.other} {
			for part := range strings.SplitSeq(f, "{") {
				if name, _, ok := strings.Cut(part, "}"); ok {
					seen[name] = true
				}
			}
		}
		var out []string
		for _, name := range []string{"have_bytes", "total_bytes", "sent_s", "came_s", "n", "age_s", "precedence", "left_s", "name", "id", "nodes", "have", "node", "sent_bytes", "size_bytes", "hours", "kbps", "load", "loss", "messages", "files", "positions", "rest", "need_mb"} {
			if seen[name] {
				out = append(out, name)
				delete(seen, name)
			}
		}
		for name := range seen {
			t.Errorf("%q has an argument %s that nothing gives", s.other, name)
		}
		return strings.Join(out, " ")
	}
	for code, en := range sayEN {
		want := holes(en)
		for _, language := range Languages[1:] {
			text := lang.Of(language).Page["why."+code]
			if text["other"] == "" || holes(template{text["one"], text["other"]}) != want {
				t.Errorf("%s in %s: %+v against %+v", code, language, en, text)
			}
		}
	}
	s := Sentence{"keys_known", map[string]any{"name": "B{n}ob", "n": float64(1)}}
	if got := s.In("de"); got != "Schlüssel von B{n}ob sind für 1 Gerät bekannt." {
		t.Errorf("%q", got)
	}
	if got := (Sentence{"taken_by", map[string]any{"nodes": []any{"a", "b"}}}).In("xx"); got != "Copies were taken by a, b." {
		t.Errorf("%q", got)
	}
	if got := (Sentence{"expires_in", map[string]any{"left_s": int64(3 * 86400)}}).In("de"); got != "Sie läuft in 3 Tagen ab." {
		t.Errorf("%q", got)
	}
	if got := (Sentence{Code: "expires_in"}).String() + (Sentence{Code: "of tomorrow"}).String() + (Sentence{}).String(); got != "It expires in ?.of tomorrow" {
		t.Errorf("%q", got)
	}
}

// The page and the command line say the same. In other languages than English
// they read one file.
func TestPageSaysTheSame(t *testing.T) {
	b, err := os.ReadFile("../../web/static/screens/lang/en.mjs")
	if err != nil {
		t.Fatal(err)
	}
	page := strings.ReplaceAll(string(b), `\'`, "'")
	for code, s := range sayEN {
		want := "  'why." + code + "': '" + s.other + "',"
		if s.one != "" {
			want = "  'why." + code + "': { one: '" + s.one + "', other: '" + s.other + "' },"
		}
		if !strings.Contains(page, want) {
			t.Errorf("the page does not say %s", want)
		}
	}
	if n := strings.Count(page, "\n  'why."); n != len(sayEN) {
		t.Errorf("the page has %d sentences, the node %d", n, len(sayEN))
	}
}
