//go:build field

package calls

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/net/websocket"

	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
)

// A firefox is Debian's own browser with one window, led by WebDriver BiDi:
// commands and answers in JSON over a WebSocket.
type firefox struct {
	t      *testing.T
	conn   *websocket.Conn
	last   int
	window string
}

// preferences allow the page a microphone, which plays a tone. How Firefox
// looks for a way to the node is as users have it.
const preferences = `user_pref("permissions.default.microphone", 1);
user_pref("permissions.default.camera", 1);
user_pref("media.navigator.streams.fake", true);
user_pref("browser.shell.checkDefaultBrowser", false);
user_pref("datareporting.policy.dataSubmissionEnabled", false);
user_pref("app.update.auto", false);
`

func startFirefox(t *testing.T) *firefox {
	t.Helper()
	bin, err := exec.LookPath("firefox-esr")
	if err != nil {
		t.Fatal("Firefox is missing; install it with: apt-get install firefox-esr")
	}
	ports, err := scenario.FreePorts("127.0.0.1", 1)
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	if err := os.WriteFile(filepath.Join(home, "user.js"), []byte(preferences), 0o600); err != nil {
		t.Fatal(err)
	}
	at := fmt.Sprintf("127.0.0.1:%d", ports[0])
	cmd := exec.Command(bin, "--headless", "--no-remote", "--profile", home, "--remote-debugging-port", fmt.Sprint(ports[0]), "--remote-allow-origins", "http://"+at)
	cmd.Env = append(os.Environ(), "HOME="+home)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	f := &firefox{t: t}
	wait.Until(t, "Firefox", func() bool {
		f.conn, err = websocket.Dial("ws://"+at+"/session", "", "http://"+at)
		return err == nil
	})
	t.Cleanup(func() { f.conn.Close() })
	f.ask("session.new", map[string]any{"capabilities": map[string]any{"alwaysMatch": map[string]any{"acceptInsecureCerts": true}}}, nil)
	var tree struct{ Contexts []struct{ Context string } }
	f.ask("browsingContext.getTree", map[string]any{}, &tree)
	f.window = tree.Contexts[0].Context
	return f
}

// ask runs a command and reads what came of it.
func (f *firefox) ask(method string, params map[string]any, out any) {
	f.t.Helper()
	f.last++
	if err := websocket.JSON.Send(f.conn, map[string]any{"id": f.last, "method": method, "params": params}); err != nil {
		f.t.Fatalf("Firefox, %s: %v", method, err)
	}
	for {
		var answer struct {
			ID             int
			Error, Message string
			Result         json.RawMessage
		}
		if err := websocket.JSON.Receive(f.conn, &answer); err != nil || answer.Error != "" {
			f.t.Fatalf("Firefox, %s: %v %s %s", method, err, answer.Error, answer.Message)
		}
		if answer.ID != f.last {
			continue // an event
		}
		if out != nil {
			if err := json.Unmarshal(answer.Result, out); err != nil {
				f.t.Fatalf("Firefox, %s: %v", method, err)
			}
		}
		return
	}
}

// holds tells whether an expression of JavaScript is true in the page.
func (f *firefox) holds(expression string) bool {
	f.t.Helper()
	var out struct {
		Result           struct{ Value bool }
		ExceptionDetails struct{ Text string }
	}
	f.ask("script.evaluate", map[string]any{"expression": "(async () => Boolean(" + expression + "))()", "awaitPromise": true, "target": map[string]any{"context": f.window}}, &out)
	if out.ExceptionDetails.Text != "" {
		f.t.Fatalf("Firefox, %s: %s", expression, out.ExceptionDetails.Text)
	}
	return out.Result.Value
}

func (f *firefox) until(what, expression string) {
	f.t.Helper()
	wait.Until(f.t, "in Firefox, "+what, func() bool { return f.holds(expression) })
}

func (f *firefox) login(url, name string) {
	f.t.Helper()
	f.ask("browsingContext.navigate", map[string]any{"context": f.window, "url": url, "wait": "complete"}, nil)
	fill := func(id, value string) string {
		return fmt.Sprintf(`((e) => e && (e.value = %q, e.dispatchEvent(new Event('input', { bubbles: true })), true))(document.querySelector(%q))`, value, id)
	}
	f.until("the login", `document.querySelector('#login-submit:not([disabled])')`)
	f.until("the name", fill("#login-name", name))
	f.until("the password", fill("#login-password", scenario.UserPassword))
	f.until("the button", `(document.querySelector('#login-submit').click(), true)`)
	f.until("the page behind it", `document.querySelector('#app:not([hidden]) #shell')`)
}

// A call between Firefox and Chromium, both at the node's own machine.
func TestC01Firefox(t *testing.T) {
	alice, _ := pair(t, options{}) // bob is at two pages
	f := startFirefox(t)
	f.login(shared.box.PageURL(), "bob")

	alice.must(alice.Click("#call-start"))
	f.until("the ringing", `((e) => e && (e.click(), true))(document.querySelector('#call-accept'))`)
	report := `((r) => r && r.opened > 100 && r.speaking && !r.silent && r.energy > 1e-4)(` + call("call.mjs") + `.report())`
	f.until("alice's voice", report)
	heard(t, 100, alice)
	wait.Until(t, "bob's voice", func() bool { r, _ := alice.report(); return r.Energy > 1e-4 })
	steady(t, shared.payloads(t))
	alice.must(alice.Click("#call-end"))
	f.until("the end", call("call.mjs")+`.report() === null`)
}
