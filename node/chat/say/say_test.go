package say

import (
	"os"
	"strings"
	"testing"
)

// Every sentence exists in every language, with the same arguments.
func TestSentencesAreWhole(t *testing.T) {
	holes := func(s say) string {
		seen := map[string]bool{}
		for _, f := range []string{s.one, s.other} {
			for part := range strings.SplitSeq(f, "{") {
				if name, _, ok := strings.Cut(part, "}"); ok {
					seen[name] = true
				}
			}
		}
		var out []string
		for _, name := range []string{"have_bytes", "total_bytes", "sent_s", "came_s", "n", "age_s", "precedence", "left_s", "name", "id", "nodes", "have", "node", "sent_bytes", "size_bytes"} {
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
		de, ok := sayDE[code]
		if !ok || holes(en) != holes(de) || (en.one == "") != (de.one == "") || de.other == "" {
			t.Errorf("%s: %+v against %+v", code, en, de)
		}
	}
	if len(sayEN) != len(sayDE) {
		t.Errorf("%d sentences in English, %d in German", len(sayEN), len(sayDE))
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

// The page and the command line say the same: the page's messages are those of
// the catalogues here.
func TestPageSaysTheSame(t *testing.T) {
	for lang, words := range catalogues {
		b, err := os.ReadFile("../../web/static/screens/lang/" + lang + ".mjs")
		if err != nil {
			t.Fatal(err)
		}
		page := strings.ReplaceAll(string(b), `\'`, "'")
		for code, s := range words {
			want := "  'why." + code + "': '" + s.other + "',"
			if s.one != "" {
				want = "  'why." + code + "': { one: '" + s.one + "', other: '" + s.other + "' },"
			}
			if !strings.Contains(page, want) {
				t.Errorf("%s: the page does not say %s", lang, want)
			}
		}
		if n := strings.Count(page, "\n  'why."); n != len(words) {
			t.Errorf("%s: the page has %d sentences, the node %d", lang, n, len(words))
		}
	}
}
