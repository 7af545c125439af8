package rig

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
)

// A Screen is a browser window whose methods fail the test on an error. An exception, a
// violation of the Content Security Policy or a request to another origin also fails the test.
type Screen struct {
	*browser.Page
	TB testing.TB
}

// Window opens an empty window.
func Window(tb testing.TB, o browser.PageOptions) Screen {
	tb.Helper()
	chromium.once.Do(func() {
		if _, measures := tb.(*testing.B); measures {
			Options.NoServiceWorker = false // measure the app as users have it
		}
		chromium.Browser, chromium.err = browser.Start(context.Background(), Options)
	})
	Must(tb, chromium.err)
	return Screen{chromium.Window(tb, o), tb}
}

// Page opens the web app of the person's node and logs in.
func (p Person) Page(o browser.PageOptions) Screen {
	p.TB.Helper()
	s := Window(p.TB, o)
	s.Must(s.Open(p.PageURL()))
	s.Must(s.Login(p.User, scenario.UserPassword))
	return s
}

// Phone is like Page, with the screen of a small phone.
func (p Person) Phone() Screen {
	p.TB.Helper()
	return p.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true})
}

// Must ends the test on an error.
func (s Screen) Must(err error) {
	s.TB.Helper()
	Must(s.TB, err)
}

// Eval evaluates JavaScript, and ends the test on an error.
func Eval[T any](s Screen, expression string) T {
	s.TB.Helper()
	v, err := browser.Eval[T](s.Page, expression)
	s.Must(err)
	return v
}

// Visible returns JavaScript that finds the first visible element that matches selector and
// contains text.
func Visible(selector, text string) string {
	return `[...document.querySelectorAll(` + strconv.Quote(selector) + `)].find((e) => e.getClientRects().length && e.textContent.replace(/[\u2068\u2069]/g, '').includes(` + strconv.Quote(text) + `))`
}

// Shows waits for a visible element that matches selector and contains text.
func (s Screen) Shows(selector, text string) {
	s.TB.Helper()
	s.Must(s.Wait(selector+" with "+text, "!!"+Visible(selector, text)))
}

// Lacks waits until no visible element matches selector and contains text.
func (s Screen) Lacks(selector, text string) {
	s.TB.Helper()
	s.Must(s.Wait("no "+selector+" with "+text, "!"+Visible(selector, text)))
}

// Tap waits for a visible, enabled element with the text and clicks it. Both happen in one
// step, so the page cannot replace the element in between.
func (s Screen) Tap(selector, text string) {
	s.TB.Helper()
	s.Must(s.Wait(selector+" with "+text+" to press", `((e) => !!e && !e.disabled && (e.click(), true))(`+Visible(selector, text)+`)`))
}

// Reload reloads the page and waits for the app or the login screen.
func (s Screen) Reload() {
	s.TB.Helper()
	Eval[bool](s, `window.__old = true, setTimeout(() => location.reload()), true`)
	s.Must(s.Wait("the page again", `!window.__old && document.querySelector('#login-submit, #app:not([hidden]) #shell')`))
}

// Fits waits until nothing overflows horizontally. If PAGE_PICTURES names a directory, it saves
// a screenshot there as name.png.
func (s Screen) Fits(name string) {
	s.TB.Helper()
	s.Must(s.Wait(name+" to fit", `[document.documentElement, ...document.querySelectorAll('.main, .dialog-body, .scroller')].every((e) => e.scrollWidth <= e.clientWidth)`))
	if dir := os.Getenv("PAGE_PICTURES"); dir != "" {
		s.Must(s.SaveScreenshot(filepath.Join(dir, name+".png")))
	}
}

// Judge calls Fits, and then fails the test for each accessibility rule of axe-core that the
// screen violates.
func (s Screen) Judge(name string) {
	s.TB.Helper()
	s.Fits(name)
	broken, err := s.Axe()
	s.Must(err)
	for _, line := range broken {
		s.TB.Errorf("%s: %s", name, line)
	}
}

// Scan returns the text of the QR code that an element shows, decoded from a screenshot.
func (s Screen) Scan(selector string) string {
	s.TB.Helper()
	text, err := s.ScanQR(selector)
	s.Must(err)
	return text
}
