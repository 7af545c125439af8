package pocket

import (
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"outrider/mesh/identity"
	"outrider/node/chat"
	"outrider/node/chat/users"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/obligations"
)

type endingSession struct {
	httpd.Session
	ended chan struct{}
}

func (s endingSession) Ended() <-chan struct{} { return s.ended }

type countedLogins struct {
	httpd.Logins
	session endingSession
	checks  atomic.Int32
}

func (l *countedLogins) AdmitApp(*httpd.Request, string, func(httpd.Caller, string, string) error) (httpd.Caller, error) {
	l.checks.Add(1)
	return httpd.Caller{Session: l.session}, nil
}

func TestSubscriptionSleepsUntilAnEvent(t *testing.T) {
	var user identity.UserID
	for name, event := range map[string]func(*Service, endingSession){
		"call":   func(s *Service, _ endingSession) { s.CallChanged() },
		"clock":  func(s *Service, _ endingSession) { s.ConditionsChanged() },
		"logout": func(_ *Service, session endingSession) { close(session.ended) },
		"policy": func(s *Service, _ endingSession) { s.Update(user, chat.Update{Kind: chat.UpdatePolicy}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := New(Deps{
				Now: time.Now, Ringing: func(identity.UserID) []string { return nil },
				Obligations: obligations.Service{Session: func(identity.UserID) (*users.Session, bool) { return nil, false }},
			})
			in := s.alerts.inboxOf(user)
			in.causes, in.read = map[string]string{}, time.Now()
			logins := &countedLogins{session: endingSession{ended: make(chan struct{})}}
			r := &httpd.Request{Request: httptest.NewRequestWithContext(t.Context(), "GET", "/", nil), Logins: logins}
			go s.subscribe(t.Context(), r, []*topic{{}}, func(ntfyEvent) error { return nil })
			time.Sleep(rereadAfter / 2) // virtual time, in which polling would show
			idle := logins.checks.Swap(0)
			event(s, logins.session)
			time.Sleep(lookEvery) // virtual time: the longest delay allowed
			synctest.Wait()
			if woken := logins.checks.Load(); idle != 2 || woken != 1 {
				t.Errorf("%s: got %d checks before and %d after, want 2 and 1", name, idle, woken)
			}
		})
	}
}

type lockedLogins struct{ countedLogins }

func (l *lockedLogins) AdmitApp(_ *httpd.Request, _ string, allow func(httpd.Caller, string, string) error) (httpd.Caller, error) {
	l.checks.Add(1)
	_ = allow(httpd.Caller{Kind: httpd.Member}, "id", "ntfy en")
	return httpd.Caller{}, chat.ErrLocked
}

func TestPausedSubscriptionSleepsUntilALogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(Deps{Now: time.Now, OffBy: func(identity.UserID, string) string { return "" }})
		logins := new(lockedLogins)
		r := &httpd.Request{Request: httptest.NewRequestWithContext(t.Context(), "GET", "/", nil), Logins: logins}
		go s.subscribe(t.Context(), r, []*topic{{}}, func(ntfyEvent) error { return nil })
		time.Sleep(70 * time.Second) // virtual time, in which the backoff reaches its limit
		idle := logins.checks.Swap(0)
		s.ConditionsChanged()
		time.Sleep(lookEvery) // virtual time: the longest delay allowed
		synctest.Wait()
		if woken := logins.checks.Load(); idle != 7 || woken != 1 {
			t.Errorf("got %d checks before and %d after, want 7 and 1", idle, woken)
		}
	})
}

func TestPendingConfirmationIsADeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAlerts(time.Now, nil, obligations.Service{})
		in := a.inboxOf(identity.UserID{})
		in.read = time.Now()
		in.due = map[string]time.Time{"m": time.Now().Add(7 * time.Second)}
		if got := a.stableFor(identity.UserID{}); got != 7*time.Second {
			t.Errorf("got a sleep of %v, want 7s", got)
		}
	})
}
