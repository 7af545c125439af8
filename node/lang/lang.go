// Package lang holds the translations. Each language is one file in this directory, named by
// its ISO 639 code and found automatically. Of returns a Language.
//
// English is the source. Its strings are beside the code that uses them: in lang/en.mjs of each
// part of the web app, and in package say. en.json has the rest.
package lang

import (
	"embed"
	"encoding/json"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/text/feature/plural"
	"golang.org/x/text/language"
)

// English is the code of the fallback language, used where a translation is missing.
const English = "en"

//go:embed *.json
var files embed.FS

// A Language holds the translations of one language file. Callers must not change it.
type Language struct {
	Code string `json:"-"`
	Name string // in the language itself

	// Alike lists the entries whose translation is correct although it equals the English text.
	Alike []string

	Page   Words // the web app; the node also uses the why.* keys
	Door   Words // the page at /c/, for setting or recovering a password and opening links
	CA     Words // the page that offers the CA certificate for download
	Export Words // exported chats
	Node   Words // phrases that the node and the command line put around and into sentences
}

// Words maps keys to translated texts.
type Words map[string]Text

// A Text maps CLDR plural categories to the forms of one text. A text without plural forms has
// only "other", and is a plain string in JSON. Arguments are written as {name}.
type Text map[string]string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(b []byte) error {
	if b[0] != '"' {
		return json.Unmarshal(b, (*map[string]string)(t))
	}
	var s string
	err := json.Unmarshal(b, &s)
	*t = Text{"other": s}
	return err
}

// MarshalJSON implements json.Marshaler.
func (t Text) MarshalJSON() ([]byte, error) {
	if len(t) == 1 {
		return json.Marshal(t["other"])
	}
	return json.Marshal(map[string]string(t))
}

// codes lists the languages, and languages has a loader for each. A file is parsed on first
// use, because most commands need none.
var codes, languages = func() ([]string, map[string]func() *Language) {
	names, _ := fs.Glob(files, "*.json") // the pattern is valid
	list, all := []string{English}, map[string]func() *Language{}
	for _, name := range names {
		code := strings.TrimSuffix(name, ".json")
		if code != English {
			list = append(list, code)
		}
		all[code] = sync.OnceValue(func() *Language {
			l := &Language{Code: code}
			data, err := files.ReadFile(name)
			if err == nil {
				err = json.Unmarshal(data, l)
			}
			if err != nil {
				panic("lang: " + name + ": " + err.Error()) // broken at build time; every test sees it
			}
			return l
		})
	}
	return list, all
}()

// Codes returns the codes of all languages, English first.
func Codes() []string { return slices.Clone(codes) }

// Has tells whether there is a language of that code.
func Has(code string) bool { return languages[code] != nil }

// Of returns the language of a code, or English if there is none.
func Of(code string) *Language {
	if !Has(code) {
		code = English
	}
	return languages[code]()
}

var categories = map[plural.Form]string{
	plural.Zero: "zero", plural.One: "one", plural.Two: "two", plural.Few: "few", plural.Many: "many", plural.Other: "other",
}

// Category returns the CLDR plural category of n in the language.
func (l *Language) Category(n int64) string {
	// The rules look at a number's last digits only, and an int may have 32 bits.
	const large = 10_000_000
	n = max(n, 0)
	if n > large {
		n = large + n%large
	}
	return categories[plural.Cardinal.MatchPlural(language.Make(l.Code), int(n), 0, 0, 0, 0)]
}

// Form returns the plural form of t for the number n.
func (l *Language) Form(t Text, n int64) string {
	if len(t) > 1 {
		if s, ok := t[l.Category(n)]; ok {
			return s
		}
	}
	return t["other"]
}

// Count is like Form, and also replaces {n} with the number.
func (l *Language) Count(t Text, n int64) string {
	return strings.ReplaceAll(l.Form(t, n), "{n}", strconv.FormatInt(n, 10))
}

// Plain returns the text of a key that has no plural forms.
func (w Words) Plain(key string) string { return w[key]["other"] }

// Fill replaces each {name} in text with argument(name). Inserted values are not expanded again.
func Fill(text string, argument func(name string) string) string {
	var out strings.Builder
	for {
		before, rest, ok := strings.Cut(text, "{")
		out.WriteString(before)
		if !ok {
			return out.String()
		}
		name, after, _ := strings.Cut(rest, "}")
		out.WriteString(argument(name))
		text = after
	}
}
