package browser

import (
	"maps"
	"slices"
	"strings"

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

// translated checks that a screen is in a language, with all its words.
func translated(code string) screenCheck {
	families := map[string]bool{}
	for key := range lang.Of(code).Page {
		family, _, _ := strings.Cut(key, ".")
		families[quote(family)] = true
	}
	find := "((families) => " + unsaid + ")([" + strings.Join(slices.Collect(maps.Keys(families)), ",") + "])"
	return func(st *stage, where string) {
		if got := eval[string](st, `document.documentElement.lang`); got != code {
			st.t.Fatalf("%s: the page is in %q", where, got)
		}
		if raw := eval[[]string](st, find); len(raw) > 0 {
			st.t.Errorf("%s: not put into words: %q", where, raw)
		}
	}
}
