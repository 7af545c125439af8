package node

import (
	"io"
	"net/http"
	"os"
	"testing"
	"time"

	"outrider/field-tests/idp"
	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

func (r *running) tryPassword(who, password string) error {
	return r.ask("POST", "/v1/session", wire.Login{User: who, Password: password}, nil)
}

func (r *running) suspension(verb string, names ...string) error {
	return r.ask("POST", "/v1/admin/"+verb, wire.Suspension{Names: names, AdminPassword: adminPassword}, nil)
}

func (r *running) setOptions(options map[string]string) {
	r.t.Helper()
	r.mustPost("/v1/configs", wire.NewConfig{Group: "default", Settings: options, Push: true, AdminPassword: adminPassword})
}

func TestA10SuspensionClosesEveryWayInAndLosesNoMail(t *testing.T) {
	t.Parallel()
	s, link := newSquad(t)
	h, bob, cfg := s.join(joinRequest(link).Link, link.Password), link.User, withBridge(t)
	cfg.Gossip.Seeds, cfg.ATAK.ListenEnroll = s.settings().Gossip.Seeds, freeAddr(t)
	a, b := s.admin, up(t, h, cfg)
	b.awaitCredentials(s.alice, "device")
	a.login(s.alice, alicePassword)
	b.login(bob, bobPassword)
	a.awaitState(a.send(bob, "before").ID, "delivered")
	cert, code := b.takCertificate(bob, bobPassword), b.linkCode()
	var sheet wire.Sheet
	var invited wire.TAKInvitation
	b.must(b.ask("POST", "/v1/recovery", wire.Password{Password: bobPassword}, &sheet))
	b.must(b.ask("POST", "/v1/atak/devices/invite", wire.NewTAKClient{Password: bobPassword, Host: "127.0.0.1"}, &invited))
	client, err := b.connected(cert)
	b.must(err)
	defer client.Close()
	var token wire.APIToken
	b.must(b.ask("POST", "/v1/tokens", wire.NewAPIToken{Label: "bot", Scope: "read", Password: bobPassword}, &token))
	byToken := func() error {
		defer func(own string) { b.token = own }(b.token)
		b.token = token.Token
		return b.ask("GET", "/v1/conversations", nil, nil)
	}
	b.must(byToken())

	wantCode(t, a.suspension("suspend", aliceName, "nobody"), "not_found")
	a.must(a.suspension("suspend", bobName))
	b.wantUnlocked(bob, false)
	wantCode(t, b.ask("GET", "/v1/conversations", nil, nil), "suspended")
	wantCode(t, byToken(), "suspended")
	b.must(client.SetReadDeadline(time.Now().Add(time.Minute)))
	if _, err := io.Copy(io.Discard, client); os.IsTimeout(err) {
		t.Error("the TAK client stays connected")
	}
	waiting := a.send(bob, "meanwhile")
	a.awaitState(waiting.ID, "at-node")
	if enrolWith(t, invited) == http.StatusOK {
		t.Error("a TAK client enrols")
	}
	wantCode(t, a.link(code, bobPassword), "bad_code")
	for _, r := range []*running{a, b} {
		wantCode(t, r.ask("POST", "/v1/recovery/restore", wire.Restore{Words: sheet.Words, Password: carolPassword}, nil), "suspended")
	}

	b.must(b.down())
	b = up(t, reopened(t, h), cfg)
	wantCode(t, b.tryPassword(bobName, bobPassword), "suspended")
	wantCode(t, b.tryPassword(bobName, carolPassword), "bad_password")
	wantCode(t, b.ask("POST", "/v1/atak/clients", map[string]string{"name": bobName, "password": bobPassword, "host": "127.0.0.1"}, nil), "suspended")
	b.wantAdmitted(cert, false)

	a.must(a.suspension("resume", bobName))
	wait.NoError(t, "the token to work again", byToken)
	b.login(bob, bobPassword)
	b.await("before", "meanwhile")
	a.awaitState(waiting.ID, "delivered")
	b.wantAdmitted(cert, true)
}

func TestA16PasswordRules(t *testing.T) {
	t.Parallel()
	const short, plain, good = "Tr4ck-north-ridge", "track north ridge before dawn", "Track north ridge before 5"
	s, _ := newSquad(t)
	r := s.admin
	r.login(s.alice, alicePassword)
	var sheet wire.Sheet
	r.must(r.ask("POST", "/v1/recovery", wire.Password{Password: alicePassword}, &sheet))
	r.setOptions(map[string]string{"password-length": "20", "password-classes": "4"})
	code := r.code(carolName).Code
	for _, weak := range []string{short, plain} {
		wantCode(t, r.ask("POST", "/v1/password", wire.NewPassword{Old: alicePassword, Password: weak}, nil), "password_rule")
		wantCode(t, r.ask("POST", "/v1/recovery/restore", wire.Restore{Words: sheet.Words, Password: weak}, nil), "password_rule")
		wantCode(t, r.ask("POST", "/v1/codes/redeem", wire.RedeemedCode{Code: code, Password: weak}, nil), "password_rule")
	}
	r.must(r.ask("POST", "/v1/password", wire.NewPassword{Old: alicePassword, Password: good}, nil))
	r.mustPost("/v1/configs", wire.NewConfig{Group: "fixed", Members: []string{aliceName}, Settings: map[string]string{"password-change": "off"}, Push: true, AdminPassword: adminPassword})
	wantCode(t, r.ask("POST", "/v1/password", wire.NewPassword{Old: good, Password: good + "!"}, nil), "password_fixed")
	_, err := r.redeem(code, good, false)
	r.must(err)
	r.must(r.ask("POST", "/v1/password", wire.NewPassword{Old: good, Password: good + "!"}, nil))
}

func TestA16WrongPasswordsLockAndErase(t *testing.T) {
	t.Parallel()
	h, alice, _ := founded(t)
	cfg := withBridge(t)
	r := up(t, h, cfg)
	restart := func() { // also ends the delay between guesses
		r.must(r.down())
		h = reopened(t, h)
		r = up(t, h, cfg)
	}
	guess := func(times int) {
		t.Helper()
		for range times {
			wantCode(t, r.tryPassword(aliceName, bobPassword), "bad_password")
		}
	}
	r.login(alice, alicePassword)
	_, err := r.redeem(r.code(carolName).Code, carolPassword, false)
	r.must(err)
	r.awaitState(r.send(alice, "kept").ID, "delivered")
	r.setOptions(map[string]string{"lockout-after": "3"})
	guess(2)
	r.login(alice, alicePassword)
	var sheet wire.Sheet
	r.must(r.ask("POST", "/v1/recovery", wire.Password{Password: alicePassword}, &sheet))
	cert := r.takCertificate(alice, alicePassword)
	guess(2)
	restart()
	guess(1)
	wantCode(t, r.tryPassword(aliceName, alicePassword), "locked_out")
	wantCode(t, r.tryPassword(aliceName, bobPassword), "locked_out")
	r.wantAdmitted(cert, true)
	r.must(r.suspension("resume", aliceName))
	r.must(r.tryPassword(aliceName, alicePassword))

	r.setOptions(map[string]string{"lockout-after": "0", "erase-after": "3"})
	r.login(alice, alicePassword)
	guess(3)
	wantCode(t, r.ask("GET", "/v1/conversations", nil, nil), "keys_erased")
	restart()
	wantCode(t, r.tryPassword(aliceName, alicePassword), "keys_erased")
	_, err = h.Accounts.OpenKeys(t.Context(), alice, []byte(alicePassword))
	wantError(t, err, chat.ErrPassword)
	r.must(r.ask("POST", "/v1/recovery/restore", wire.Restore{Words: sheet.Words, Password: bobPassword}, nil))
	r.login(alice, bobPassword)
	r.await("kept")
	r.wantAdmitted(cert, false)
}

func (r *running) beginSignOn() (s wire.SignOn) {
	r.t.Helper()
	r.must(r.ask("POST", "/v1/sso/begin", struct{}{}, &s))
	return s
}

func (r *running) finishSignOn(s wire.SignOn, password string) (wire.Session, error) {
	var out wire.Session
	err := r.ask("POST", "/v1/sso/finish", wire.SignOnStep{ID: s.ID, Password: password}, &out)
	return out, err
}

func TestA15SingleSignOnWithOfflineGrace(t *testing.T) {
	tier.Needs(t, "oidc-provider")
	t.Parallel()
	provider, stop := idp.Start(t, "..")
	s, link := newSquad(t)
	h, cfg := s.join(joinRequest(link).Link, link.Password), s.settings()
	a, b := s.admin, up(t, h, cfg)
	signOn := func(r *running, name string) wire.SignOn {
		begun := r.beginSignOn()
		idp.SignIn(t, begun.URL, name)
		return begun
	}
	refused := func(r *running, s wire.SignOn, password, code string) {
		t.Helper()
		_, err := r.finishSignOn(s, password)
		wantCode(t, err, code)
	}
	wantCode(t, a.ask("POST", "/v1/sso/begin", struct{}{}, nil), "sso_off")
	a.setOptions(map[string]string{"sso-provider": provider, "sso-grace": "20m"})
	begun := a.beginSignOn()
	refused(a, begun, carolPassword, "sso_pending")
	idp.SignIn(t, begun.URL, "dana")
	refused(a, begun, carolPassword, "sso_closed")
	a.must(a.ask("POST", "/v1/network/admin/unlock", map[string]string{"admin_password": adminPassword}, nil))
	refused(a, begun, "short", "weak_password")
	session, err := a.finishSignOn(begun, carolPassword)
	a.must(err)
	dana, err := identity.ParseUserID(session.UserID)
	a.must(err)
	refused(a, begun, carolPassword, "sso_refused")
	refused(a, signOn(a, ""), carolPassword, "sso_refused")
	if _, err := a.finishSignOn(signOn(a, aliceName), alicePassword); err == nil {
		t.Fatal("the provider's user gets the name of a local one")
	}

	// The grace period goes along to a node that the user never signed on at.
	b.awaitCredentials(dana, "device")
	a.login(dana, carolPassword)
	b.login(link.User, bobPassword)
	b.awaitState(b.send(dana, "welcome").ID, "delivered")
	refused(b, signOn(b, "dana"), carolPassword, "sso_elsewhere")
	b.must(b.link(a.linkCode(), carolPassword))
	a.must(a.down())
	later := func(d time.Duration) {
		b.must(b.down())
		h = reopened(t, h)
		b = upWith(t, h, cfg, byBattery(d))
	}
	later(30 * time.Minute)
	wantCode(t, b.tryPassword("dana", carolPassword), "sso_required")
	b.must(b.tryPassword(bobName, bobPassword))
	begun = signOn(b, "dana")
	refused(b, begun, bobPassword, "bad_password")
	_, err = b.finishSignOn(begun, carolPassword)
	b.must(err)
	b.login(dana, carolPassword)

	stop()
	later(40 * time.Minute)
	wantCode(t, b.ask("POST", "/v1/sso/begin", struct{}{}, nil), "sso_unreachable")
	b.login(dana, carolPassword)
	b.await("welcome")
	later(time.Hour)
	wantCode(t, b.tryPassword("dana", carolPassword), "sso_required")
}
