// Package lang holds the translations. Each language is one file in this directory,
// named by its ISO 639 code and found automatically.
//
// English is the source. Its strings are beside the code that uses them: in lang/en.mjs of
// each part of the web app, and in package say. en.json has the rest.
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

// English is the code of the language that stands in for what another lacks.
const English = "en"

//go:embed *.json
var files embed.FS

// A Language is one file. Callers must not change it.
type Language struct {
	Code string `json:"-"`
	Name string // in the language itself

	// Alike are the words that are right although they read as in English.
	Alike []string

	Page   Words // all parts of the page; why.* are the node's sentences too
	Door   Words // the document at /c/
	CA     Words // the page that hands out the certificate authority
	Export Words // exported chats
	Node   Words // what the node and the command put around and into sentences
}

// Words are texts by their keys.
type Words map[string]Text

// A Text has its forms by CLDR plural category. One without plural forms has
// only "other", and is a string in JSON. Braces hold the names of arguments.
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

// Each file is read when it is first asked for: most commands need none.
var codes, languages = func() ([]string, map[string]func() *Language) {
	names, _ := fs.Glob(files, "*.json") // the pattern is good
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

// Codes names all languages, English first.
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

// Category is the plural form that the language has for n things.
func (l *Language) Category(n int64) string {
	// The rules look at a number's last digits only, and an int may have 32 bits.
	const large = 10_000_000
	if n = max(n, 0); n > large {
		n = large + n%large
	}
	return categories[plural.Cardinal.MatchPlural(language.Make(l.Code), int(n), 0, 0, 0, 0)]
}

// Form is the form of t for n things.
func (l *Language) Form(t Text, n int64) string {
	if len(t) > 1 {
		if s, ok := t[l.Category(n)]; ok {
			return s
		}
	}
	return t["other"]
}

// Count is the form of t for n things, with the number in the place of {n}.
func (l *Language) Count(t Text, n int64) string {
	return strings.ReplaceAll(l.Form(t, n), "{n}", strconv.FormatInt(n, 10))
}

// Plain is the text of a key that has no plural forms.
func (w Words) Plain(key string) string { return w[key]["other"] }

// Fill replaces each {name} of text with its argument. What is put in is not searched again.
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
