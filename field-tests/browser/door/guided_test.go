package door

import (
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/home"
)

// A label holds the address on a node's printed label, and its device code as a link and a photo.
type label struct{ address, link, photo string }

// readLabel renders the node's label, and scans its QR codes.
func (h handset) readLabel(n boxedNode) label {
	h.TB.Helper()
	h.Must(home.SaveWiFi(n.Dir, home.WiFi{SSID: "truck 7", Password: "tango#lima", Address: n.IP}))
	page, err := n.CLI(n.t.Context(), "", "setup", "code", "--label")
	h.Must(err)
	rig.Eval[bool](h.Screen, `document.documentElement.innerHTML = `+strconv.Quote(page)+`, Promise.all([...document.images].map((i) => i.decode())).then(() => true)`)
	h.Fits("setup-label")
	if got, want := h.Scan("#wifi img"), "WIFI:T:WPA;S:truck 7;P:tango#lima;;"; got != want {
		h.TB.Errorf("the Wi-Fi code = %q, want %q", got, want)
	}
	l := label{h.Scan("#address img"), h.Scan("#code img"), filepath.Join(h.TB.TempDir(), "label.png")}
	shot, err := h.Photograph("#code img")
	h.Must(err)
	h.Must(os.WriteFile(l.photo, shot, 0o600))
	return l
}

// checkConnectivity sends Android's check to the node's port 80, where the hotspot's DNS leads it.
func (n boxedNode) checkConnectivity() {
	r, err := http.NewRequestWithContext(n.t.Context(), "GET", "http://"+n.IP+"/generate_204", nil)
	must(n.t, err)
	r.Host = "connectivitycheck.gstatic.com"
	resp, err := new(http.Transport).RoundTrip(r) // follows no redirect
	must(n.t, err)
	resp.Body.Close()
	if resp.StatusCode != http.StatusNoContent {
		n.t.Errorf("connectivity check: status %d, want 204", resp.StatusCode)
	}
}

// trust follows the certificate page, and returns a phone with that certificate at the page behind
// its last button. It is a new browser, because Chromium reads its CAs only at the start.
func (h handset) trust(t *testing.T, selector string) handset {
	t.Helper()
	trusting := newHandset(t, get(t, rig.Eval[string](h.Screen, `document.querySelector('a[href$=".pem"]').href`)))
	trusting.open(rig.Eval[string](h.Screen, `document.querySelector('#open').href`), selector)
	return trusting
}

// createNetwork fills in the steps, with a mistake and a step back on the way.
func (h handset) createNetwork(t *testing.T) {
	h.Shows("#setup-create", "")
	h.Judge("setup-choice")
	h.Tap("#setup-create", "")
	h.Tap("#setup-atak", "")
	h.Judge("setup-create")
	narrow(t, h.Page)
	h.submit("setup", "setup-network", "eagle")
	h.submit("setup", "setup-name", "alice", "door-password", "aaaaaaaaaaaaaa", "door-again", "aaaaaaaaaaaaaa")
	h.Shows("#setup-error", "too easy")
	h.Tap("#setup-back", "")
	h.Shows(".step-count", "Step 1 of 4")
	h.submit("setup")
	h.Shows(".step-count", "Step 2 of 4")
	h.Judge("setup-account")
	h.submit("setup", "door-password", scenario.UserPassword, "door-again", scenario.UserPassword)
	h.Shows("#setup-submit", "Set up")
	h.Judge("setup-admin")
	h.submit("setup", "setup-admin", scenario.AdminPassword, "setup-admin-again", scenario.AdminPassword)
}

func (h handset) writeDownPhrase() string {
	h.Shows(".door-sheet li:nth-child(24)", "")
	h.Judge("setup-phrase")
	words := rig.Eval[[]string](h.Screen, `[...document.querySelectorAll('.door-sheet li')].map((e) => e.textContent)`)
	h.submit("setup-words")
	return strings.Join(words, " ")
}

// finishChecklist does what is left after an invitation, and ends in the chats.
func (h handset) finishChecklist(phrase string) {
	h.Shows("#checklist", "1 of 7 done")
	h.Tap("#start-name", "")
	h.submit("rename", "node-name", "Truck 1")
	h.Shows("#start-name", "Done")

	h.Tap("#start-map", "")
	h.Shows("#map-files", "")
	h.Fits("checklist-map")
	layer := filepath.Join(h.TB.TempDir(), "area.geojson")
	h.Must(os.WriteFile(layer, []byte(`{"type":"Feature","properties":{},"geometry":{"type":"Point","coordinates":[16.4,48.2]}}`), 0o600))
	h.Must(h.Choose("#map-upload", layer))
	h.Lacks("dialog", "")
	h.Tap(`[data-nav="more"]`, "")
	h.Shows("#more-admin", "")
	h.Judge("more")
	h.Tap(`a[href="#/node"]`, "") // the founder operates the node
	h.Shows("#panel-silence", "")
	h.Tap(`[data-nav="more"]`, "")
	h.Tap("#more-admin", "")
	h.Shows("#main", "root key is still on this node")
	h.Judge("overview-new")
	h.Tap("#to-checklist", "")
	h.Shows("#start-map", "Done")

	h.Tap("#start-card", "")
	h.Shows("#card", "stay connected")
	h.Judge("checklist-card")
	rig.Eval[bool](h.Screen, `window.print = () => {}, true`)
	h.Tap("#print", "")
	h.Tap("dialog .close", "")
	h.Lacks("dialog", "")

	h.Tap("#start-phrase", "")
	h.Judge("checklist-phrase")
	h.submit("root", "sheet-words", phrase)
	h.submit("again", "again-password", scenario.AdminPassword)
	h.Shows("#checklist", "5 of 7 done")
	h.Judge("checklist-done")
	h.Tap("#start-chats", "")
}
