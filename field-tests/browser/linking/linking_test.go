// Package linking tests a person's move to another node, in the web app and with a TAK client.
package linking

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/field-tests/takclient"
)

func TestMain(m *testing.M) { rig.Main(m) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// bridge turns on a node's TAK bridge and returns its address.
func bridge(p rig.Person) string {
	addr := fmt.Sprint("127.0.0.1:", must(scenario.FreePorts("127.0.0.1", 1))[0])
	rig.Must(p.TB, p.Stop())
	rig.Must(p.TB, p.Append(fmt.Sprintf("[atak]\nenabled = true\nlisten = %q\nlisten_https = \"127.0.0.1:0\"\n", addr)))
	rig.Must(p.TB, p.Up(p.Ctx))
	p.Login()
	return addr
}

// connect imports a package into bob's TAK client.
func connect(p rig.Person, addr, pkg string) *takclient.Client {
	id := must(takclient.Import(must(base64.StdEncoding.DecodeString(pkg))))
	c := must(takclient.Dial(p.Ctx, takclient.Options{Identity: id, Stream: addr, UID: "ANDROID-bob", Callsign: "bob"}))
	rig.Must(p.TB, c.Position(47, 8))
	rig.Must(p.TB, c.Ping(p.Ctx))
	return c
}

func TestAPersonMovesToAnotherNode(t *testing.T) {
	alice, bob := rig.Two(t)
	alpha, bravo := bridge(alice), bridge(bob)
	plan := filepath.Join(t.TempDir(), "plan.txt")
	rig.Must(t, os.WriteFile(plan, bytes.Repeat([]byte("north "), 10_000), 0o600))
	alice.Run("send", "bob", "meet at the bridge")
	bob.Has("alice", "meet at the bridge")
	bob.Run("file", "send", "bob", plan) // to himself, so that the other node has no copy
	old := bob.Phone()
	connect(bob, bravo, rig.Eval[string](old, fmt.Sprintf(`fetch('/v1/atak/devices', {method: 'POST', headers: {'X-Outrider': '1', 'Content-Type': 'application/json'},
		body: JSON.stringify({password: %q})}).then((r) => r.json()).then((r) => r.package)`, scenario.UserPassword))).Close()

	s := rig.Window(t, browser.PageOptions{Width: 360, Height: 740, Mobile: true})
	s.Must(s.Open(alice.PageURL()))
	if err := s.Login("bob", scenario.UserPassword); err == nil || !strings.Contains(err.Error(), "Link your account") {
		t.Fatalf("the login says: %v", err)
	}
	s.Judge("link-login")

	old.Tap(`[data-nav="more"]`, "")
	old.Tap(`a[href="#/devices"]`, "")
	old.Tap("#more-link", "Link another node")
	old.Shows("#link-own-password", "")
	old.Must(old.Fill("#link-own-password", scenario.UserPassword))
	old.Judge("link-password")
	old.Tap("#link-show", "")
	old.Shows("#link-state", "Works once")
	old.Judge("link-code")
	photo := filepath.Join(t.TempDir(), "code.png")
	old.Must(old.SaveScreenshot(photo))
	code := old.Scan("#link-qr")
	old.Shows("#link-text", code)

	s.Tap("#login-link", "")
	s.Tap("#link-scan", "")
	s.Shows("#scan-status", "")
	s.Must(s.Choose("#scan-photo", photo))
	s.Must(s.Wait("the scanned code", fmt.Sprintf(`document.querySelector('#link-code').value === %q`, code)))
	s.Must(s.Fill("#link-password", "not his"))
	s.Tap("#link-submit", "")
	s.Shows("#link-error", "password is wrong")
	s.Judge("link-form")
	s.Must(s.Fill("#link-password", scenario.UserPassword))
	s.Tap("#link-submit", "")
	s.Shows("#link-state", "copied: 2")
	old.Shows("#link-state", "both nodes")
	s.Judge("link-done")
	old.Tap("dialog .close", "")
	old.Tap(`[data-nav="chats"]`, "")
	old.Shows("#announcements", "New access to your account: Device")
	old.Judge("link-announced")
	old.Tap("#announcements button", "That was me") // the TAK certificate
	old.Lacks("#announcements", "TAK")
	old.Reload()
	old.Shows("#announcements", "Device")
	old.Lacks("#announcements", "TAK")

	// The content policy lets no script fetch a blob's address.
	rig.Eval[bool](s, `((make) => { URL.createObjectURL = (b) => make(window.saved = b); })(URL.createObjectURL), addEventListener('click', (e) => e.target.download && e.preventDefault()), true`)
	s.Tap("#link-tak", "")
	s.Shows("#link-tak-package", "")
	rig.Must(t, bob.Stop())
	tak := connect(alice, alpha, rig.Eval[string](s, `saved.arrayBuffer().then((b) => btoa(String.fromCharCode(...new Uint8Array(b))))`))
	defer tak.Close()
	alice.Run("send", "bob", "welcome aboard")
	must(tak.Wait(alice.Ctx, "the text", takclient.Text("welcome aboard")))

	s.Tap("#link-continue", "")
	s.Shows("#chat-list", "plan.txt")
	s.Must(s.Wait("the file", `fetch('/v1/files').then((r) => r.json()).then((l) => fetch('/v1/files/' + l.messages[0].id)).then((r) => r.text()).then((x) => { window.whole = x === 'north '.repeat(10000); }), window.whole`))
	s.Must(s.OpenChat("alice"))
	s.Must(s.WaitMessage("meet at the bridge"))
	s.Must(s.Send("arrived"))
	alice.Has("bob", "arrived")
	s.Fits("link-history")

	s.Must(s.Go("#/more"))
	s.Tap(`a[href="#/devices"]`, "")
	s.Tap("#more-credentials", "")
	s.Tap(`[data-kind="device"] button`, "End")
	s.Tap("#credentials-confirm", "End")
	s.Shows(`[data-kind="device"]`, "in use here")
	s.Lacks(`[data-kind="device"] button`, "")
}

func TestAStolenPasswordIsNoticedAndChanged(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Run("send", "bob", "hello")
	bob.Has("alice", "hello")
	own := bob.Phone()
	// Like one of release 3, a code that is made without the password takes no proof.
	code := rig.Eval[string](own, `fetch('/v1/linking/code', {method: 'POST', headers: {'X-Outrider': '1'}}).then((r) => r.json()).then((r) => r.code)`)
	s := rig.Window(t, browser.PageOptions{Width: 360, Height: 740, Mobile: true})
	s.Must(s.Open(alice.PageURL()))
	s.Tap("#login-more", "")
	s.Tap("#login-link", "")
	s.Shows("#link-code", "")
	s.Must(s.Fill("#link-code", code))
	s.Must(s.Fill("#link-password", scenario.UserPassword))
	s.Tap("#link-submit", "")
	s.Shows("#link-error", "would see your password")
	s.Judge("link-consent")
	s.Tap("#link-send", "")
	s.Tap("#link-submit", "")
	s.Shows("#link-state", "copied: 1")

	own.Shows("#announcements a", "Not me")
	own.Must(own.Show(rig.Eval[string](own, `document.querySelector('#announcements a').href`), "the form", `!!document.querySelector('#door-old')`))
	own.Shows("#door-ending", "Ends: your device")
	own.Must(own.Fill("#door-old", scenario.UserPassword))
	for _, field := range []string{"#door-password", "#door-again"} {
		own.Must(own.Fill(field, "a password that only he knows"))
	}
	own.Tap("#door-form-submit", "")
	own.Shows("#door-changed", "is changed")
	own.Fits("password-changed")
	if got := strings.Count(bob.Run("--json", "user", "credentials", "bob"), `"kind":"device"`); got != 1 {
		t.Errorf("got %d devices after the change, want 1", got)
	}
}
