package capture

import (
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
)

func TestConfirmationWorksOnceForOneUserAndMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c confirmations
		ann, ben := identity.UserID{1}, identity.UserID{2}
		check := func(what string, user identity.UserID, secret string, want bool) {
			t.Helper()
			if got := c.redeem(user, secret); got != want {
				t.Errorf("%s: redeem = %v, want %v", what, got, want)
			}
		}
		check("none issued", ann, "", false)
		secret := c.issue(ann)
		check("another user", ben, secret, false)
		check("first use", ann, secret, true)
		check("replay", ann, secret, false)
		secret = c.issue(ann)
		check("guess", ann, "x", false)
		check("after a guess", ann, secret, false)
		secret = c.issue(ann)
		time.Sleep(confirmWithin + time.Second)
		check("late", ann, secret, false)
	})
}

func FuzzParsePage(f *testing.F) {
	seed, _ := identity.Marshal(storedPage{Name: "a.local", Key: []byte{0x30, 0}, Certs: [][]byte{{0x30, 0}}})
	f.Add(seed)
	f.Fuzz(func(t *testing.T, raw []byte) {
		if certs, _, err := parsePage(raw); err == nil && len(certs) == 0 {
			t.Error("got neither a certificate nor an error, want one of them")
		}
	})
}
