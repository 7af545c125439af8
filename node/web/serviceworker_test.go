package web

import (
	"strings"
	"testing"
)

// The service worker is never taken from a cache unasked, changes with the tree, and
// knows the screens that are fetched later.
func TestServiceWorker(t *testing.T) {
	res := get(t, Handler(), "GET", serviceWorkerPath, nil)
	if h := res.Header; h.Get("Cache-Control") != cacheIndex || h.Get("Content-Security-Policy") != serviceWorkerCSP {
		t.Errorf("headers %v", h)
	}
	script := string(body(t, res))
	for part, want := range map[string]bool{site().prefix: true, `"app.mjs"`: true, `"map/map.mjs"`: true, `"door/`: false, serviceWorkerFile: false, "@files": false} {
		if strings.Contains(script, part) != want {
			t.Errorf("it names %s: %v", part, !want)
		}
	}
}
