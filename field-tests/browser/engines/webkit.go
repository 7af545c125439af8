package engines

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/wait"
)

// webkit speaks classic WebDriver: JSON over HTTP.
type webkit struct {
	t   *testing.T
	url string
}

// WebKit starts WebKitGTK's MiniBrowser on a virtual display, with a mock microphone.
func WebKit(t *testing.T) Window {
	t.Helper()
	const packages = "webkit2gtk-driver xvfb xauth"
	found, _ := filepath.Glob("/usr/lib/*/webkit2gtk-*/MiniBrowser") // the pattern is valid
	if len(found) == 0 {
		t.Fatal("WebKit is missing; install it with: apt-get install " + packages)
	}
	port := freePort(t)
	start(t, packages, t.TempDir(), "xvfb-run", "-a", "WebKitWebDriver", "--port="+port)
	w := &webkit{t, "http://127.0.0.1:" + port}
	wait.NoError(t, "WebKit", func() error {
		res, err := http.Get(w.url + "/status")
		if err != nil {
			return err
		}
		return res.Body.Close()
	})
	options := object{"binary": found[0], "args": []string{"--automation", "--enable-mock-capture-devices=true"}}
	var session struct{ SessionID string }
	w.post("/session", object{"capabilities": object{"alwaysMatch": object{"webkitgtk:browserOptions": options}}}, &session)
	w.url += "/session/" + session.SessionID
	return Window{t, w}
}

func (w *webkit) post(path string, params object, out any) {
	w.t.Helper()
	body, err := json.Marshal(params)
	rig.Must(w.t, err)
	res, err := http.Post(w.url+path, "application/json", bytes.NewReader(body))
	rig.Must(w.t, err)
	defer res.Body.Close()
	if body, err = io.ReadAll(res.Body); err != nil || res.StatusCode != http.StatusOK {
		w.t.Fatalf("WebKit, %s: %v %s", path, err, body)
	}
	rig.Must(w.t, json.Unmarshal(body, &struct{ Value any }{out}))
}

func (w *webkit) navigate(url string) { w.post("/url", object{"url": url}, nil) }

func (w *webkit) evaluate(promise string) (value string) {
	w.post("/execute/async", object{"script": promise + ".then(arguments[0])", "args": []any{}}, &value)
	return value
}

func (w *webkit) perform(source object) { w.post("/actions", object{"actions": []object{source}}, nil) }
