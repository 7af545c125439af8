package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

const visitLimit = 3 * time.Minute

// TestVisit uses the unit as a visitor does. With DEMO_PICTURES set to a folder, it saves
// screenshots there.
func TestVisit(t *testing.T) {
	t.Parallel()
	v, err := startVisit(t.Context(), options{bin: scenario.Binary(t), dir: t.TempDir(), limit: visitLimit}, &narrator{out: io.Discard})
	must(t, err)
	defer func() { must(t, v.close()) }()
	t.Run("a file is on its way", func(t *testing.T) { checkFileIsSlow(t, v) })
	t.Run("people move", func(t *testing.T) { checkPeopleMove(t, v) })
	t.Run("a text waits and arrives", func(t *testing.T) { checkPage(t, v) })
	t.Run("requests", func(t *testing.T) { checkRequests(t, v) })
	t.Run("the end", func(t *testing.T) { checkFinish(t, v) })
}

func checkFileIsSlow(t *testing.T, v *visit) {
	alice := v.unit.members[0]
	var file *wire.File
	wait.Within(t, visitLimit, "a part of the file to reach Alice", func() (bool, error) {
		messages, err := alice.messages(t.Context(), v.patrol.chats[alice])
		if err != nil {
			return false, err
		}
		file = messages[len(messages)-1].File
		return file != nil && file.Have > 2*linkRate, nil
	})
	var slowed int64
	for _, m := range v.unit.members {
		slowed += m.slowLink.carried.Load()
	}
	if want := 2 * int64(file.Have); slowed < want {
		t.Errorf("the two slow links carried %d bytes, want at least %d", slowed, want)
	}
	must(t, v.patrol.sendScan(t.Context()))
	if got := v.patrol.scans; got != 1 {
		t.Errorf("got %d files, want no second one while the first is on its way", got)
	}
}

func checkPage(t *testing.T, v *visit) {
	chromium, err := browser.Start(t.Context(), browser.Options{NoServiceWorker: true})
	must(t, err)
	defer chromium.Close()
	p, err := chromium.Page(browser.PageOptions{Width: 1366, Height: 768, Light: true})
	must(t, err)
	defer p.Close()
	must(t, p.Show(v.site.url, "the links", `document.querySelector('.link[data-state="up"]')`))
	for m, pane := range v.site.panes {
		path := "/v1/conversations/" + v.patrol.chats[m] + "/messages"
		if m == v.unit.relay() {
			path = "/v1/maps/"
		}
		wait.Within(t, visitLimit, "the frame of "+m.user+" to load "+path, func() (bool, error) {
			return slices.ContainsFunc(p.Requests(), func(r browser.Request) bool { return strings.HasPrefix(r.URL, pane.origin()+path) }), nil
		})
	}
	must(t, p.WaitText("Cut a link."))
	must(t, p.Click("#link-charlie button"))
	must(t, p.WaitText("2. Send a text"))
	must(t, p.Click("#send"))
	const text = "Radio check 1. Do you read me?"
	must(t, p.WaitText("Delivered to Bob. Waiting for Carol. “"+text))
	checkLayout(t, p, "desktop")
	checkMissing(t, v.patrol.ledger.check(t.Context()), text+`" has not reached carol`)

	must(t, p.Resize(380, 740, true))
	checkLayout(t, p, "phone")
	must(t, p.Click("#link-charlie button"))
	must(t, p.WaitText("Delivered to Bob and Carol. “"+text))
	must(t, p.WaitText("It arrived by itself."))
	must(t, p.Click("#show-bravo"))
	must(t, p.Wait("only Bob's pane", `[...document.querySelectorAll('.pane')].filter((e) => getComputedStyle(e).visibility === 'visible').map((e) => e.id).join() === 'pane-bravo'`))
	checkLayout(t, p, "phone-map")
	problems := p.Problems()
	for _, pane := range v.site.panes {
		problems = slices.DeleteFunc(problems, func(problem string) bool {
			return strings.HasPrefix(problem, "request to another origin") && strings.Contains(problem, pane.origin()+"/")
		})
	}
	if len(problems) > 0 {
		t.Errorf("the page's problems = %q, want none", problems)
	}

	// Scripts cannot look into a frame of another origin, so open Carol's app by its link.
	link, err := browser.Eval[string](p, `document.querySelector('#pane-charlie a').href`)
	must(t, err)
	must(t, p.Resize(1100, 700, false))
	must(t, p.Open(link))
	must(t, p.WaitMessage(text))
	must(t, p.Send("Loud and clear."))
	alice := v.unit.members[0]
	reply := delivery{content: content{text: "Loud and clear."}, reader: alice, chat: v.patrol.chats[alice]}
	wait.NoError(t, "Carol's reply", func() error { return reply.verify(t.Context()) })
}

