package keep

import (
	"io"
	"net/http"
	"os"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// senses records tones and the lengths of rhythms, and stands in for the wake lock, which needs a screen.
const senses = `
window.felt = { tones: 0, rhythms: [], awake: { released: true } };
const start = OscillatorNode.prototype.start;
OscillatorNode.prototype.start = function (...a) { felt.tones++; return start.apply(this, a); };
navigator.vibrate = (rhythm) => felt.rhythms.push(rhythm.length);
if (navigator.wakeLock) navigator.wakeLock.request = async () => (felt.awake = { released: false, async release() { this.released = true; } });`

const lostRhythm, flashRhythm = "5", "7"

// sounds does something, and waits for the alarm that it causes.
func sounds(s rig.Screen, text, rhythm string, cause func()) {
	s.TB.Helper()
	rig.Eval[bool](s, `felt.tones = felt.rhythms.length = 0, true`)
	cause()
	s.Shows("#watch-alarm", text)
	s.Must(s.Wait("the sound of "+text, `felt.tones > 0 && felt.rhythms.includes(`+rhythm+`)`))
}

// judge also takes the pictures of other themes and sizes, if any are wanted.
func judge(s rig.Screen, name string) {
	s.TB.Helper()
	s.Judge(name)
	if os.Getenv("PAGE_PICTURES") == "" {
		return
	}
	for _, theme := range []string{"red", "night", "day"} {
		s.Must(s.SetTheme(theme))
		s.Must(s.Resize(1280, 740, false))
		s.Fits(name + "-desk-" + theme)
		s.Must(s.Resize(small.Width, small.Height, true))
		s.Judge(name + "-phone-" + theme)
	}
}

func confirm(s rig.Screen, form, password string) {
	s.TB.Helper()
	s.Shows("#"+form+"-password", "")
	s.Must(s.Fill("#"+form+"-password", password))
	s.Tap("#"+form+"-submit", "")
}

func openMore(s rig.Screen, entry string) {
	s.TB.Helper()
	screen := "#/devices"
	if entry == "watch" {
		screen = "#/more"
	}
	s.Must(s.Go(screen))
	s.Tap("#more-"+entry, "")
}

func closeDialog(s rig.Screen) {
	s.TB.Helper()
	s.Tap("dialog .close", "")
	s.Lacks("dialog", "")
}

func TestWatchSoundsForEveryLoss(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	bob.Run("group", "create", "Convoy", "alice")
	bob.Run("send", "group:Convoy", "radio check")
	net := newWiFi(alice)
	s := rig.Window(t, browser.PageOptions{Width: small.Width, Height: small.Height, Mobile: true, Script: senses})
	s.Must(s.Open(net.URL))
	login(s, alice)
	s.Tap("#chat-list a", "Convoy")
	s.Must(s.Wait("the channel's button", `((e) => e && (e.click(), true))(document.querySelector('#net-on'))`))
	s.Must(s.Wait("the wake lock of a job", `!felt.awake.released`))
	listens := func() {
		t.Helper()
		holds(alice, s, "push-to-talk", `return [...(await import(`+module("ptt/nets.mjs")+`)).nets.values()].some((n) => n.connected)`)
	}
	listens()
	pageIsHeld(s)
	openMore(s, "watch")
	s.Shows("#watch-toggle", "")
	judge(s, "watch-dialog")
	s.Must(s.Click("#watch-toggle"))
	s.Shows("#watch-status", "On watch")
	judge(s, "watch-on")
	rig.Eval[bool](s, `felt.awake.released = true`)
	s.Must(s.Wait("the wake lock again", `!felt.awake.released`))

	for job, text := range map[string]string{"position": "Position lost", "call": "Microphone lost"} {
		report := func(state string) {
			rig.Eval[bool](s, `dispatchEvent(new CustomEvent('outrider:job', {detail: {job: '`+job+`', state: '`+state+`'}}))`)
		}
		sounds(s, text, lostRhythm, func() { report("lost") })
		report("ended")
		s.Lacks("#watch-alarm", text)
	}

	t.Log("requests vanish, and the event stream stays open")
	sounds(s, "Node lost", lostRhythm, func() {
		net.with(func(_ http.ResponseWriter, r *http.Request) bool {
			_, _ = io.Copy(io.Discard, r.Body) // or the server would not notice the hang-up
			<-r.Context().Done()
			return true
		})
	})
	s.Must(s.Wait("the node to count as down", `document.querySelector('#banner').dataset.state === 'down'`))
	judge(s, "watch-lost")
	net.meddle.Store(nil)
	net.CloseClientConnections()
	s.Lacks("#watch-alarm", "Node lost")

	t.Log("a power cut needs no password, and unlocks nothing")
	powerCut := func() {
		alice.Kill()
		rig.Must(t, alice.Up(alice.Ctx))
	}
	powerCut()
	bob.Run("send", "alice", "-p", "immediate", "QZ bridge")
	s.Shows("#alert", "QZ bridge")
	holds(alice, s, "the lock", lockPage)
	s.Shows("#login #watch-alarm", "IMMEDIATE waiting")
	powerCut()
	sounds(s, "FLASH waiting", flashRhythm, func() { bob.Run("send", "alice", "-p", "flash", "QZ cover") })
	s.Shows("#login #watch-talk", "")
	listens()
	if rig.Eval[bool](s, `/QZ|Convoy/.test(document.body.textContent)`) {
		t.Error("the locked page holds a text or a name")
	}
	judge(s, "watch-locked")
	s.Must(s.Focus("#login-password"))
	login(s, alice)
	s.Shows("#alert", "QZ cover")
	listens()

	sounds(s, "Logged out", lostRhythm, func() { alice.Run("lock", "--all") })
	s.Tap("#watch-leave", "")
	s.Must(s.Wait("the end of the watch", `felt.awake.released && !document.querySelector('#watch')`))
}

func TestTheAlarmForALockedNodeOffersToUnlockIt(t *testing.T) {
	t.Parallel()
	alice, _ := rig.Two(t)
	net := newWiFi(alice)
	s := myPhone(alice, net)
	openMore(s, "watch")
	s.Tap("#watch-toggle", "")
	s.Shows("#watch-status", "On watch")
	sounds(s, "Node lost", lostRhythm, func() {
		net.with(storageLocked)
		net.CloseClientConnections()
	})
	s.Shows("#watch-alarm", "storage passphrase")
	judge(s, "watch-node-locked")
	s.Tap("#watch-alarm a", "Unlock")
	s.Shows("#unlock-passphrase", "")
}

func TestPhoneAppIsConnectedAndEndedOnThePage(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	bob.Run("send", "alice", "where are you?")
	s := alice.Phone()
	s.Shows("#chat-list", "where are you?")
	openMore(s, "apps")
	s.Shows("#app-ntfy", "")
	judge(s, "apps")
	s.Tap("#app-owntracks", "")
	s.Tap("dialog label", "bob")
	judge(s, "apps-form")
	confirm(s, "app", scenario.UserPassword)
	s.Shows("#app-address", alice.PageURL())
	s.Shows("#app-configure", "Set up OwnTracks")
	judge(s, "apps-address")
	address := rig.Eval[string](s, `document.querySelector('#app-address').textContent`)
	report := func(want int) {
		t.Helper()
		res, err := http.Post(address, "application/json", strings.NewReader(`{"_type":"location","lat":46.125,"lon":7,"tst":9000000000}`))
		s.Must(err)
		if res.Body.Close(); res.StatusCode != want {
			t.Fatalf("status %d, want %d", res.StatusCode, want)
		}
	}
	report(http.StatusOK)
	bob.Until(`"lat":46.125`, "--json", "inbox", "list", "alice")
	closeDialog(s)
	openMore(s, "credentials")
	s.Tap(`[data-kind="phone_app"] button`, "")
	s.Tap("#credentials-confirm", "")
	s.Shows("#credentials-all", "")
	report(http.StatusUnauthorized)
}
