//go:build field

package engines

import (
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

// A phoneStory has alice on her own phone. The packages keep and linking play the same in Chromium.
type phoneStory struct {
	Window
	alice, bob rig.Person
}

func TestAPhoneInWebKit(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Ctx, bob.Ctx = t.Context(), t.Context()
	alice.Admin("config", "push", "default", "--visits", "on")
	loudspeaker(t)
	s := phoneStory{WebKit(t), alice, bob}
	s.driver.(*webkit).post("/window/rect", object{"width": 390, "height": 780}, nil)
	s.Login(alice.PageURL(), "alice")
	s.Until("a phone's width", `innerWidth < 500`)
	s.Until("the installed app", `navigator.serviceWorker.controller && await caches.match('/')`)
	s.Until("the store", imported("keep/mirror.mjs")+`.mirror.complete`)
	words := s.recoverySheet()
	s.batterySwap()
	s.outOfRange()
	s.signOut()
	s.visit()
	s.recover(words)
}

func imported(module string) string {
	return `(await import(new URL('` + module + `', document.querySelector('script[type=module]').src)))`
}

func (s phoneStory) recoverySheet() string {
	s.Tap("#offer-sheet-open", "")
	s.Fill("#door-own", scenario.UserPassword)
	s.Tap("#door-sheet-form-submit", "")
	s.Shows("#door-sheet li", "")
	words := s.Text(`[...document.querySelectorAll('#door-sheet li')].map((li) => li.textContent).join(' ')`)
	s.navigate(s.alice.PageURL())
	return words
}

func (s phoneStory) batterySwap() {
	s.Shows("#sos", "")
	s.alice.Kill()
	s.Tap("#sos", "")
	s.Tap("#sos-yes", "")
	s.Shows("#sos-end", "")
	rig.Must(s.t, s.alice.Up(s.alice.Ctx))
	s.bob.Until("SOS alice", "obligation", "list")
	s.Tap("#sos-end", "")
	s.Tap("#sos-yes", "")
	s.bob.Run("send", "alice", "-p", "flash", "Withdraw")
	s.Tap("#alert-open", "")
	s.Shows("#messages .flash", "Withdraw")
}

func (s phoneStory) outOfRange() {
	s.Text(`location.hash = '#/people'`)
	s.bob.Run("object", "put", "rp", "48.0,10.988", "--label", "Rally")
	s.bob.Run("send", "alice", "Move to the mill")
	s.Until("the order in the store", `await (async (phone) => {
		const all = JSON.stringify([...await phone.read((await phone.unlock('')).keys)]);
		return all.includes('Move to the mill') && all.includes('Rally');
	})(`+imported("keep/phone.mjs")+`)`)
	s.alice.Kill()
	s.Until("a write while the page is left", `((store) => {
		addEventListener('pagehide', () => store.tryWrite([{ key: 'phone/late', value: 1, needs: 'phone' }]));
		return true;
	})(`+imported("keep/store.mjs")+`)`)
	s.navigate(s.alice.PageURL())
	s.Shows("#banner", "Last update")
	s.Text(`location.hash = '#/map'`)
	s.Shows("#map-objects", "Rally")
	s.Text(`location.hash = '#/chats'`)
	s.Tap("#chat-list a", "bob")
	s.Shows("#messages", "Move to the mill")
	s.Shows(".composer[data-kept]", "")
	s.Fill("#compose", "Wilco")
	s.Text(`document.querySelector('#compose').form.requestSubmit()`)
	s.Shows("#waiting", "Wilco")
	rig.Must(s.t, s.alice.Up(s.alice.Ctx))
	s.bob.Has("alice", "Wilco")
}

func (s phoneStory) signOut() {
	s.alice.Login()
	s.alice.Run("lock")
	s.Shows("#login-submit", "")
	s.Until("an empty store", `(await `+imported("keep/store.mjs")+`.list('phone')).values.size === 0`)
}

func (s phoneStory) visit() {
	s.Login(s.bob.PageURL(), "alice")
	s.Shows("#offer-visit", "You are a visitor")
	s.Tap("#chat-list a", "bob")
	s.Shows("#messages", "Move to the mill")
	s.Shows(".composer[data-kept]", "")
	s.Fill("#compose", "I am in your truck")
	s.Text(`document.querySelector('#compose').form.requestSubmit()`)
	s.bob.Has("alice", "I am in your truck")
	s.Text(`location.hash = '#/more'`)
	s.Tap("#lock", "")
}

// recover uses the sheet after a failed login, while alice's own node is off.
func (s phoneStory) recover(words string) {
	s.alice.Admin("config", "push", "default", "--visits", "off") // or the login would take 45 s to fail
	s.Until("the policy", `!(await (await fetch('/v1/login')).json()).visits`)
	s.alice.Kill()
	s.navigate(s.bob.PageURL())
	s.Shows("#login-submit:enabled", "")
	s.Fill("#login-name", "alice")
	s.Fill("#login-password", "a forgotten password")
	s.Tap("#login-submit", "")
	s.Tap("#login-sheet", "")
	s.Fill("#door-sheet-words", words)
	s.Fill("#door-password", scenario.UserPassword)
	s.Fill("#door-again", scenario.UserPassword)
	s.Tap("#door-form-submit", "")
	s.Shows("#shell", "")
}