func checkLayout(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	if dir := os.Getenv("DEMO_PICTURES"); dir != "" {
		must(t, p.SaveScreenshot(filepath.Join(dir, name+".png")))
	}
	must(t, p.Wait("the page to fit a "+name, `((e) => e.scrollWidth <= e.clientWidth && e.scrollHeight <= e.clientHeight)(document.documentElement)`))
	violations, err := p.Axe()
	must(t, err)
	if len(violations) > 0 {
		t.Errorf("%s: accessibility violations = %q, want none", name, violations)
	}
}

func checkPeopleMove(t *testing.T, v *visit) {
	first, moved := map[string][2]float64{}, map[string]bool{}
	wait.Within(t, time.Minute, "Alice and Carol to move on Bob's map", func() (bool, error) {
		var page wire.MessagePage
		err := v.unit.relay().API.Do(t.Context(), "GET", "/v1/locations", nil, &page)
		for _, m := range page.Messages {
			at := [2]float64{m.Location.Lat, m.Location.Lon}
			if _, seen := first[m.From.Name]; !seen {
				first[m.From.Name] = at
			}
			moved[m.From.Name] = at != first[m.From.Name]
		}
		return moved["alice"] && moved["carol"], errors.Join(err, fmt.Errorf("moved: %v", moved))
	})
}

func checkRequests(t *testing.T, v *visit) {
	session := v.site.panes[v.unit.relay()].origin() + "/v1/session"
	transport := &http.Transport{DisableKeepAlives: true}
	for _, c := range []struct {
		method, url, host, origin string
		want                      int
	}{
		{"POST", v.site.url + "text", "", "http://other.test", http.StatusForbidden},
		{"POST", v.site.url + "text", "other.test", "", http.StatusSeeOther},
		{"POST", v.site.url + "links/delta/cut", "", "", http.StatusNotFound},
		{"GET", session, "", "http://other.test", http.StatusForbidden},
		{"GET", session, "other.test", "", http.StatusMisdirectedRequest},
		{"DELETE", session, "", "", http.StatusNoContent},
		{"GET", session, "", "", http.StatusOK}, // the pane is still logged in
	} {
		r, err := http.NewRequestWithContext(t.Context(), c.method, c.url, nil)
		must(t, err)
		r.Host = c.host
		if c.origin != "" {
			r.Header.Set("Origin", c.origin)
		}
		response, err := transport.RoundTrip(r)
		must(t, err)
		response.Body.Close()
		if response.StatusCode != c.want {
			t.Errorf("got status %d for %+v", response.StatusCode, c)
		}
	}
}

// checkFinish checks that a link that the visitor left cut is no failure, but a changed file is.
func checkFinish(t *testing.T, v *visit) {
	ctx, cancel := context.WithTimeout(t.Context(), visitLimit)
	defer cancel()
	must(t, v.unit.relay().API.SetLink(ctx, v.unit.members[0].node, false))
	must(t, v.patrol.sendCheck(ctx))
	must(t, v.finish(ctx))

	v.patrol.expect(v.unit.members[2], fileContent("terrain-scan-1.bin", []byte("other bytes")))
	checkMissing(t, v.patrol.ledger.check(ctx), `"terrain-scan-1.bin" has not reached alice`)
	short, cancelShort := context.WithTimeout(ctx, time.Second)
	defer cancelShort()
	if err := v.finish(short); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("finish = %v, want it to wait for the file and fail", err)
	}
}

func checkMissing(t *testing.T, got error, want string) {
	t.Helper()
	if got == nil || !strings.Contains(got.Error(), want) {
		t.Errorf("the ledger reports %v, want %q", got, want)
	}
}
