package frame

import (
	"encoding/json"
	"os"
	"testing"

	"outrider/field-tests/browser/rig"
	"outrider/node/api/wire"
)

// judgeThemes checks a phone's screen in each theme. With PAGE_PICTURES it also saves it at desk size.
func judgeThemes(s rig.Screen, name string) {
	s.TB.Helper()
	for _, theme := range []string{"day", "red", "night"} {
		s.Must(s.SetTheme(theme))
		s.Judge(name + "-" + theme)
		if os.Getenv("PAGE_PICTURES") != "" {
			s.Must(s.Resize(1280, 740, false))
			s.Fits("desk-" + name + "-" + theme)
			s.Must(s.Resize(360, 740, true))
		}
	}
}

func firstObligation(t *testing.T, p rig.Person, containing string) string {
	t.Helper()
	var list wire.Obligations
	rig.Must(t, json.Unmarshal([]byte(p.Until(containing, "obligation", "list", "--json")), &list))
	return list.Obligations[0].ID
}

func TestEmergencyAndOrderStayInSight(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	a, b := sensingPhone(alice), sensingPhone(bob)
	bob.Run("send", "alice", "--ask-ack", "Hold at <b>CP1</b> until 0600")
	a.Shows("#open", "Hold at <b>CP1</b>")
	alice.Run("inbox", "list", "bob", "--read")
	a.Reload()
	a.Shows("#open", "To acknowledge")
	bob.Run("object", "put", "sos", "--kind", "emergency", "--label", "Man down", "46.95,7.44")
	a.Must(a.Click("#alert-open"))
	a.Shows("#map-alarms", "on my way")
	judgeThemes(a, "open-map")
	for _, screen := range []string{"people", "files", "more", "mesh", "status", "settings", "chats"} {
		a.Must(a.Go("#/" + screen))
		a.Shows(`#shell[data-screen="`+screen+`"] #open`, "EMERGENCY bob")
	}

	t.Log("the sender sees each kind of answer")
	a.Must(a.Click("#open-show"))
	judgeThemes(a, "open-list")
	a.Tap("#open-list button", "Message")
	a.Must(a.Fill("#answer-text", "Can you walk?"))
	a.Judge("open-write")
	a.Must(a.Click("#answer-send"))
	b.Shows("#own-bar", "alice: sent a message")
	b.Must(b.Click("#alert-open"))
	b.Must(b.WaitMessage("Can you walk?"))
	a.Must(a.Click("#open-show"))
	a.Must(a.Click(`#open-list [data-focus="call"]`))
	b.Shows("#own-bar", "alice: called")
	a.Shows(".call-screen #open", "You have called")
	a.Fits("open-call")
	b.Must(b.Click("#call-decline"))
	a.Lacks("dialog", "")
	a.Must(a.Click("#open-show"))
	a.Tap("#open-list button", "on my way")
	a.Shows("#open-list", "Taken by alice")
	b.Shows("#own-bar", "Taken by alice")
	judgeThemes(b, "open-answered")
	alice.Run("obligation", "answer", firstObligation(t, alice, "Man down"), "Two minutes")
	bob.Has("alice", "Two minutes")
	bob.Run("inbox", "list", "alice", "--read")
	bob.Until("alice: coming", "obligation", "list")

	t.Log("a locked screen has counts and no names")
	alice.Run("send", "bob", "--ask-ack", "Stay where you are")
	b.Must(b.Go("#/more"))
	b.Tap("#more-watch", "")
	b.Tap("#watch-toggle", "")
	rig.Eval[bool](b, `(async (headers) => {
		await fetch('/v1/watch', {method: 'PUT', headers});
		return (await fetch('/v1/session/lock', {method: 'POST', headers})).ok;
	})({'X-Outrider': '1', 'Content-Type': 'application/json'})`)
	b.Shows("#watch-open", "To acknowledge: 1")
	b.Shows("#lock-own-bar", "Answers: 1")
	if got := rig.Eval[string](b, `document.body.textContent.match(/alice|Stay where/)?.[0] ?? ''`); got != "" {
		t.Errorf("the locked page contains %q, want no name or text", got)
	}
	judgeThemes(b, "open-locked")

	t.Log("the end is heard and seen")
	a.Tap("#open-list button", "Acknowledge")
	a.Lacks("#open-list", "Hold at")
	rig.Eval[int](a, `felt.rhythms.length = 0`)
	bob.Run("object", "delete", "sos")
	a.Shows("#open", "Emergency ended")
	a.Must(a.Wait("the signal of the end", `felt.rhythms.includes(5)`))
	a.Judge("open-ended")
	a.Tap(`#open-list [data-kind="ended"] button`, "Dismiss")
	a.Lacks("#open, dialog", "")
}

// The shortest time that a policy can set is a minute, which this test spends idle.
func TestUnconfirmedMessageAlertsOnce(t *testing.T) {
	t.Parallel()
	alice, bob := rig.Two(t)
	alice.Admin("config", "push", "default", "--confirm-within", "1m")
	alice.Run("group", "create", "Convoy", "bob")
	a, idle := sensingPhone(alice), bob.Phone()
	a.Must(a.OpenChat("Convoy"))
	alice.Run("send", "group:Convoy", "-p", "flash", "Move to RP")
	idle.Shows("#alert", "Move to RP")
	a.Shows("#open", "bob: on the phone, not read")
	a.Judge("open-unconfirmed")
	firstObligation(t, alice, `"alerted"`)
	a.Shows("#open", "FLASH overdue")
	judgeThemes(a, "open-overdue")
	if got := rig.Eval[int](a, `felt.tones`); got != 1 {
		t.Errorf("got %d tones, want 1", got)
	}
	a.Must(a.Wait("the alert for ntfy and the lock screen", `fetch('/v1/watch', {method: 'PUT', headers: {'X-Outrider': '1', 'Content-Type': 'application/json'}})
		.then((r) => r.json()).then((w) => w.alerts.some((alert) => alert.kind === 'UNCONFIRMED'))`))

	a.Reload()
	a.Must(a.Click("#open-show"))
	a.Shows("#open-list", "Move to RP")
	a.Judge("open-missing")
	a.Tap("#open-list button", "Dismiss")
	a.Lacks("#open, dialog", "")
	if got := rig.Eval[int](a, `felt.tones + felt.rhythms.length`); got != 0 {
		t.Errorf("got %d signals after a reload, want 0", got)
	}

	alice.Run("send", "bob", "-p", "immediate", "Radio check")
	a.Shows("#open", "IMMEDIATE unconfirmed")
	alice.Run("obligation", "dismiss", firstObligation(t, alice, "Radio check"))
	a.Lacks("#open", "")
}
