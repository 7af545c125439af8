// Package admin tests the admin page in Chromium, on real nodes.
package admin

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

func TestMain(m *testing.M) { rig.Main(m) }

var (
	wide  = browser.PageOptions{Light: true}
	phone = browser.PageOptions{Width: 360, Height: 740, Mobile: true}
)

// A desk is the admin page in a window.
type desk struct {
	rig.Screen
	at rig.Person
}

func visit(at rig.Person, o browser.PageOptions) desk {
	at.TB.Helper()
	d := desk{rig.Window(at.TB, o), at}
	d.Must(d.Open(at.PageURL() + "admin/"))
	return d
}

// enter logs in by the keyboard alone.
func enter(at rig.Person, o browser.PageOptions) desk {
	at.TB.Helper()
	d := visit(at, o)
	d.Must(d.Press(scenario.AdminPassword + "\r"))
	d.Shows("#mesh-picture", "")
	d.open("people", "#people-search")
	d.Shows("#people-count", "")
	return d
}

func (d desk) press(selectors ...string) {
	d.TB.Helper()
	for _, s := range selectors {
		d.Must(d.Click(s))
	}
}

func (d desk) fill(selector, text string) {
	d.TB.Helper()
	d.Must(d.Wait(selector, "!!document.querySelector("+strconv.Quote(selector)+")"))
	d.Must(d.Fill(selector, text))
}

func (d desk) text(selector string) string {
	d.TB.Helper()
	d.Must(d.Wait(selector, "!!document.querySelector("+strconv.Quote(selector)+")"))
	return rig.Eval[string](d.Screen, "document.querySelector("+strconv.Quote(selector)+").textContent")
}

// finish presses the key of a form, and waits until its dialogs have gone.
func (d desk) finish(form string) {
	d.TB.Helper()
	d.press("#" + form + "-submit")
	d.Must(d.Wait("the end of "+form, `!document.querySelector('dialog') || !!document.querySelector('dialog .error:not(:empty)')`))
	if said := rig.Eval[string](d.Screen, `document.querySelector('dialog .error:not(:empty)')?.textContent ?? ''`); said != "" {
		d.TB.Fatalf("%s: %s", form, said)
	}
}

func (d desk) closeSheet() {
	d.TB.Helper()
	d.press("dialog:last-of-type .close")
	d.Lacks("dialog", "")
}

func (d desk) open(screen, shows string) {
	d.TB.Helper()
	d.Must(d.Go("#" + screen))
	d.Shows(shows, "")
}

// address names the node's address in a link: on loopback it chooses none itself.
func (d desk) address() { d.fill("#invite-address", d.at.GossipAddr()) }

func file(tb testing.TB, text string) string {
	path := filepath.Join(tb.TempDir(), "names.csv")
	rig.Must(tb, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// another returns a node that belongs to no network yet.
func another(beside rig.Person, name string) *scenario.Box {
	r := scenario.NewRig(beside.TB).Patient(5 * time.Minute)
	b := r.Blank(name, scenario.Binary(beside.TB), "127.0.0.1")
	r.Prepare(b, "")
	return b
}

func up(beside rig.Person, b *scenario.Box) {
	rig.Must(beside.TB, b.Up(beside.Ctx))
	beside.TB.Cleanup(b.Kill)
}

func has(tb testing.TB, text string, parts ...string) {
	tb.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			tb.Errorf("no %q in\n%s", part, text)
		}
	}
}
