package engines

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/net/websocket"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/wait"
)

// firefox speaks WebDriver BiDi: JSON commands over a WebSocket.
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

// Firefox starts a headless Firefox.
func Firefox(t *testing.T) Window {
	t.Helper()
	home, port := t.TempDir(), freePort(t)
	at := "127.0.0.1:" + port
	rig.Must(t, os.WriteFile(filepath.Join(home, "user.js"), []byte(preferences), 0o600))
	start(t, "firefox-esr", home, "firefox-esr", "--headless", "--no-remote", "--profile", home, "--remote-debugging-port", port, "--remote-allow-origins", "http://"+at)
	f := &firefox{t: t}
	wait.NoError(t, "Firefox", func() (err error) {
		f.conn, err = websocket.Dial("ws://"+at+"/session", "", "http://"+at)
		return err
	})
	t.Cleanup(func() { f.conn.Close() })
	f.ask("session.new", object{"capabilities": object{"alwaysMatch": object{"acceptInsecureCerts": true}}}, nil)
	var tab struct{ Context string } // the first tab leaves the focus in the address bar
	f.ask("browsingContext.create", object{"type": "tab"}, &tab)
	f.window = tab.Context
	return Window{t, f}
}

// ask runs a command and reads what came of it.
func (f *firefox) ask(method string, params object, out any) {
	f.t.Helper()
	f.last++
	if err := websocket.JSON.Send(f.conn, object{"id": f.last, "method": method, "params": params}); err != nil {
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

func (f *firefox) navigate(url string) {
	f.ask("browsingContext.navigate", object{"context": f.window, "url": url, "wait": "complete"}, nil)
}

func (f *firefox) evaluate(promise string) string {
	var out struct {
		Result           struct{ Value string }
		ExceptionDetails struct{ Text string }
	}
	f.ask("script.evaluate", object{"expression": promise, "awaitPromise": true, "target": object{"context": f.window}}, &out)
	return out.Result.Value + out.ExceptionDetails.Text
}

func (f *firefox) perform(source object) {
	f.ask("input.performActions", object{"context": f.window, "actions": []object{source}}, nil)
}
