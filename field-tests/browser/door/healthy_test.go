package door

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

// warningsShown is JavaScript that returns the texts of all that a screen shows as a warning or an
// error: the elements with such a class, and those with the warning sign.
const warningsShown = `(() => {
	const sign = document.querySelector('#warning-sign').innerHTML;
	const signed = [...document.querySelectorAll('svg')].filter((e) => e.innerHTML === sign).map((e) => e.parentElement);
	const marked = document.querySelectorAll('.error:not(:empty), .bad, .problem, #attention, #nav-warn');
	return [...signed, ...marked].filter((e) => e.checkVisibility()).map((e) => e.innerText || e.outerHTML);
})()`

// TestAHealthyNetworkWarnsOfNothing sets up two nodes with phones, and checks the state that this leaves.
func TestAHealthyNetworkWarnsOfNothing(t *testing.T) {
	alpha, bravo := unbox(t, "alpha", "10.77.0.21"), unbox(t, "bravo", "10.77.0.22")
	begin := func(n boxedNode) handset {
		h := newHandset(t, n.ca())
		h.open("http://"+n.IP+":7443", "#setup-code")
		h.submit("setup-check", "setup-code", n.code())
		return h
	}
	alice := begin(alpha)
	alice.createNetwork(t)
	phrase := alice.writeDownPhrase()
	forBob := alice.invite("bob")
	alice.Tap("#start-phrase", "")
	alice.submit("root", "sheet-words", phrase)
	alice.submit("again", "again-password", scenario.AdminPassword)
	alice.Shows("#start-phrase", "Done")

	bob := begin(bravo)
	bob.Tap("#setup-join", "")
	bob.scanInvitation(forBob)
	bob.submit("setup", "invitation-password", forBob.password)
	bob.submit("setup", "door-password", scenario.UserPassword, "door-again", scenario.UserPassword)
	bob.Tap("#chat-list a", "All hands")
	bob.Shows("#chat h1", "All hands")
	must(t, bob.Send("radio check"))

	must(t, alice.Go("#nodes"))
	alice.submit("ask")
	alice.Lacks(".chip", "no report")
	must(t, alice.Go("#people/operators"))
	alice.Shows(`.row:has(.chip.good) .row-name`, "bob")
	alice.Judge("operators-new")
	for _, screen := range alice.links(".nav a", "#start", "#people/operators") {
		alice.expectNoWarning("admin", screen)
	}

	alice.open("/", "#shell")
	alice.Shows("#chat-list", "radio check")
	for name, h := range map[string]handset{"alice": alice, "bob": bob} {
		must(t, h.Go("#/more"))
		h.Shows(`a[href="#/node"]`, "") // each operates the node that they set up
		for _, screen := range h.links(`a[href^="#/"]`, "#/status") {
			h.expectNoWarning(name, screen)
		}
	}
	for _, n := range []boxedNode{alpha, bravo} {
		wait.NoError(t, "status without a warning", n.checkStatus)
		wait.NoError(t, "doctor without a finding", n.checkDoctor)
	}

	stranger := newHandset(t, alpha.ca())
	stranger.open("https://"+alpha.IP+":7443", "#login")
	stranger.Shows(".login-where", " · ") // the node and the network
}

// links returns the targets of the links that match a selector, and further ones, each once.
func (h handset) links(selector string, more ...string) []string {
	found := rig.Eval[[]string](h.Screen, fmt.Sprintf(`[...document.querySelectorAll(%q)].map((a) => a.getAttribute('href'))`, selector))
	if len(found) < 4 {
		h.TB.Fatalf("got the screens %q, want at least those of the navigation", found)
	}
	return slices.Compact(slices.Sorted(slices.Values(append(found, more...))))
}

// expectNoWarning opens a screen, and waits for its requests before it looks.
func (h handset) expectNoWarning(who, screen string) {
	h.TB.Helper()
	rig.Eval[bool](h.Screen, prepareLook)
	h.Must(h.Go(screen))
	h.Must(h.Wait(screen+" to load", `new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => done(window.requests === 0))))`))
	h.Lacks(".quiet", "Asking the node")
	h.Fits("healthy-" + who + "-" + strings.ReplaceAll(strings.Trim(screen, "#/"), "/", "-"))
	if got := rig.Eval[[]string](h.Screen, warningsShown); len(got) > 0 {
		h.TB.Errorf("%s, screen %s: got the warnings %q, want none", who, screen, got)
	}
}

// prepareLook counts the page's open requests, and adds a hidden warning sign for comparison.
const prepareLook = `(async () => {
	if (window.requests !== undefined) return true;
	window.requests = 0;
	// The headless browser always refuses notifications, which a phone's owner allows.
	Object.defineProperty(Notification, 'permission', { get: () => 'granted' });
	const real = window.fetch;
	window.fetch = (...args) => { window.requests++; return real(...args).finally(() => window.requests--); };
	const icons = performance.getEntriesByType('resource').find((r) => r.name.endsWith('/lib/icons.mjs'));
	const sign = (await import(icons.name)).icon('warn');
	sign.id = 'warning-sign';
	document.head.append(sign);
	return true;
})()`

func (n boxedNode) checkStatus() error {
	status := cli[wire.Status](n.t, n.Box, "", "status")
	if loud := slices.DeleteFunc(status.Warnings, func(w wire.Warning) bool { return w.Note }); len(loud) > 0 {
		return fmt.Errorf("%s warns: %+v", n.IP, loud)
	}
	return nil
}

func (n boxedNode) checkDoctor() error {
	out, err := n.CLI(n.t.Context(), "", "--json", "doctor")
	var result struct{ Findings []json.RawMessage }
	if err != nil || json.Unmarshal([]byte(out), &result) != nil || len(result.Findings) > 0 {
		return fmt.Errorf("doctor at %s: %v: %s", n.IP, err, out)
	}
	return nil
}
