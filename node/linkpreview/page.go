package linkpreview

import (
	"cmp"
	"io"
	"strings"
	"unicode"

	"golang.org/x/net/html"
)

// Characters of a preview: it crosses radios with its text.
const (
	maxTitle       = 100
	maxDescription = 200
)

// read takes the head of a page.
func read(page io.Reader) Preview {
	said := map[string]string{}
	for z := html.NewTokenizer(page); z.Next() != html.ErrorToken; {
		switch t := z.Token(); {
		case t.Type != html.StartTagToken && t.Type != html.SelfClosingTagToken:
		case t.Data == "body":
			return pick(said)
		case t.Data == "title" && z.Next() == html.TextToken:
			said["title"] = cmp.Or(said["title"], string(z.Text()))
		case t.Data == "meta":
			has := map[string]string{}
			for _, a := range t.Attr {
				has[a.Key] = a.Val
			}
			said[strings.ToLower(cmp.Or(has["property"], has["name"]))] = has["content"]
		}
	}
	return pick(said)
}

// pick prefers what a page offers for previews (Open Graph) to what it has for browsers.
func pick(said map[string]string) Preview {
	return Preview{
		Title:       cmp.Or(line(said["og:title"], maxTitle), line(said["title"], maxTitle)),
		Description: cmp.Or(line(said["og:description"], maxDescription), line(said["description"], maxDescription)),
	}
}

// line makes a stranger's words one short line. They go out in the writer's name, so they
// mention nobody.
func line(words string, most int) string {
	words = strings.Map(func(r rune) rune {
		switch {
		case r == '@':
			return '\uff20' // the same sign, wide
		case unicode.In(r, unicode.Cc, unicode.Bidi_Control):
			return ' '
		}
		return r
	}, words)
	runes := []rune(strings.Join(strings.Fields(words), " "))
	if len(runes) > most {
		return string(runes[:most-1]) + "…"
	}
	return string(runes)
}
