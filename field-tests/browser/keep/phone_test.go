package keep

import (
	"image/color"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
	"outrider/node/maps/mapstest"
)

const lockPage = `return (await fetch('/v1/session/lock', {method: 'POST', headers: {'X-Outrider': '1'}})).ok`

// clockAhead lets a test set the phone's clock for the next load.
const clockAhead = `((now, by) => { Date.now = () => now() + by; })(Date.now, location.host ? Number(sessionStorage.ahead ?? 0) : 0);`

// myPhone logs in with the default choice, and waits until the app and the store are on the phone.
func myPhone(p rig.Person, net *wifi) rig.Screen {
	p.TB.Helper()
	s := rig.Window(p.TB, browser.PageOptions{Width: small.Width, Height: small.Height, Mobile: true, Script: senses + clockAhead})
	s.Must(s.Open(net.URL))
	login(s, p)
	pageIsHeld(s)
	return s
}

func hasStore(p rig.Person, s rig.Screen, want bool) {
	s.TB.Helper()
	if want {
		s.Must(s.WaitStored())
	}
	condition := `(await (await import(` + module("keep/store.mjs") + `)).list('phone')).values.size`
	if want {
		holds(p, s, "the store", "return "+condition+" > 1")
	} else {
		holds(p, s, "no store", "return "+condition+" === 0")
	}
}

// onPhone waits until the sender of a text is told that it is on its reader's phone.
func onPhone(sender rig.Person, reader, text string) {
	sender.TB.Helper()
	sender.Poll("the confirmation of "+text, func() (bool, error) {
		return slices.ContainsFunc(inbox(sender, reader), func(m wire.Message) bool { return m.Words() == text && m.Fetched }), nil
	})
}

// reopen loads the app at its start address, as its icon does.
func reopen(s rig.Screen) {
	s.TB.Helper()
	stored(s)
	rig.Eval[bool](s, `history.replaceState(null, '', '/'), window.before = true, setTimeout(() => location.reload()), true`)
	s.Must(s.Wait("the new page", `!window.before`))
}

func raiseSOS(s rig.Screen, key string) {
	s.TB.Helper()
	s.Tap(key, "")
	s.Tap("#sos-yes", "")
}

func TestABatterySwapNeedsNoTap(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := myPhone(alice, net)
	hasStore(alice, s, true)
	openChat(s, "bob")

	alice.Kill()
	write(s, "#compose", "written meanwhile")
	raiseSOS(s, "#sos")
	s.Shows("#sos-end", "")
	rig.Must(t, alice.Up(alice.Ctx))
	back := time.Now()
	bob.Until("SOS alice", "obligation", "list")
	t.Logf("the SOS is at the other node %v after its own is back", time.Since(back).Round(100*time.Millisecond))
	bob.Has("alice", "written meanwhile")
	s.Tap("#sos-end", "")
	s.Tap("#sos-yes", "")
	s.Lacks("#sos-end", "")

	t.Log("the lock hides content, and stops neither alerts nor an SOS")
	holds(alice, s, "the lock", lockPage)
	bob.Run("send", "alice", "QZ routine")
	s.Shows("#login #watch-status", "Alerts and SOS still work")
	alice.Kill()
	raiseSOS(s, "#lock-sos")
	s.Shows("#lock-own-bar", "")
	reopen(s)
	s.Shows("#offline-submit, #shell", "") // the store has no passphrase
	rig.Must(t, alice.Up(alice.Ctx))
	s.Shows("#login #lock-own-bar", "has taken your SOS")
	sounds(s, "FLASH waiting", flashRhythm, func() {
		s.Must(s.Click("#login-name")) // a reloaded page needs a touch before it may sound
		bob.Run("send", "alice", "-p", "flash", "QZ cover")
	})
	if rig.Eval[bool](s, `/QZ/.test(document.body.textContent)`) {
		t.Error("the locked page holds a text")
	}
	s.Lacks("#watch-talk", "")
	judge(s, "phone-locked")
}

