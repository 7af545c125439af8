package browser

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"outrider/node/lang"
)

// cutOff finds words of keys and headings that do not fit.
const cutOff = `[...document.querySelectorAll('button, .nav-word, h1, h2, legend, label, .state')].filter((e) => e.getClientRects().length && !e.closest('.vh, .row .state, [hidden]') && (e.scrollWidth > e.clientWidth + 2 || e.getBoundingClientRect().right > innerWidth + 1) && getComputedStyle(e).textOverflow !== 'ellipsis').map((e) => e.className + ': ' + e.textContent)`

// unsaid finds keys and unfilled holes in what is shown or read aloud.
const unsaid = `(() => {
	const labels = [...document.querySelectorAll('*')].flatMap((e) => ['aria-label', 'title', 'placeholder', 'alt'].map((a) => e.getAttribute(a) ?? ''));
	const text = [document.body.innerText, ...labels].join('\n');
	return (text.match(/\{\w+\}|\b[a-z_]+(\.[\w-]+)+/g) ?? []).filter((word) => word[0] === '{' || families.includes(word.split('.')[0]) && !/\.(pdf|png|jpe?g|txt|bin|zip)$/.test(word));
})()`

// On a small phone every screen is whole in each language. English is in TestNoSidewaysScrolling.
func TestScreensInEachLanguage(t *testing.T) {
	for _, code := range lang.Codes()[1:] {
		t.Run(code, func(t *testing.T) {
			t.Parallel()
			families := map[string]bool{}
			for key := range lang.Of(code).Page {
				family, _, _ := strings.Cut(key, ".")
				families[quote(family)] = true
			}
			find := "((families) => " + unsaid + ")([" + strings.Join(slices.Collect(maps.Keys(families)), ",") + "])"
			eachScreen(t, code, phone, func(st *stage, where string) {
				sound(st, where)
				if got := eval[string](st, `document.documentElement.lang`); got != code {
					st.t.Fatalf("%s: the page is in %q", where, got)
				}
				if raw := eval[[]string](st, find); len(raw) > 0 {
					st.t.Errorf("%s: not put into words: %q", where, raw)
				}
				if cut := eval[[]string](st, cutOff); len(cut) > 0 {
					st.t.Errorf("%s: cut off: %q", where, cut)
				}
			})
		})
	}
}
