package browser

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"outrider/field-tests/browser/fakeapi"
	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/node/web"
)

const (
	account  = "Alice"
	password = "correct horse battery staple"
)

var (
	chromium    *Browser
	errChromium error
)

func TestMain(m *testing.M) { os.Exit(run(m)) }

func run(m *testing.M) int {
	if tier.SkipPackage() {
		return 0
	}
	chromium, errChromium = Start(context.Background(), Options{Reuse: true, NoServiceWorker: true})
	code := m.Run()
	if chromium == nil {
		return code
	}
	chromium.Close()
	return wait.NoLeaks(code)
}

// A stage is a fake node and a window on it. Whatever the window does that no
// good page does fails the test when it ends.
type stage struct {
	t *testing.T
	s *fakeapi.Server
	*Page
}

func newStage(t *testing.T, o PageOptions) *stage {
	t.Helper()
	if errChromium != nil {
		t.Fatal(errChromium)
	}
	return newStageOf(t, chromium, o)
}

func newStageOf(t *testing.T, b *Browser, o PageOptions) *stage {
	t.Helper()
	s := fakeapi.New(web.Handler(), account, password)
	t.Cleanup(s.Close)
	return &stage{t, s, b.Window(t, o)}
}

// in is newStage with the page open and the account logged in; the page knows
// what the node told first, and follows it.
func in(t *testing.T, o PageOptions, fill func(*fakeapi.Server)) *stage {
	t.Helper()
	return newStage(t, o).loggedIn(fill)
}

// loggedIn lets fill prepare the node, opens the page and logs in.
func (st *stage) loggedIn(fill func(*fakeapi.Server)) *stage {
	st.t.Helper()
	if fill != nil {
		fill(st.s)
	}
	st.must(st.Open(st.s.URL()))
	st.must(st.Login(account, password))
	st.following()
	return st
}

// following waits until the page has the node's first answers and its events.
func (st *stage) following() {
	st.t.Helper()
	st.must(st.Wait("the first answers and the stream", called(`const { state } = `+module("model.mjs")+`; return state.connection === 'live' && state.users && state.status && state.conversations;`)))
}

func (st *stage) must(err error) {
	st.t.Helper()
	if err != nil {
		st.t.Fatal(err)
	}
}

// eval evaluates and fails the test on an error.
func eval[T any](st *stage, expression string) T {
	st.t.Helper()
	v, err := Eval[T](st.Page, expression)
	st.must(err)
	return v
}

// module is the JavaScript that imports one of the page's modules.
func module(name string) string {
	return `await import(new URL(` + quote(name) + `, document.querySelector('script[type="module"]').src).href)`
}

// called runs an async function body in the page.
func called(body string) string { return `(async () => {` + body + `})()` }

func TestMissingChromiumSaysWhatToDo(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	_, err := Start(t.Context(), Options{})
	if !errors.Is(err, ErrMissing) || !strings.Contains(err.Error(), "apt-get install chromium") {
		t.Fatalf("error %v", err)
	}
}
