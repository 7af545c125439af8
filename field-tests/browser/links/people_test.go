package links

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/home"
	"outrider/offline/deeplink"
)

func TestCardOfAnotherNode(t *testing.T) {
	alice, bob := rig.Two(t)
	rig.Must(t, bob.Stop())
	bob.Run("config", "set", "page.listen", fmt.Sprint("0.0.0.0:", must(scenario.FreePorts("127.0.0.1", 2))[0]))
	rig.Must(t, home.SaveWiFi(bob.Dir, home.WiFi{SSID: "truck 7", Password: "pass;word"}))
	admin := newPhone(t).admin(alice)
	admin.Must(admin.Go("#nodes"))
	admin.Tap(`[id^="node-"].row`, "bob")
	admin.press("#node-card-submit")
	admin.Shows("dialog", "Waiting for the node")
	rig.Must(t, bob.Up(bob.Ctx))

	var page wire.Page
	rig.Must(t, json.Unmarshal([]byte(bob.Run("--json", "web")), &page))
	address := strings.Replace(page.URLs[0], "https:", "http:", 1)
	admin.Shows("#print", "")
	admin.Judge("card")
	admin.Must(admin.Resize(700, 1000, false)) // A4, with the printer's styles
	rig.Eval[bool](admin.Screen, `[...document.styleSheets].flatMap((s) => [...s.cssRules]).filter((r) => r.media?.mediaText === 'print').forEach((r) => { r.media.mediaText = 'all'; }), true`)
	admin.Fits("card-printed")
	if got := admin.Scan("#paper .card-wifi .qr"); got != `WIFI:T:WPA;S:truck 7;P:pass\;word;;` {
		t.Errorf("the Wi-Fi code says %s", got)
	}
	if got := admin.Scan("#paper .card-address .qr"); got != address {
		t.Errorf("the address code says %s, the node %v", got, page.URLs)
	}
	for _, want := range []string{"truck 7", "pass;word", address, page.CA.SHA256} {
		if printed := admin.text("#paper"); want == "" || !strings.Contains(printed, want) {
			t.Errorf("no %q on the printed card: %s", want, printed)
		}
	}
}

type systemClock struct{}

func (systemClock) Now() time.Time { return time.Now() }
func (systemClock) Trusted() bool  { return true }

func TestPasswordResetByPhone(t *testing.T) {
	const password = "seven herons cross the weir"
	alice, bob := rig.Two(t)
	admin, p := newPhone(t).admin(alice), newPhone(t)
	admin.Must(admin.Go("#people"))
	admin.Shows("#people-search", "")
	reset := func(name string) string {
		admin.Tap(".row", name)
		admin.press("#reset-password")
		admin.fill("#invite-address", alice.GossipAddr()) // on loopback the node chooses none
		admin.Fits("reset")
		admin.press("#reset-submit")
		return admin.Scan("dialog .qr")
	}
	finish := func(who rig.Person) {
		p.press("#door-agree", "#door-form-submit")
		p.Shows("#shell", "")
		for typed, works := range map[string]bool{password: true, scenario.UserPassword: false} {
			if _, err := who.CLI(who.Ctx, typed+"\n", "login", who.User, "--password-file", "-"); (err == nil) != works {
				t.Errorf("%s with %q: %v", who.User, typed, err)
			}
		}
	}
	choose := func() {
		p.fill("#door-password", password)
		p.fill("#door-again", password)
	}

	t.Log("on the admin's node")
	p.follow(reset("alice"))
	p.press("#door-form-submit")
	choose()
	finish(alice)

	t.Log("on another node, while the admin's is off")
	admin.press("dialog:last-of-type .close")
	admin.Lacks("dialog .qr", "")
	admin.press("dialog .close")
	link := reset("bob")
	words := admin.text("#link-password")
	join, _, err := deeplink.OpenJoin(t.Context(), link, []byte(words), systemClock{})
	rig.Must(t, err)
	if join.GrantsOperation() {
		t.Error("the link of a password reset grants the operation of a node, want no grant")
	}
	rig.Must(t, alice.Stop())
	p = newPhone(t)
	p.follow(at(bob, link))
	p.fill("#invitation-password", words)
	choose()
	p.press("#door-form-submit")
	finish(bob)
}
