package node

import (
	"errors"
	"fmt"
	"os"
	"testing"

	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/home"
	"outrider/store/vault"
)

// Who has the keystore of before and its password opens nothing that is here
// after the password was changed. All others still do: the user, the sheet, TAK
// clients, programs that are logged in.
func TestNewPasswordProtectsFromWhoKnowsTheOldOne(t *testing.T) {
	h, alice, _ := founded(t)
	r := up(t, h, withBridge(t))
	_, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	r.send(alice, "from before")
	cert := r.enrolled(aliceName, alicePassword)
	r.login(alice, alicePassword)
	r.await("from before")
	var sheet struct{ Words string }
	r.must(r.ask("POST", "/v1/recovery", map[string]string{"password": alicePassword}, &sheet))
	stolen, err := os.ReadFile(h.Path("users", alice.String(), home.Keystore))
	r.must(err)
	wantCode(t, r.ask("POST", "/v1/password", map[string]string{"old": alicePassword, "password": aliceName + aliceName + "12"}, nil), "weak_password")
	const password = "one that nobody saw"
	r.must(r.ask("POST", "/v1/password", map[string]string{"old": alicePassword, "password": password}, nil))
	r.await("from before") // the session goes on
	r.must(r.down())

	old, err := chat.OpenKeys(t.Context(), alice, []byte(alicePassword), stolen)
	r.must(err)
	if v, err := (vault.Options{}).Open(h.Path("users", alice.String(), home.Vault), old.KEK); !errors.Is(err, vault.ErrWrongKey) {
		t.Fatalf("the vault opens with the keystore and the password of before: %v %v", v, err)
	}

	h = reopened(t, h)
	r = up(t, h, r.cfg)
	conn, err := r.connected(cert)
	r.must(err)
	r.wantOpen(alice, true)
	wantCode(t, r.ask("POST", "/v1/session", map[string]string{"user": alice.String(), "password": alicePassword}, nil), "bad_password")
	r.login(alice, password)
	r.await("from before")

	conn.Close()

	var s struct{ Token string }
	r.must(r.ask("POST", "/v1/recovery/restore", map[string]string{"words": sheet.Words, "password": "once more another"}, &s))
	r.token = s.Token
	r.await("from before")
	r.must(r.ask("POST", "/v1/password", map[string]any{"old": "once more another", "password": password, "end_sheet": true}, nil))
	wantCode(t, r.ask("POST", "/v1/recovery/restore", map[string]string{"words": sheet.Words, "password": "once more another"}, &s), "exists")
	r.must(r.down())
}

// wantOpen waits until a user's keys are open, or closed.
func (r *running) wantOpen(user identity.UserID, want bool) {
	r.t.Helper()
	wait.NoError(r.t, fmt.Sprintf("the keys to be open: %v", want), func() error {
		var s struct {
			Users []struct {
				ID       identity.UserID
				Unlocked bool
			}
		}
		err := r.do("GET", "/v1/status", nil, &s)
		for _, u := range s.Users {
			if err == nil && u.ID == user && u.Unlocked != want {
				err = errors.New("they are not")
			}
		}
		return err
	})
}
