package browser

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"outrider/node/lang"
	"outrider/node/pageca"
)

// serveToAndroid serves h as if each request came from an Android phone.
func serveToAndroid(h http.Handler) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.Header.Set("User-Agent", "Mozilla/5.0 (Linux; Android 10; K)")
		h.ServeHTTP(w, r)
	}))
}

// TestN04HandoutLooks: the plain-HTTP page that hands out the CA, in three
// themes without a script and both languages, on a small phone and on a desk:
// nothing sticks out, all can be read, hit, and reached by keyboard.
func TestN04HandoutLooks(t *testing.T) {
	t.Parallel()
	ca, err := pageca.New([32]byte{1}, "eaglesnest-17")
	if err != nil {
		t.Fatal(err)
	}
	srv := serveToAndroid(ca.Handout(func() []string {
		return []string{"https://192.168.7.1:7443/", "https://[fd00:1234:5678:9abc:def0:1234:5678:9abc]:7443/", "https://outrider-abcdef.local:7443/"}
	}))
	t.Cleanup(srv.Close)
	for name, o := range map[string]PageOptions{"phone": {Width: 360, Height: 640, Mobile: true}, "desk": desk} {
		languages := lang.Codes()
		if name == "desk" {
			languages = languages[:2] // long words matter on a phone
		}
		for _, lang := range languages {
			t.Run(name+"-"+lang, func(t *testing.T) {
				st := newStage(t, o)
				st.must(st.Show(srv.URL+"/"+lang, "the instructions", `document.documentElement.lang === `+quote(lang)+` && document.querySelector('#fingerprint')`))
				for _, theme := range []string{"day", "night", "red"} {
					st.must(st.Click("#" + theme))
					eval[bool](st, `(document.querySelectorAll('details').forEach((d) => { d.open = false; }), scrollTo(0, 0), true)`)
					doorSound(st, theme, theme)
					eval[bool](st, `(document.querySelectorAll('details').forEach((d) => { d.open = true; }), document.querySelector('#systems details:nth-of-type(2) li:nth-child(2)').scrollIntoView(), true)`)
					doorSound(st, theme+" open", theme)
				}
			})
		}
	}
}

// By keyboard alone: this system's download and the web app, then each system's instructions are
// opened and its download reached, then the themes and languages.
func TestN04HandoutByKeyboard(t *testing.T) {
	t.Parallel()
	ca, err := pageca.New([32]byte{1}, "eaglesnest-17")
	if err != nil {
		t.Fatal(err)
	}
	srv := serveToAndroid(ca.Handout(func() []string { return []string{"https://192.168.7.1:7443/"} }))
	t.Cleanup(srv.Close)
	st := newStage(t, PageOptions{Width: 360, Height: 640, Mobile: true})
	st.must(st.Show(srv.URL+"/en", "the instructions", `document.querySelector('#fingerprint')`))
	focus := func() string {
		return eval[string](st, `document.activeElement.textContent.trim() + ' ' + getComputedStyle(document.activeElement).outlineStyle`)
	}
	next := func(want string) {
		t.Helper()
		st.must(st.Press("\t"))
		if got := focus(); got != want+" solid" {
			t.Fatalf("the focus is on %q, want %q with a ring", got, want)
		}
	}
	unfold := func(want string) {
		t.Helper()
		next(want)
		st.must(st.Press("\r"))
		st.must(st.Wait(want+" to open", `document.activeElement.closest('details').open`))
	}
	const download = "Download the certificate"
	if got := eval[string](st, `[...document.links].filter((a) => a.checkVisibility() && a.getBoundingClientRect().bottom < innerHeight).map((a) => a.text).join()`); got != download {
		t.Errorf("links on the first screen = %q, want only %q", got, download)
	}
	next(download)
	next("Open Outrider")
	unfold("Another device or browser")
	for _, system := range [][2]string{
		{"Android", download}, {"iPhone and iPad", "Download the profile"}, {"Firefox, on any system", download},
		{"Windows", download}, {"macOS", download}, {"Linux", download + " (PEM)"},
	} {
		unfold(system[0])
		next(system[1])
	}
	unfold("Fingerprint and details")
	for _, want := range []string{"https://192.168.7.1:7443/", "Day", "Night", "Red light"} {
		next(want)
	}
	for _, code := range lang.Codes()[1:] {
		next(lang.Of(code).Name)
	}
}
