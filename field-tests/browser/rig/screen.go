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

// A Screen is a window in a test. An exception, a violation of the content
// policy or a request to another origin fails the test.
type Screen struct {
	*browser.Page
	TB testing.TB
}

// Window opens an empty window.
func Window(tb testing.TB, o browser.PageOptions) Screen {
	tb.Helper()
	chromium.once.Do(func() {
		if _, measures := tb.(*testing.B); measures {
			Options.NoServiceWorker = false // figures are of the page as users have it
		}
		chromium.Browser, chromium.err = browser.Start(context.Background(), Options)
	})
	Must(tb, chromium.err)
	return Screen{chromium.Window(tb, o), tb}
}

// Page opens the person's page and logs in.
func (p Person) Page(o browser.PageOptions) Screen {
	p.TB.Helper()
	s := Window(p.TB, o)
	s.Must(s.Open(p.PageURL()))
	s.Must(s.Login(p.User, scenario.UserPassword))
	return s
}

// Phone is Page on a small phone.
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

// Visible is the JavaScript for the first element of a selector that is shown and holds a text.
func Visible(selector, text string) string {
	return `[...document.querySelectorAll(` + strconv.Quote(selector) + `)].find((e) => e.getClientRects().length && e.textContent.replace(/[\u2068\u2069]/g, '').includes(` + strconv.Quote(text) + `))`
}

// Shows waits for an element that holds a text.
func (s Screen) Shows(selector, text string) {
	s.TB.Helper()
	s.Must(s.Wait(selector+" with "+text, "!!"+Visible(selector, text)))
}

// Lacks waits until no such element is shown.
func (s Screen) Lacks(selector, text string) {
	s.TB.Helper()
	s.Must(s.Wait("no "+selector+" with "+text, "!"+Visible(selector, text)))
}

// Tap finds and presses in one step, so the page cannot paint the element anew in between.
func (s Screen) Tap(selector, text string) {
	s.TB.Helper()
	s.Must(s.Wait(selector+" with "+text+" to press", `((e) => !!e && !e.disabled && (e.click(), true))(`+Visible(selector, text)+`)`))
}

// Reload loads the page anew and waits for its screens or its login.
func (s Screen) Reload() {
	s.TB.Helper()
	Eval[bool](s, `window.__old = true, setTimeout(() => location.reload()), true`)
	s.Must(s.Wait("the page again", `!window.__old && document.querySelector('#login-submit, #app:not([hidden]) #shell')`))
}

// Fits waits until nothing is wider than the window. PAGE_PICTURES names a folder
// for a picture of the screen.
func (s Screen) Fits(name string) {
	s.TB.Helper()
	s.Must(s.Wait(name+" to fit", `[document.documentElement, ...document.querySelectorAll('.main, .dialog-body, .scroller')].every((e) => e.scrollWidth <= e.clientWidth)`))
	if dir := os.Getenv("PAGE_PICTURES"); dir != "" {
		s.Must(s.SaveScreenshot(filepath.Join(dir, name+".png")))
	}
}

// Judge is Fits, and fails the test for each rule of axe-core that the screen breaks.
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
