package pageca

import (
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"

	"outrider/node/lang"
)

func TestThePageLeadsWithTheVisitorsSystem(t *testing.T) {
	h := newCA(t).Handout(func() []string { return nil })
	section := regexp.MustCompile(`<section id="(\w+)" class="(\w*)">.*?href="outrider-ca\.(\w+)"`)
	for agent, want := range map[string]string{
		"Mozilla/5.0 (Linux; Android 10; K) Chrome/140.0.0.0 Mobile Safari/537.36":       "android//crt",
		"Mozilla/5.0 (Android 15; Mobile; rv:140.0) Gecko/140.0 Firefox/140.0":           "android//crt",
		"Mozilla/5.0 (iPhone; CPU iPhone OS 18_5 like Mac OS X) Safari/604.1":            "ios//mobileconfig",
		"Mozilla/5.0 (Macintosh; Intel Mac OS X 10_15_7) Version/18.5 Safari/605.1.15":   "macos/mouse/crt ios/touch/mobileconfig",
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64) Chrome/140.0.0.0 Edg/140.0.0.0":       "windows//crt",
		"Mozilla/5.0 (Windows NT 10.0; Win64; x64; rv:140.0) Gecko/20100101 Firefox/140": "firefox//crt",
		"Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0.0.0":                               "linux/mouse/pem android/touch/crt",
		"curl/8.14": "",
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil)
		r.Header.Set("User-Agent", agent)
		h.ServeHTTP(w, r)
		var shown []string
		for _, m := range section.FindAllStringSubmatch(w.Body.String(), -1) {
			shown = append(shown, strings.Join(m[1:], "/"))
		}
		if got := strings.Join(shown, " "); got != want {
			t.Errorf("%s: guides = %q, want %q", agent, got, want)
		}
	}
}

func TestEveryStepHasItsTextAndPicture(t *testing.T) {
	for _, code := range lang.Codes() {
		for _, g := range allGuides(words{Language: lang.Of(code), ca: newCA(t)}) {
			for _, s := range g.Steps() {
				if g.Words.Say(s.Key) == "" || (s.Control == "") != (s.Label == "") {
					t.Errorf("%s: step %+v, want a text, and a label for its control", code, s)
				}
			}
		}
	}
}
