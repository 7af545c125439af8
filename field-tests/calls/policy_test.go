package calls

import (
	"context"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/scenario"
)

// rule pushes switches for everybody.
func rule(t *testing.T, admin *scenario.Box, switches ...string) {
	t.Helper()
	if _, err := admin.CLI(context.Background(), scenario.AdminPassword+"\n", append([]string{"config", "push", "default", "--admin-password-file", "-"}, switches...)...); err != nil {
		t.Fatal(err)
	}
}

// The three switches take hold in a conference that runs; the one of audio also ends
// a call of two, and lets none begin.
func TestC04C05PolicyInMidCall(t *testing.T) {
	url := home(t)
	alice, bob := sitDown(t, 0, url, "alice", desk), sitDown(t, 1, url, "bob", desk)
	t.Cleanup(func() { rule(t, shared.box, "--audio", "on", "--video", "on", "--tcp-only", "off") })
	alice.must(alice.OpenChat("bob"))
	alice.press("#conference-start", "#conference-video")
	bob.press("#conference-accept")
	bob.until("alice's picture over UDP", func(r seatReport) bool { return r.Decoded > 0 && r.Protocol == "udp" })

	rule(t, shared.box, "--video", "off", "--tcp-only", "on")
	for _, p := range []*phone{alice, bob} {
		p.must(p.Wait("no camera", `document.querySelector('#conference-hand') && !document.querySelector('#conference-camera, #conference-screen, .conf-tile video')`))
		p.until("voices over TCP", func(r seatReport) bool { return r.Protocol == "tcp" && r.Opened > 20 })
	}
	rule(t, shared.box, "--audio", "off")
	for _, p := range []*phone{alice, bob} {
		p.must(p.WaitText("A new policy allows you no calls"))
	}
	alice.press("#call-start")
	alice.must(alice.Wait("the refusal", `/policy|forbid/.test(document.querySelector('#call.note')?.textContent)`))

	rule(t, shared.box, "--audio", "on")
	talking(alice, bob)
	heard(t, 20, alice, bob)
	rule(t, shared.box, "--audio", "off")
	bob.must(bob.WaitText("A policy allows no call"))
	shared.idle(t)
}

// A new policy makes the page fetch the list of calls again. That answer can arrive
// after the event of a call which it does not list yet.
func TestC01LateListOfCallsDoesNotEndTheRinging(t *testing.T) {
	alice, bob := pair(t, options{})
	model := call("../model.mjs")
	_, err := browser.Eval[bool](bob.Page, `(async () => {
		const answered = Promise.withResolvers(), released = Promise.withResolvers(), plain = fetch;
		window.fetch = async (url, how) => {
			const answer = await plain(url, how);
			if (url === '/v1/calls') {
				answered.resolve(true);
				await released.promise;
			}
			return answer;
		};
		const refreshed = `+model+`.refresh();
		window.release = () => { released.resolve(); return refreshed; };
		return answered.promise;
	})()`)
	bob.must(err)
	ring(alice, bob)
	rings, err := browser.Eval[bool](bob.Page, `release().then(async () => `+model+`.state.calls.some((c) => c.state === 'ringing'))`)
	bob.must(err)
	if !rings {
		t.Error("the late list ended the ringing")
	}
	alice.must(alice.Click("#call-end"))
	shared.idle(t)
}
