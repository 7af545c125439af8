package keep

import (
	"regexp"
	"testing"

	"outrider/field-tests/browser/rig"
)

// join takes a code at the door and the password that it offers, which it returns.
func join(s rig.Screen, address string) string {
	s.TB.Helper()
	s.Must(s.Show(address, "the code", `document.querySelector('#door-code')?.value`))
	s.Tap("#door-form-submit", "")
	s.Tap("#door-take", "")
	password := rig.Eval[string](s, `document.querySelector('#door-password').value`)
	s.Tap("#door-form-submit", "")
	s.Shows("#app:not([hidden]) #shell", "")
	return password
}

// Carol gets a sheet with a code in the morning, and her phone is locked at night.
func TestADayOfOneUser(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	net := newWiFi(alice)
	s := rig.Window(t, small)
	password := join(s, net.URL+regexp.MustCompile(`/c/#CODE-[\w-]+`).FindString(alice.Admin("--json", "user", "code", "carol")))
	s.Judge("day-joined")

	// Morning: first words, and the answer.
	s.Must(s.OpenChat("bob"))
	s.Must(s.Send("Carol here, at the vehicle"))
	bob.Until("carol", "user", "list")
	bob.Has("carol", "Carol here, at the vehicle")
	bob.Run("send", "carol", "Look at the ridge and report")
	s.Must(s.WaitMessage("Look at the ridge and report"))
	pageIsHeld(s)

	// Noon: out of the Wi-Fi. A photo, a voice note and a text wait, and the phone drops the page.
	net.leave()
	s.Must(s.Choose("#compose-photos", file(t, "ridge.jpg", taken(t, 1600, 1200, 1))))
	s.Shows(".photo-choose", "Times are for a radio")
	s.Tap("#photo-send", "")
	speak(s, 1)
	s.Tap("#voice-send", "")
	s.Shows(".upload[data-kept]", "Voice note")
	write(s, "#compose", "The ridge is clear")
	s.Judge("day-away")
	reloadAway(s)
	s.Must(s.WaitKept())
	write(s, "#compose", "Coming back")
	bob.Run("send", "carol", "--precedence", "flash", "Return to the vehicle")

	// Afternoon: back. All of it goes by itself and in order, and the alert is there.
	net.back()
	s.Must(s.WaitMessage("Return to the vehicle"))
	bob.Has("carol", "Coming back")
	var order string
	for _, m := range inbox(bob, "carol") {
		if m.File != nil {
			order += m.File.Name + "|"
		} else if m.From.Name == "carol" {
			order += m.Words() + "|"
		}
	}
	if !regexp.MustCompile(`^Carol here, at the vehicle\|ridge.jpg\|voice-\d+s.webm\|The ridge is clear\|Coming back\|$`).MatchString(order) {
		t.Errorf("bob has %s", order)
	}
	_, photo := received(bob, "carol", "ridge.jpg")
	decoded(t, photo)
	s.Must(s.WaitState("Coming back", "delivered"))
	s.Judge("day-back")

	// Night: red light, half a sentence, and the lock.
	s.Must(s.SetTheme("red"))
	s.Must(s.Fill("#compose", "Tomorrow at six"))
	s.Judge("day-night")
	alice.Run("lock", "--all")
	s.Shows("#login", "locked your keys")
	s.Judge("day-locked")
	for _, words := range []string{"Tomorrow at six", "The ridge is clear", "Return to the vehicle", "from \u2068bob"} {
		if finds(s, words) || rig.Eval[bool](s, `document.documentElement.outerHTML.includes('`+words+`')`) {
			t.Errorf("the locked phone has %q", words)
		}
	}
	s.Reload()
	s.Must(s.Login("carol", password))
	hasDraft(s, "Tomorrow at six")
}
