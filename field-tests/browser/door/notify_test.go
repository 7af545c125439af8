package door

import (
	"strconv"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// With nothing in between: the node's own certificate at its address on the LAN, its
// service worker, and the notifications that Chromium itself holds.
func TestM18NotificationsOverHTTPS(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	box := startNode(t)
	alice, bob := rig.Person{Box: box, User: "alice", TB: t, Ctx: t.Context()}, rig.Person{Box: box, User: "bob", TB: t, Ctx: t.Context()}
	must(t, box.HostUser(t.Context(), bob.User))
	bob.Login()
	s := rig.Screen{Page: phoneWith(t, fetchCA(t, box), browser.Options{Whole: true}), TB: t}
	s.Must(s.Open(secure))
	s.Must(s.Login(alice.User, scenario.UserPassword))
	s.Must(s.WaitInstalled("the service worker", `navigator.serviceWorker.controller?.scriptURL.startsWith(`+strconv.Quote(secure)+`)`))
	notes := func(want ...string) {
		t.Helper()
		if err := s.Wait("the notifications", browser.Notifications+`.then((all) => all.join() === `+strconv.Quote(strings.Join(want, ","))+`)`); err != nil {
			t.Fatalf("the browser shows %q, want %q", rig.Eval[[]string](s, browser.Notifications), want)
		}
	}
	away := func(do func()) {
		t.Helper()
		s.Must(s.Minimize(true))
		do()
		s.Must(s.Minimize(false))
	}
	s.Must(s.Go("#/settings"))
	s.Shows("#notifications button", "")
	s.Must(s.AllowNotifications())
	// Without a notification centre, Chromium closes an ordinary notification after some seconds. A phone keeps it.
	rig.Eval[bool](s, `(() => {
		const worker = ServiceWorkerRegistration.prototype, show = worker.showNotification;
		worker.showNotification = function (title, options) { return show.call(this, title, { ...options, requireInteraction: true }); };
		return true;
	})()`)
	s.Shows("#notifications", "Sender and text")
	bob.Run("send", "alice", "seen")
	s.Shows("#nav-badge", "1")
	notes()

	away(func() {
		bob.Run("send", "alice", "one")
		notes("New message · bob|")
	})
	s.Must(s.ClickText("Sender and text"))
	away(func() {
		bob.Run("send", "alice", "two")
		bob.Run("send", "alice", "-p", "immediate", "--burn", "1m", "code 4711")
		notes("IMMEDIATE · bob|It is erased after reading.", "New message · bob|two")

		t.Log("a policy takes the texts away, also of what is shown already")
		alice.Admin("config", "push", "default", "--previews", "off")
		s.Shows("#notifications", "keeps texts out of notifications")
		bob.Run("send", "alice", "-p", "flash", "three")
		notes("FLASH · bob|", "IMMEDIATE · bob|", "New message · bob|")
	})

	t.Log("they outlast a reload, and go when their messages are read")
	s.Reload()
	s.Shows("#alert", "three")
	notes("FLASH · bob|", "IMMEDIATE · bob|", "New message · bob|")
	s.Must(s.Click("#alert-open"))
	notes("IMMEDIATE · bob|") // each urgent message needs its own tap
	s.Must(s.Click("#alert-open"))
	notes()

	t.Log("none stays on the device of who locks it")
	s.Must(s.Go("#/more"))
	away(func() {
		bob.Run("send", "alice", "four")
		notes("New message · bob|")
	})
	s.Must(s.Click("#lock"))
	s.Shows("#login-submit", "")
	notes()
}
