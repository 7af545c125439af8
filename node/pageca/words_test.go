package pageca

import (
	"html"
	"io"
	"strings"
	"testing"

	"outrider/node/lang"
)

// A browser gets the instructions in its language, with every hole filled and the way to each other language.
func TestInstructionsInEachLanguage(t *testing.T) {
	for _, code := range lang.Codes() {
		for path, accept := range map[string]string{"/": "xx, " + code + "-XX;q=0.8", "/" + code: "xx"} {
			body, err := io.ReadAll(serve(t, "GET", path, accept, nil).Body)
			if err != nil {
				t.Fatal(err)
			}
			_, page, _ := strings.Cut(string(body), "</style>")
			if !strings.Contains(page, html.EscapeString(lang.Of(code).CA.Plain("heading"))) || strings.Contains(page, "{") || strings.Contains(page, "<code></code>") {
				t.Errorf("%s for %q:\n%s", path, accept, page)
			}
			for _, other := range lang.Codes() {
				if strings.Contains(page, `hreflang="`+other+`"`) == (other == code) {
					t.Errorf("%s: the link to %s", code, other)
				}
			}
		}
	}
}
