// Package keep tests that the web app loses no typed text or chosen file, and tests photos
// and voice notes. It uses a real Chromium and two linked nodes.
package keep

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// plainHost is this machine under a name, which browsers take for plain http like any other.
const plainHost = "node.test"

func TestMain(m *testing.M) {
	rig.Options.NoServiceWorker = false
	rig.Options.Flags = map[string]any{
		"use-fake-device-for-media-stream": true, "use-fake-ui-for-media-stream": true,
		"host-resolver-rules": "MAP " + plainHost + " 127.0.0.1",
	}
	rig.Main(m)
}

// A wifi lies between a phone and its node, and can be walked out of.
type wifi struct {
	*httptest.Server
	away atomic.Bool
	// meddle sees each request first, and says whether it has dealt with it.
	meddle atomic.Pointer[func(http.ResponseWriter, *http.Request) bool]
	node   http.Handler
}

func newWiFi(p rig.Person) *wifi {
	node, err := url.Parse(p.PageURL())
	rig.Must(p.TB, err)
	w := &wifi{node: &httputil.ReverseProxy{
		FlushInterval: -1,
		ErrorLog:      log.New(io.Discard, "", 0),
		ErrorHandler:  func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
		ModifyResponse: func(r *http.Response) error {
			r.Header.Del("Cross-Origin-Opener-Policy") // on plain http Chromium calls it an error
			return nil
		},
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(node)
			if r.In.Header.Get("Origin") != "" {
				r.Out.Header.Set("Origin", "http://"+node.Host)
			}
		},
	}}
	w.Server = httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if w.away.Load() {
			panic(http.ErrAbortHandler)
		}
		if f := w.meddle.Load(); f == nil || !(*f)(out, r) {
			w.node.ServeHTTP(out, r)
		}
	}))
	p.TB.Cleanup(func() {
		w.leave()
		w.Close()
	})
	return w
}

func (w *wifi) leave() {
	w.away.Store(true)
	w.CloseClientConnections()
}

func (w *wifi) back() { w.away.Store(false) }

func (w *wifi) with(f func(http.ResponseWriter, *http.Request) bool) { w.meddle.Store(&f) }

var small = browser.PageOptions{Width: 360, Height: 740, Mobile: true}

// phone logs a person in at an address, and opens the chat with somebody.
func phone(p rig.Person, address, with string) rig.Screen {
	p.TB.Helper()
	s := rig.Window(p.TB, small)
	s.Must(s.Open(address))
	login(s, p)
	openChat(s, with)
	return s
}

// openChat also waits for the timeline, whose modules must be loaded before a test leaves the Wi-Fi.
func openChat(s rig.Screen, with string) {
	s.TB.Helper()
	s.Must(s.OpenChat(with))
	s.Must(s.WaitKept())
	s.Must(s.Wait("the timeline", `document.querySelector('#waiting')`))
}

func login(s rig.Screen, p rig.Person) {
	s.TB.Helper()
	s.Must(s.Login(p.User, scenario.UserPassword))
}

// tab opens a second tab at the same place.
func tab(s rig.Screen) rig.Screen {
	s.TB.Helper()
	page, err := s.Tab()
	s.Must(err)
	s.TB.Cleanup(page.Close) // before the window that it belongs to
	other := rig.Screen{Page: page, TB: s.TB}
	other.Must(other.Open(rig.Eval[string](s, `location.href`)))
	other.Must(other.WaitKept())
	return other
}

func closeTab(s rig.Screen) {
	s.TB.Helper()
	for _, problem := range s.Problems() {
		s.TB.Errorf("the second tab: %s", problem)
	}
	s.Close()
}

// write types into a field and presses Enter.
func write(s rig.Screen, field, text string) {
	s.TB.Helper()
	s.Shows(field, "")
	s.Must(s.Fill(field, text))
	s.Must(s.Focus(field))
	s.Must(s.Press("\r"))
}

