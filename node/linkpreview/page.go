package linkpreview

import (
	"cmp"
	"io"
	"strings"
	"unicode"

	"golang.org/x/net/html"
)

// Length limits of a preview, in characters. It is sent over radio links with its text.
const (
	maxTitle       = 100
	maxDescription = 200
)

// read extracts a preview from the head of an HTML page.
func read(page io.Reader) Preview {
	metadata := map[string]string{}
	for z := html.NewTokenizer(page); z.Next() != html.ErrorToken; {
		switch t := z.Token(); {
		case t.Type != html.StartTagToken && t.Type != html.SelfClosingTagToken:
		case t.Data == "body":
			return pick(metadata)
		case t.Data == "title" && z.Next() == html.TextToken:
			metadata["title"] = cmp.Or(metadata["title"], string(z.Text()))
		case t.Data == "meta":
			has := map[string]string{}
			for _, a := range t.Attr {
				has[a.Key] = a.Val
			}
			metadata[strings.ToLower(cmp.Or(has["property"], has["name"]))] = has["content"]
		}
	}
	return pick(metadata)
}

// pick prefers a page's Open Graph properties to its plain title and description.
func pick(metadata map[string]string) Preview {
	return Preview{
		Title:       cmp.Or(line(metadata["og:title"], maxTitle), line(metadata["title"], maxTitle)),
		Description: cmp.Or(line(metadata["og:description"], maxDescription), line(metadata["description"], maxDescription)),
	}
}

// line reduces untrusted text to one short line. The line is sent as part of the user's own
// message, so it must not contain an @-mention.
func line(words string, most int) string {
	words = strings.Map(func(r rune) rune {
		switch {
		case r == '@':
			return '\uff20' // full-width @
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
