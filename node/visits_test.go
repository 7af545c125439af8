package node

import (
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"outrider/field-tests/tier"
	"outrider/field-tests/wait"
	"outrider/node/api/wire"
)

func (r *running) tryVisit(name, password string) (s wire.Session, err error) {
	return s, r.ask("POST", "/v1/linking/visit", wire.Login{User: name, Password: password}, &s)
}

// visit logs a visitor in, and waits for the history.
func (r *running) visit(name, password string) (status wire.LinkStatus) {
	r.t.Helper()
	s, err := r.tryVisit(name, password)
	r.must(err)
	r.token = s.Token
	wait.Until(r.t, "the history", func() bool {
		r.must(r.ask("GET", "/v1/linking", nil, &status))
		return status.Incoming == wire.LinkDone
	})
	return status
}

// visitingNodes has alice at a, who has ended all her sessions there, with a text from bob at b.
func visitingNodes(t *testing.T, options map[string]string) (s *squad, a, b *running) {
	s, a, b = linkingNodes(t)
	b.awaitState(b.send(s.alice, "before").ID, "delivered")
	_, err := b.tryVisit(aliceName, alicePassword)
	wantCode(t, err, "visits_off")
	options["visits"] = "on"
	a.setOptions(options)
	wait.Until(t, "the policy", func() bool {
		var screen wire.LoginScreen
		return b.ask("GET", "/v1/login", nil, &screen) == nil && screen.Visits
	})
	a.must(a.ask("POST", "/v1/lock", nil, nil))
	return s, a, b
}

func TestAVisitorGetsADeviceThatExpiresAndNoKey(t *testing.T) {
	t.Parallel()
	s, a, b := visitingNodes(t, map[string]string{})
	bob := b.token
	status := b.visit(strings.ToUpper(aliceName), alicePassword)
	if left := time.Until(status.VisitEnds.Time); left < 167*time.Hour || left > 169*time.Hour {
		t.Errorf("the visit has %v left, want a week", left)
	}
	b.await("before")
	b.awaitState(b.send(templateBob.User, "from the other truck").ID, "delivered")
	a.wantOpen(s.alice, false)
	for path, body := range map[string]any{
		"/v1/recovery": wire.Password{Password: alicePassword}, "/v1/linking/code": nil, "/v1/password": wire.NewPassword{Old: alicePassword, Password: bobPassword},
	} {
		wantError(t, b.ask("POST", path, body, nil), nil, "only visiting")
	}
	b.visit(aliceName, alicePassword) // makes no third device
	if list := b.awaitCredentials(s.alice, "token token device device"); slices.ContainsFunc(list, func(c wire.Credential) bool { return c.Linked }) {
		t.Error("the visited node can end the device at home")
	}

	a.login(s.alice, alicePassword)
	list := a.awaitCredentials(s.alice, "token device device")
	visit := list[slices.IndexFunc(list, func(c wire.Credential) bool { return c.Linked })]
	var users struct{ Announcements []wire.Announcement }
	a.must(a.ask("GET", "/v1/users", nil, &users))
	if len(users.Announcements) != 1 || users.Announcements[0].ID != visit.ID {
		t.Errorf("announcements = %+v, want the visit's device", users.Announcements)
	}
	a.must(a.ask("DELETE", "/v1/credentials/"+visit.ID, nil, nil))
	wait.Until(t, "the visit to end", func() bool {
		err := b.ask("GET", "/v1/session", nil, nil)
		return err != nil && strings.Contains(err.Error(), "visit_ended")
	})
	wantCode(t, b.tryPassword(aliceName, alicePassword), "bad_password") // so the web app visits again

	b.visit(aliceName, alicePassword)
	alice := b.token
	b.token = bob
	b.awaitState(b.send(s.alice, "after").ID, "delivered")
	b.token = alice
	wait.Until(t, "the text for the new visit", func() bool { return slices.Contains(b.texts(), "after") })
}

func TestAVisitBecomesAHomeByLinkOrRecoverySheet(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	for name, settle := range map[string]func(a, b *running){
		"link": func(a, b *running) { b.must(b.link(a.linkCode(), alicePassword)) },
		"sheet": func(a, b *running) {
			var sheet wire.Sheet
			var session wire.Session
			a.must(a.ask("POST", "/v1/recovery", wire.Password{Password: alicePassword}, &sheet))
			b.must(b.ask("POST", "/v1/recovery/restore", wire.Restore{Words: sheet.Words, Password: alicePassword}, &session))
			b.token = session.Token
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, a, b := visitingNodes(t, map[string]string{})
			b.visit(aliceName, alicePassword)
			a.login(s.alice, alicePassword)
			settle(a, b)
			b.await("before")
			b.must(b.ask("POST", "/v1/recovery", wire.Password{Password: alicePassword}, &wire.Sheet{}))
			var status wire.LinkStatus
			if b.must(b.ask("GET", "/v1/linking", nil, &status)); !status.VisitEnds.IsZero() {
				t.Errorf("the user is still a visitor until %v", status.VisitEnds)
			}
		})
	}
}

// A failed visit takes 45 s, so the guesses are made at once.
func TestRemoteGuessesRevealNoNamesAndLockNothing(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	s, a, b := visitingNodes(t, map[string]string{"lockout-after": "3", "erase-after": "4"})
	names := append(slices.Repeat([]string{aliceName}, 5), bobName, "nobody") // elsewhere, here, nowhere
	answers := make([]string, len(names))
	var guesses sync.WaitGroup
	for i, name := range names {
		guesses.Go(func() {
			began := time.Now()
			_, err := b.tryVisit(name, "not the password")
			if took := time.Since(began); err == nil || took < 45*time.Second {
				t.Errorf("%s: got %v after %v, want a refusal after 45 s", name, err, took)
				return
			}
			answers[i] = err.Error()
		})
	}
	guesses.Wait()
	if len(slices.Compact(answers)) != 1 {
		t.Errorf("the answers differ: %q", answers)
	}
	a.login(s.alice, alicePassword)
	a.await("before")
	_, err := b.tryVisit(aliceName, alicePassword)
	wantCode(t, err, "bad_password") // the limit is reached
}
