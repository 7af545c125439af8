package web

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"outrider/node/lang"
)

var (
	formPattern = regexp.MustCompile(`(?:(\w+): )?(?:'((?:[^'\\]|\\.)*)'|"([^"]*)")`)
	holePattern = regexp.MustCompile(`\{\w+\}`)
	longWord    = regexp.MustCompile(`\pL{4}`)
)

// english reads the words of modules.
func english(t *testing.T, modules ...string) lang.Words {
	t.Helper()
	words := lang.Words{}
	for _, module := range modules {
		for key, line := range wordsOf(t, module) {
			words[key] = lang.Text{}
			for _, m := range formPattern.FindAllStringSubmatch(line, -1) {
				if m[1] == "" {
					m[1] = "other"
				}
				words[key][m[1]] = strings.ReplaceAll(m[2]+m[3], `\'`, "'")
			}
		}
	}
	return words
}

func holes(text string) []string {
	return slices.Compact(slices.Sorted(slices.Values(holePattern.FindAllString(text, -1))))
}

// names read as in English in every language. Precedences are the same on every radio.
var names = []string{"Outrider", "ROUTINE", "PRIORITY", "IMMEDIATE", "FLASH"}

// Every language has every word that English has and no other, with the same
// holes to fill and all of its plural forms.
func TestLanguagesAreComplete(t *testing.T) {
	if len(lang.Codes()) < 2 {
		t.Fatalf("languages: %v", lang.Codes())
	}
	en := lang.Of(lang.English)
	page, door := english(t, append(laterWords(t, "en.mjs"), "static/lang/en.mjs")...), english(t, "static/door/lang/en.mjs")
	for _, code := range lang.Codes()[1:] {
		t.Run(code, func(t *testing.T) {
			l := lang.Of(code)
			if l.Name == "" || l.Name == en.Name {
				t.Errorf("its own name is %q", l.Name)
			}
			for _, text := range l.Alike {
				if len(strings.Fields(holePattern.ReplaceAllString(text, ""))) != 1 {
					t.Errorf("%q is no single word, and cannot be alike by chance", text)
				}
			}
			complete(t, l, "page", page, l.Page)
			complete(t, l, "door", door, l.Door)
			complete(t, l, "ca", en.CA, l.CA)
			complete(t, l, "export", en.Export, l.Export)
			complete(t, l, "node", en.Node, l.Node)
		})
	}
}

func complete(t *testing.T, l *lang.Language, section string, source, words lang.Words) {
	t.Helper()
	if len(source) == 0 {
		t.Fatalf("%s has no English words", section)
	}
	numbers := map[string]int{"other": 2} // how many numbers take each form; fractions take "other"
	for n := range int64(200) {
		numbers[l.Category(n+1)]++
	}
	for key := range words {
		if source[key] == nil {
			t.Errorf("%s: English has no %q", section, key)
		}
	}
	for key, en := range source {
		text := words[key]
		if text == nil {
			want, _ := json.Marshal(en)
			t.Errorf("%s lacks %q: %s", section, key, want)
			continue
		}
		forms := []string{"other"}
		if len(en) > 1 || len(text) > 1 {
			forms = slices.Sorted(maps.Keys(numbers))
		}
		if have := slices.Sorted(maps.Keys(text)); !slices.Equal(have, forms) {
			t.Errorf("%s %s has the forms %v, and needs %v", section, key, have, forms)
		}
		if len(text) > 1 && len(en) == 1 && (section == "door" || !strings.Contains(en["other"], "{n}")) {
			t.Errorf("%s %s: nothing chooses among its plural forms", section, key)
		}
		for form, said := range text {
			want := holes(en["other"])
			if numbers[form] == 1 && !strings.Contains(said, "{n}") { // a form for one number need not name it
				want = slices.DeleteFunc(want, func(hole string) bool { return hole == "{n}" })
			}
			if !slices.Equal(holes(said), want) || strings.TrimSpace(said) == "" || strings.ContainsAny(holePattern.ReplaceAllString(said, ""), "{}") {
				t.Errorf("%s %s: %q against %q", section, key, said, en["other"])
			}
			if said == en["other"] && longWord.MatchString(holePattern.ReplaceAllString(said, "")) && !slices.Contains(names, said) && !slices.Contains(l.Alike, said) {
				t.Errorf("%s %s is not translated, nor listed as alike: %q", section, key, said)
			}
		}
	}
}

// A browser gets each part's words, and no others, in each language; the page
// offers the language, and the service worker knows its modules.
func TestEachPartGetsItsShare(t *testing.T) {
	served := func(name string) string {
		t.Helper()
		a := site().assets[name]
		if a == nil {
			t.Fatalf("%s is not served", name)
		}
		return string(a.raw)
	}
	for _, code := range lang.Codes()[1:] {
		if !strings.Contains(served(site().prefix+languagesFile), `{ code: "`+code+`", name: "`+lang.Of(code).Name+`" }`) {
			t.Errorf("the page does not offer %s", code)
		}
		for _, source := range append(laterWords(t, "en.mjs"), "static/lang/en.mjs", "static/door/lang/en.mjs") {
			name := strings.TrimSuffix(strings.TrimPrefix(source, "static/"), "en.mjs") + code + ".mjs"
			var words lang.Words
			if err := json.Unmarshal([]byte(strings.TrimSuffix(strings.TrimPrefix(served(site().prefix+name), "export default "), ";\n")), &words); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if !slices.Equal(slices.Sorted(maps.Keys(words)), slices.Sorted(maps.Keys(wordsOf(t, source)))) {
				t.Errorf("%s has other words than %s", name, source)
			}
			if !strings.HasPrefix(name, "door/") && !strings.HasPrefix(name, "admin/") && !strings.Contains(served(serviceWorkerPath), `"`+name+`"`) {
				t.Errorf("the service worker does not know %s", name)
			}
		}
	}
}