func TestAShareGoesOnBehindTheLockAndAfterARestart(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	s := myPhone(alice, newWiFi(alice))
	hasStore(alice, s, true)
	moveTo := func(lat float64, want string) {
		t.Helper()
		s.Must(s.SetPosition(&[3]float64{lat, 7, 5}))
		bob.Until(want, "--json", "inbox", "list", "alice")
	}
	s.Must(s.SetPosition(&[3]float64{46, 7, 5}))
	holds(alice, s, "a share", `const {state} = await import(`+module("model.mjs")+`), own = await import(`+module("place/own.mjs")+`);
		const share = await (await import(`+module("lib/api.mjs")+`)).shareLive({in: 'dm:' + state.users.find((u) => u.name === 'bob').id, for_s: 3600, every_s: 10, source: 'device'});
		return own.setJob({until: Date.parse(share.until)}), true`)
	moveTo(46.125, `"lat":46.125`)
	holds(alice, s, "the lock", lockPage)
	alice.Kill()
	rig.Must(t, alice.Up(alice.Ctx))
	s.Shows("#login", "")
	moveTo(46.25, `"lat":46.25`)
}

// storageLocked answers like a node that waits for its storage passphrase.
func storageLocked(w http.ResponseWriter, r *http.Request) bool {
	locked := strings.HasPrefix(r.URL.Path, "/v1/")
	if locked {
		http.Error(w, `{"error":{"code":"storage_locked"}}`, http.StatusServiceUnavailable)
	}
	return locked
}

func TestAWaitingSOSIsShownAtTheLoginAndAtALockedNode(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := rig.Window(t, small)
	s.Must(s.Open(net.URL))
	s.Tap("#my-phone", "")
	login(s, alice)
	s.Shows("#sos", "")
	hasStore(alice, s, false)
	net.with(storageLocked)
	alice.Kill()
	rig.Must(t, alice.Up(alice.Ctx))
	raiseSOS(s, "#sos")
	s.Shows(".notices > .shown", "storage passphrase")
	s.Tap(".notices .banner-action", "Unlock")
	s.Shows("#unlock-passphrase", "")
	s.Shows(".sos-waits", "has not been sent")
	judge(s, "sos-at-a-locked-node")
	net.meddle.Store(nil)
	s.Shows("#login .sos-waits", "has not been sent")
	if rig.Eval[bool](s, `document.querySelector('#my-phone').checked`) {
		t.Error("the browser has forgotten that it is nobody's phone")
	}
	login(s, alice)
	bob.Until("SOS alice", "obligation", "list")
}

func TestOutOfRangeTheSameAppOpens(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	rig.Must(t, os.MkdirAll(filepath.Join(alice.Dir, "maps"), 0o700))
	rig.Must(t, os.WriteFile(filepath.Join(alice.Dir, "maps", "valley.pmtiles"), mapstest.Raster(color.White), 0o600))
	net := newWiFi(alice)
	s := myPhone(alice, net)
	bob.Run("object", "put", "rp", "48.0,10.988", "--label", "QZ-rally")
	bob.Run("location", "share", "alice", "48.001,10.988")
	s.Must(s.Go("#/map"))
	s.Shows("#map-objects", "QZ-rally")
	s.Shows(`.map-base[data-state="drawn"]`, "")
	s.Must(s.Go("#/people"))
	bob.Run("send", "alice", "--burn", "1h", "QZ-burns")
	bob.Run("send", "alice", "--ttl", "1h", "QZ-brief")
	bob.Run("send", "alice", "QZ-order")
	onPhone(bob, "alice", "QZ-order")
	if slices.ContainsFunc(inbox(bob, "alice"), func(m wire.Message) bool { return m.BurnS > 0 && m.Fetched }) {
		t.Error("a text that the phone does not store is said to be on it")
	}

	net.leave()
	reopen(s)
	s.Shows("#banner", "Last update")
	s.Tap("#chat-list a", "bob")
	s.Must(s.WaitMessage("QZ-order"))
	s.Must(s.WaitMessage("QZ-brief"))
	s.Lacks("#messages", "QZ-burns")
	write(s, "#compose", "Wilco")
	s.Shows("#waiting", "Wilco")
	judge(s, "offline-chat")
	s.Must(s.Go("#/map"))
	s.Shows("#map-objects", "QZ-rally")
	s.Shows("#map-list", "bob")
	s.Shows(`.map-base[data-state="drawn"]`, "")
	s.Lacks("#map-again", "")
	judge(s, "offline-map")
	s.Must(s.Go("#/people"))
	s.Shows(".people", "bob")
	if finds(s, "QZ-") {
		t.Error("the storage has a text in plain")
	}

	t.Log("what has expired is gone when the store is opened")
	later := func(by string) {
		t.Helper()
		rig.Eval[bool](s, `sessionStorage.ahead = `+by+`, true`)
		reopen(s)
	}
	later("2 * 3600e3")
	s.Tap("#chat-list a", "bob")
	s.Must(s.WaitMessage("QZ-order"))
	holds(alice, s, "the records without it", `const phone = await import(`+module("keep/phone.mjs")+`), all = JSON.stringify([...await phone.read((await phone.unlock('')).keys)]);
		return all.includes('QZ-order') && !/QZ-(brief|burns)/.test(all)`)

	t.Log("a week without contact erases the store, but not what was written")
	later("7.1 * 86400e3")
	s.Shows("#away", "The node does not answer")
	hasStore(alice, s, false)
	net.back()
	s.Shows("#shell, #login", "")
	if rig.Eval[bool](s, `!!document.querySelector('#login')`) {
		login(s, alice)
	}
	s.Tap("#chat-list a", "bob")
	s.Tap(".waits .button", "Send now")
	bob.Has("alice", "Wilco")
}