func hasDraft(s rig.Screen, text string) {
	s.TB.Helper()
	s.Must(s.Wait("the draft "+text, `document.querySelector('#app:not([hidden]) #compose')?.value === `+strconv.Quote(text)))
}

func async(body string) string { return `(async () => {` + body + `})()` }

// holds polls a function body that may await.
func holds(p rig.Person, s rig.Screen, what, body string) {
	s.TB.Helper()
	ctx, cancel := context.WithTimeout(p.Ctx, browser.Patience)
	defer cancel()
	s.Must(scenario.Poll(ctx, what, func() (bool, error) { return browser.Eval[bool](s.Page, async(body)) }))
}

// stored returns once all that the page has begun to write is in the storage.
func stored(s rig.Screen) {
	s.TB.Helper()
	rig.Eval[bool](s, async(`await new Promise((r) => setTimeout(r)); await (await import(`+module("keep/store.mjs")+`)).read('last'); return true`))
}

func module(name string) string {
	return `new URL('` + name + `', document.querySelector('script[type=module]').src).href`
}

func pageIsHeld(s rig.Screen) {
	s.TB.Helper()
	s.Must(s.WaitInstalled("the service worker", `navigator.serviceWorker.controller && await caches.match('/')`))
}

// reloadAway loads the page anew while the node cannot be reached.
func reloadAway(s rig.Screen) {
	s.TB.Helper()
	stored(s)
	rig.Eval[bool](s, `window.before = true, setTimeout(() => location.reload()), true`)
	s.Must(s.Wait("the new page", `!window.before`))
	s.Shows("#away, #banner", "The node does not answer")
}

// inbox returns what stands in a person's chat with somebody.
func inbox(p rig.Person, with string) []wire.Message {
	p.TB.Helper()
	var list wire.Messages
	rig.Must(p.TB, json.Unmarshal([]byte(p.Run("--json", "inbox", "list", with)), &list))
	return list.Messages
}

// exactly checks the texts of a chat, once the last of them is there.
func exactly(p rig.Person, with string, want ...string) {
	p.TB.Helper()
	p.Has(with, want[len(want)-1])
	var got []string
	for _, m := range inbox(p, with) {
		if m.File == nil {
			got = append(got, m.Words())
		}
	}
	if !slices.Equal(got, want) {
		p.TB.Errorf("%s has %q, want %q", p.User, got, want)
	}
}

// received waits for the one file whose name begins so, and returns it.
func received(p rig.Person, from, name string) (wire.Message, []byte) {
	p.TB.Helper()
	c := scenario.NewClient(p.Socket())
	_, err := c.Login(p.Ctx, p.User, scenario.UserPassword)
	rig.Must(p.TB, err)
	var found []wire.Message
	p.Until(name, "--json", "inbox", "list", from)
	p.Poll(name, func() (bool, error) {
		found = slices.DeleteFunc(inbox(p, from), func(m wire.Message) bool { return m.File == nil || !strings.HasPrefix(m.File.Name, name) })
		return len(found) > 0 && found[0].File.Complete, nil
	})
	if len(found) != 1 {
		p.TB.Fatalf("%s came %d times", name, len(found))
	}
	var data bytes.Buffer
	rig.Must(p.TB, c.File(p.Ctx, found[0].ID, &data))
	return found[0], data.Bytes()
}

func file(tb testing.TB, name string, data []byte) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), name)
	rig.Must(tb, os.WriteFile(path, data, 0o600))
	return path
}

// loseAnswer lets the node act on a request, and the phone hear nothing of it.
func (w *wifi) loseAnswer(r *http.Request) {
	w.node.ServeHTTP(httptest.NewRecorder(), r)
	w.away.Store(true)
	go w.CloseClientConnections()
	panic(http.ErrAbortHandler)
}

// counted counts what is read.
type counted struct {
	io.ReadCloser
	n *atomic.Int64
}

func (c counted) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.n.Add(int64(n))
	return n, err
}
