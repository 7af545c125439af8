package tak

import (
	"strings"
	"testing"

	"outrider/field-tests/browser/rig"
)

func TestSessionsAreListedAndEndedInThePage(t *testing.T) {
	alice, _ := rig.Two(t)
	lost, s := alice.Phone(), alice.Phone()
	if list := alice.Run("user", "credentials"); strings.Count(list, "session") != 2 || !strings.Contains(list, "token (this one)") {
		t.Fatalf("the command lists:\n%s", list)
	}
	s.Tap(`[data-nav="more"]`, "")
	s.Tap(`a[href="#/devices"]`, "")
	s.Tap("#more-credentials", "Sessions and devices")
	s.Shows(`[data-kind="device"]`, "in use here")
	s.Judge("credentials")
	s.Tap(`[data-kind="session"] button`, "End")
	s.Tap("#credentials-confirm", "End")
	lost.Shows("#login-submit", "")
	alice.Run("inbox", "list")

	s.Tap("#credentials-all", "")
	s.Tap("#credentials-confirm", "Sign out")
	s.Shows("#login-submit", "")
	if out := alice.Run("user", "credentials", "alice", "--end-all"); !strings.Contains(out, "nothing to end") {
		t.Errorf("after the sign-out: %s", out)
	}
}
