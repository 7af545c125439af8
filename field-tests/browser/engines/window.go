// Package engines drives the web app in Debian's Firefox and WebKitGTK.
package engines

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/field-tests/wait"
)

// A driver speaks a browser's automation protocol.
type driver interface {
	navigate(url string)
	// evaluate awaits a promise of a string.
	evaluate(promise string) string
	// perform takes one input source with its actions, as WebDriver defines them.
	perform(source object)
}

type object = map[string]any

// A Window is a browser with one window, which ends with the test.
type Window struct {
	t *testing.T
	driver
}

// start runs a program from a Debian package until the test ends.
func start(t *testing.T, pkg, home string, args ...string) {
	t.Helper()
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Env = append(os.Environ(), "HOME="+home, "TMPDIR="+home)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatalf("%v; install it with: apt-get install %s", err, pkg)
	}
	t.Cleanup(func() {
		_, _ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL), cmd.Wait()
		wait.NoError(t, "the profile's removal", func() error { return os.RemoveAll(home) })
	})
}

func freePort(t *testing.T) string {
	ports, err := scenario.FreePorts("127.0.0.1", 1)
	rig.Must(t, err)
	return fmt.Sprint(ports[0])
}

// Text returns the value of a JavaScript expression as a string, or what it throws.
func (w Window) Text(expression string) string {
	w.t.Helper()
	return w.evaluate("(async () => (" + expression + "))().then(String, String)")
}

// Until waits until a JavaScript expression is true.
func (w Window) Until(what, expression string) {
	w.t.Helper()
	var got string
	err := wait.For(browser.Patience, what, func() (bool, error) {
		got = w.Text("Boolean(" + expression + ")")
		return got == "true", nil
	})
	if err != nil {
		w.t.Fatalf("%v: %s; the page shows:\n%s", err, got, w.Text("document.body.innerText"))
	}
}

// Shows waits for an element that holds a text.
func (w Window) Shows(selector, text string) {
	w.t.Helper()
	w.Until(selector+" with "+text, rig.Visible(selector, text))
}

// Tap clicks such an element.
func (w Window) Tap(selector, text string) {
	w.t.Helper()
	w.Until(selector+" to click", `((e) => e && !e.disabled && (e.click(), true))(`+rig.Visible(selector, text)+`)`)
}

// Click clicks with the mouse, which browsers require before they play sound.
func (w Window) Click(selector string) {
	w.t.Helper()
	w.Shows(selector, "")
	var x, y float64
	_, err := fmt.Sscan(w.Text(`((e) => { e.scrollIntoView(); const r = e.getBoundingClientRect(); return [r.x + r.width / 2, r.y + r.height / 2].join(' '); })(`+rig.Visible(selector, "")+`)`), &x, &y)
	rig.Must(w.t, err)
	w.perform(object{"type": "pointer", "id": "mouse", "actions": []object{
		{"type": "pointerMove", "x": int(x), "y": int(y)}, {"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0},
	}})
}

// Fill replaces the content of a field and focuses it.
func (w Window) Fill(selector, value string) {
	w.t.Helper()
	w.Until(selector, fmt.Sprintf(`((e) => e && (e.focus(), e.value = %q, e.dispatchEvent(new Event('input', { bubbles: true }))))(document.querySelector(%q))`, value, selector))
}

// Hold presses a key, given by its WebDriver code point, until release is called.
func (w Window) Hold(key string) (release func()) {
	act := func(kind string) {
		w.perform(object{"type": "key", "id": "keyboard", "actions": []object{{"type": kind, "value": key}}})
	}
	act("keyDown")
	return func() { act("keyUp") }
}

// Login opens the web app and logs in.
func (w Window) Login(url, name string) {
	w.t.Helper()
	w.navigate(url)
	w.Shows("#login-submit:enabled", "")
	w.Fill("#login-name", name)
	w.Fill("#login-password", scenario.UserPassword)
	w.Tap("#login-submit", "")
	w.Shows("#shell", "")
}
