package linking

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"outrider/field-tests/browser"
	"outrider/field-tests/browser/rig"
	"outrider/field-tests/scenario"
)

func loginScreen(t *testing.T, at rig.Person) rig.Screen {
	s := rig.Window(t, browser.PageOptions{Width: 360, Height: 740, Mobile: true})
	s.Must(s.Open(at.PageURL()))
	return s
}

func TestAPersonVisitsAnotherNode(t *testing.T) {
	alice, bob := rig.Two(t)
	alice.Admin("config", "push", "default", "--visits", "on")
	alice.Run("send", "bob", "meet at the bridge")
	bob.Has("alice", "meet at the bridge")
	bob.Until("SEES THEIR PASSWORD", "policy", "list")
	bob.Run("logout")

	s := loginScreen(t, alice)
	if err := s.Login("bob", "a slip of the finger"); err == nil || !strings.Contains(err.Error(), "is being asked") {
		t.Fatalf("the login says: %v", err)
	}
	s.Judge("visit-asking")
	s.Must(s.Fill("#login-password", scenario.UserPassword))
	s.Tap("#login-submit", "")
	s.Shows("#offer-visit", "You are a visitor")
	s.Shows("#chat-list", "meet at the bridge")
	s.Judge("visit-chats")
	s.Must(s.OpenChat("alice"))
	s.Must(s.Send("I am in your truck"))
	alice.Has("bob", "I am in your truck")

	bob.Phone().Shows("#announcements", "")
}

func TestRecoveryIsPreparedFromAPhone(t *testing.T) {
	alice, bob := rig.Two(t)
	s := bob.Phone()
	s.Tap("#offer-sheet-open", "")
	s.Shows("#door-own", "")
	s.Must(s.Fill("#door-own", scenario.UserPassword))
	s.Tap("#door-sheet-form-submit", "")
	s.Shows("#door-sheet li", "")
	words := rig.Eval[string](s, `[...document.querySelectorAll('#door-sheet li')].map((li) => li.textContent).join(' ')`)

	t.Log("a second admin")
	sheet := filepath.Join(t.TempDir(), "root.txt")
	alice.Admin("admin", "sheet", "--out", sheet)
	s.Must(s.Open(bob.PageURL() + "admin/"))
	s.Tap("#new-admin", "")
	s.Shows("#door-root-words", "")
	s.Must(s.Fill("#door-root-words", string(must(os.ReadFile(sheet)))))
	choosePassword := func(s rig.Screen, password string) {
		s.Must(s.Fill("#door-password", password))
		s.Must(s.Fill("#door-again", password))
		s.Tap("#door-form-submit", "")
	}
	s.Judge("new-admin")
	choosePassword(s, scenario.AdminPassword)
	s.Shows("#door-admin-made", "")
	alice.Poll("two full admins", func() (bool, error) {
		return strings.Count(alice.Run("--json", "admin", "list"), `"role":"full"`) == 2, nil
	})

	t.Log("a failed login at another node leads to the sheet")
	bob.Kill()
	s = loginScreen(t, alice)
	if err := s.Login("bob", scenario.UserPassword); err == nil || !strings.Contains(err.Error(), "recovery sheet") {
		t.Fatalf("the login says: %v", err)
	}
	s.Tap("#login-sheet", "")
	s.Shows("#door-sheet-words", "")
	s.Must(s.Fill("#door-sheet-words", words))
	choosePassword(s, scenario.UserPassword)
	s.Shows("#shell", "")
}
