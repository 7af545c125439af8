package frame

import (
	"slices"
	"strconv"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// senses notes what would be heard, felt and shown by the device. Tones and vibration go on to
// the browser; the headless shell has no notifications, so those end here. Package door has real ones.
const senses = `
window.felt = { tones: 0, rhythms: [], notes: [] };
const start = OscillatorNode.prototype.start, vibrate = navigator.vibrate;
OscillatorNode.prototype.start = function (...a) { felt.tones++; return start.apply(this, a); };
navigator.vibrate = (rhythm) => { felt.rhythms.push(rhythm.length); return vibrate.call(navigator, rhythm); };
window.Notification = class {
	static permission = 'granted';
	constructor(title, o) { Object.assign(this, { title, body: o.body, tag: o.tag, words: (title + '|' + (o.body ?? '')).replace(/[\u2068\u2069]/g, '') }); felt.notes = [...felt.notes.filter((n) => n.tag !== o.tag), this]; }
	close() { felt.notes = felt.notes.filter((n) => n !== this); }
};
ServiceWorkerRegistration.prototype.showNotification = async (title, o) => { new Notification(title, o); };
ServiceWorkerRegistration.prototype.getNotifications = async () => felt.notes;
document.hasFocus = () => !window.elsewhere;`

func sensingPhone(p rig.Person) rig.Screen {
	s := p.Page(browser.PageOptions{Width: 360, Height: 740, Mobile: true, Script: senses})
	s.Must(s.Wait("the styles of alerts", `document.querySelector('#alerts-styles')?.sheet`))
	return s
}

// bars names the bars that take room at the top.
func bars(s rig.Screen) string {
	return rig.Eval[string](s, `[...document.querySelectorAll('.notices > :not(.notice-count), .bars > :not(.notices)')].filter((e) => e.offsetHeight).map((e) => e.id).join(' ')`)
}

func TestNobodyMissesAnAlert(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	a, b := sensingPhone(alice), bob.Phone()
	a.Must(a.Go("#/files"))
	b.Must(b.OpenChat("alice"))

	bob.Run("send", "alice", "-p", "priority", "no alert")
	a.Shows("#nav-badge", "1 unread message")
	if got := bars(a); got != "banner" || rig.Eval[int](a, `felt.tones + felt.rhythms.length`) != 0 {
		t.Fatalf("PRIORITY alerts: bars %q", got)
	}
	bob.Run("group", "create", "Convoy", "alice")
	bob.Run("send", "Convoy", "-p", "immediate", "Bridge is down")
	a.Shows(`#alert[role="alert"]`, "IMMEDIATE bob in Convoy")
	a.Must(a.Wait("a tone and a rhythm", `felt.tones === 1 && felt.rhythms[0] === 3`))
	a.Judge("alert-immediate")
	const flash = "<b>Contact</b> north, 300 m. Take cover."
	bob.Run("send", "alice", "-p", "flash", flash)
	a.Shows("#alert", flash)
	a.Shows("#notice-count", "+1")
	a.Must(a.Wait("another tone and rhythm, and the title", `felt.tones >= 2 && felt.rhythms[1] === 7 && document.title === 'FLASH (3) Outrider'`))
	b.Shows("#messages .unopened", "Not opened yet: alice")
	b.Judge("alert-sender")

	t.Log("it is on every screen, alone, and above a dialog")
	for _, screen := range []string{"chats", "map", "people", "files", "more", "mesh", "status", "settings"} {
		a.Must(a.Go("#/" + screen))
		a.Shows(`#shell[data-screen="`+screen+`"] #alert`, flash)
		if got := bars(a); got != "alert" {
			t.Errorf("%s has the bars %q", screen, got)
		}
	}
	a.Must(a.ClickText("Show my key"))
	a.Shows("dialog #alert", flash)
	a.Judge("alert-dialog")
	rig.Eval[bool](a, `history.back(), true`)
	a.Lacks("dialog", "")
	a.Shows(`#shell[data-screen="settings"] #alert`, flash) // Back has closed the dialog, and nothing else

	t.Log("it is there after a reload, and repeats until it is silenced")
	a.Reload()
	a.Shows("#alert", flash)
	a.Must(a.Click(".main h1"))
	a.Must(a.Wait("the signal again", `(felt.before ??= felt.tones) < felt.tones`))
	a.Judge("alert-flash")
	a.Must(a.Click("#alert-silence"))
	a.Lacks("#alert-silence", "")
	b.Shows("#messages .unopened", "alice")

	a.Must(a.Click("#alert-open"))
	a.Must(a.WaitMessage(flash))
	b.Lacks("#messages .unopened", "")
	a.Shows("#alert", "Bridge is down")
	a.Must(a.Click("#alert-open"))
	a.Must(a.WaitMessage("Bridge is down"))
	a.Must(a.Wait("a plain title", `document.title === 'Outrider'`))

	t.Log("a recall alerts too, and what burns is not given away")
	a.Must(a.Go("#/more"))
	bob.Run("send", "alice", "-p", "flash", "--burn", "1m", "code 4711")
	a.Shows("#alert", "It is erased after reading.")
	a.Lacks("#alert", "4711")
	bob.Run("recall", bob.Has("alice", "code 4711"))
	a.Tap("#alert-open", "Recalled")
	a.Lacks("#alert-open", "")

	t.Log("an emergency on the map alerts until it is cancelled or opened")
	raise := []string{"object", "put", "sos", "--kind", "emergency", "--label", "Man down", "46.95,7.44"}
	bob.Run(raise...)
	a.Shows("#alert", "EMERGENCY bob")
	bob.Run("object", "delete", "sos")
	a.Lacks("#alert-open", "")
	bob.Run(raise...)
	a.Shows("#alert", "Man down")
	b.Lacks("#alert-open", "")
	a.Reload()
	a.Must(a.Click("#alert-open"))
	a.Shows(`#shell[data-screen="map"]`, "")
	a.Lacks("#alert-open", "")
}

func TestCallsRing(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	dora := alice
	dora.User = "dora" // calls stay on one node
	rig.Must(t, alice.HostUser(alice.Ctx, dora.User))
	a, d := sensingPhone(alice), dora.Phone()
	d.Must(d.OpenChat("alice"))
	d.Must(d.Click("#call-start"))
	a.Shows("#call", "dora")
	a.Must(a.Wait("two rings", `felt.tones >= 2 && felt.rhythms.length >= 2 && document.title === 'Call Outrider'`))
	if got := bars(a); got != "call" {
		t.Errorf("a call has the bars %q", got)
	}
	a.Judge("call-ringing")
	a.Must(a.Click("#call-decline"))
	a.Must(a.Wait("the end of it", `!document.title.startsWith('Call')`))
}

func TestM18NotificationsShowWhatIsAllowed(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	a := sensingPhone(alice)
	notes := func(want ...string) {
		t.Helper()
		a.Must(a.Wait("the notifications "+strings.Join(want, ", "), `felt.notes.map((n) => n.words).join() === `+strconv.Quote(strings.Join(want, ","))))
	}
	a.Must(a.Go("#/settings"))
	a.Shows("#alerting", "There are no alerts while the phone has put the page to sleep")
	bob.Run("send", "alice", "zero")
	a.Shows("#nav-badge", "1")
	notes() // somebody looks at the page

	rig.Eval[bool](a, `window.elsewhere = true`)
	bob.Run("send", "alice", "one")
	notes("New message · bob|")
	a.Must(a.ClickText("Only its kind"))
	bob.Run("send", "alice", "two")
	notes("New message|")
	a.Must(a.ClickText("Sender and text"))
	bob.Run("send", "alice", "three")
	notes("New message · bob|three")

	alice.Admin("config", "push", "default", "--previews", "off")
	alice.Until("notifications show no text in group default", "config", "list")
	a.Shows("#notifications", "The policy of the group default keeps texts out of notifications.")
	a.Must(a.ClickText("Vibration only"))
	bob.Run("send", "alice", "-p", "flash", "four")
	notes("New message · bob|", "FLASH · bob|")
	if tones, rhythms := rig.Eval[int](a, `felt.tones`), rig.Eval[[]int](a, `felt.rhythms`); tones != 0 || !slices.Contains(rhythms, 7) {
		t.Errorf("vibration only: %d tones, rhythms %v", tones, rhythms)
	}
	a.Judge("alerting")

	alice.Run("inbox", "list", "bob", "--read")
	notes() // read elsewhere
	a.Lacks("#alert-open", "")

	t.Log("none stays on the device of who logs out")
	bob.Run("send", "alice", "five")
	notes("New message · bob|")
	rig.Eval[bool](a, `addEventListener('pagehide', () => { sessionStorage.notes = felt.notes.length; }), true`)
	a.Must(a.Go("#/more"))
	a.Must(a.Click("#lock"))
	a.Must(a.Wait("the login", `document.querySelector('#login-submit') && sessionStorage.notes === '0'`))

	t.Log("a page that nobody has touched says that it has no sound")
	untouched := rig.Window(t, browser.PageOptions{Width: 360, Height: 740, Mobile: true})
	untouched.Must(untouched.Open(alice.PageURL()))
	rig.Eval[bool](untouched, `fetch('/v1/session', { method: 'POST', headers: { 'X-Outrider': '1', 'Content-Type': 'application/json' },
		body: JSON.stringify({ user: 'alice', password: `+strconv.Quote(scenario.UserPassword)+` }) }).then((r) => r.ok)`)
	untouched.Reload()
	untouched.Shows("#sound-hint", "No sound until you tap the page")
	untouched.Judge("no-sound")
	bob.Run("send", "alice", "-p", "flash", "six")
	untouched.Shows("#alert", "six")
	untouched.Shows("#sound-hint", "No sound until you tap the page")
	untouched.Judge("no-sound-alert")
	untouched.Must(untouched.Click("h1"))
	untouched.Lacks("#sound-hint", "")
}