func TestWhatErasesThePhonesStore(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := myPhone(alice, net)
	bob.Run("send", "alice", "QZ-order")
	hasStore(alice, s, true)

	t.Log("a sign-out reaches a phone that is locked and away")
	holds(alice, s, "the lock", lockPage)
	bob.Run("send", "alice", "QZ-change")
	s.Shows("#login", "")
	net.leave()
	s.Shows("#offline-submit", "")
	alice.Run("lock")
	net.back()
	hasStore(alice, s, false)
	s.Lacks("#lock-sos", "")
	login(s, alice)
	hasStore(alice, s, true)

	t.Log("a policy asks for a passphrase")
	alice.Admin("config", "push", "default", "--offline-plain", "off")
	hasStore(alice, s, false)
	s.Shows("#offer-sheet", "away from this phone")
	judge(s, "offer-sheet")
	s.Tap("#offer-sheet-later", "")
	s.Tap("#offer-passphrase-open", "")
	const passphrase = "four words for offline"
	s.Must(s.Fill("#store-passphrase", scenario.UserPassword+" and more"))
	confirm(s, "store", scenario.UserPassword)
	s.Shows("dialog .error", "password")
	judge(s, "offline-passphrase")
	s.Must(s.Fill("#store-passphrase", passphrase))
	confirm(s, "store", scenario.UserPassword)
	s.Lacks("#offer-passphrase", "")
	bob.Run("send", "alice", "QZ-last")
	onPhone(bob, "alice", "QZ-last")
	secret := rig.Eval[string](s, async(`return (await (await fetch('/v1/keep')).json()).secret`))
	net.leave()
	reloadAway(s)
	for _, plain := range []string{"QZ-", passphrase, scenario.UserPassword, secret} {
		if finds(s, plain) {
			t.Errorf("the storage has %q", plain)
		}
	}
	confirm(s, "offline", scenario.UserPassword)
	s.Shows("#away .error", "wrong")
	judge(s, "offline-locked")
	confirm(s, "offline", passphrase)
	s.Shows("#chat-list", "QZ-last")
	net.back()

	alice.Admin("config", "push", "default", "--offline-chats", "off")
	hasStore(alice, s, false)
	alice.Admin("config", "push", "default", "--offline-chats", "on")
	hasStore(alice, s, true)

	t.Log("a logout that the node has missed still ends the session")
	s.Must(s.Go("#/more"))
	s.Shows("#lock", "")
	net.leave()
	s.Tap("#lock", "")
	s.Shows("#away", "The node does not answer")
	hasStore(alice, s, false)
	net.back()
	s.Shows("#login-submit", "")
	holds(alice, s, "no session", `return (await fetch('/v1/session')).status === 401`)
}

// Where nothing may be kept, the store works in memory.
func TestWithoutAStoreOnDiskNothingShownIsForgotten(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	alice.Admin("config", "push", "default", "--remember-browsers", "off")
	net := newWiFi(alice)
	s := rig.Window(t, small)
	s.Must(s.Open(net.URL))
	s.Must(s.Wait("the choice to be cleared", `document.querySelector('#my-phone')?.checked === false`))
	login(s, alice)
	pageIsHeld(s)
	bob.Run("object", "put", "rp", "48.0,10.988", "--label", "Rally")
	bob.Run("send", "alice", "Move to the mill")
	onPhone(bob, "alice", "Move to the mill")
	s.Shows("#map-badge", "")
	net.leave()
	s.Tap("#chat-list a", "bob")
	s.Must(s.WaitMessage("Move to the mill"))
	s.Must(s.Go("#/map"))
	s.Shows("#map-objects", "Rally")
	hasStore(alice, s, false)
}
