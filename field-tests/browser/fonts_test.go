package browser

import (
	"context"
	"slices"
	"testing"
)

// eachFont runs test in parallel subtests, each with a browser that has another system font.
func eachFont(t *testing.T, test func(*testing.T, *Browser)) {
	t.Parallel()
	for _, font := range []Font{DejaVu, NotoSans, Roboto} {
		t.Run(string(font), func(t *testing.T) {
			t.Parallel()
			test(t, browserWith(t, font))
		})
	}
}

// browserWith returns the shared browser for the default font, and else starts one for this test.
func browserWith(t *testing.T, font Font) *Browser {
	t.Helper()
	if errChromium != nil {
		t.Fatal(errChromium)
	}
	if font == DejaVu {
		return chromium
	}
	b, err := Start(context.Background(), Options{Font: font, Reuse: true, NoServiceWorker: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(b.Close)
	return b
}

// All three fonts are installed wherever the tests run, so a browser that read
// the machine's configuration would see them all.
func TestBrowserHasOnlyTheChosenFonts(t *testing.T) {
	for font, want := range map[Font][]Font{DejaVu: {DejaVu}, NotoSans: {DejaVu, NotoSans}, Roboto: {DejaVu, Roboto}} {
		t.Run(string(font), func(t *testing.T) {
			t.Parallel()
			st := newStageOf(t, browserWith(t, font), phone)
			st.must(st.Open(st.s.URL()))
			width := func(family string) float64 {
				return eval[float64](st, called(`
					const context = document.createElement('canvas').getContext('2d');
					context.font = '100px ' + `+quote(family)+`;
					return context.measureText('Illegible wombats 1789').width;`))
			}
			monospace := width(`"DejaVu Sans Mono"`)
			if got := width("monospace"); got != monospace {
				t.Errorf("monospace text is %v px wide, want %v as in DejaVu Sans Mono", got, monospace)
			}
			got := slices.DeleteFunc([]Font{DejaVu, NotoSans, Roboto}, func(f Font) bool { return width(`"`+string(f)+`", monospace`) == monospace })
			if !slices.Equal(got, want) {
				t.Errorf("available fonts = %q, want %q", got, want)
			}
			pageFamily := eval[string](st, `getComputedStyle(document.body).fontFamily`)
			if got, want := width(pageFamily), width(`"`+string(font)+`"`); got != want {
				t.Errorf("the page's text is %v px wide, want %v as in %s", got, want, font)
			}
		})
	}
}
