package api

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/apitoken"
)

// browsers restores remembered sessions after a restart, with the same cookie, expiry and lock.
// Whatever else ends such a session erases its file. A nil browsers remembers nothing.
type browsers struct {
	tokens  *apiTokens
	table   *sessions
	guard   *access.Guard // may be nil
	started time.Time
	log     *slog.Logger

	saving sync.Mutex // keeps writes in order; guards session.saved
}

func newBrowsers(t *apiTokens, guard *access.Guard, log *slog.Logger) *browsers {
	b := &browsers{tokens: t, table: t.sessions, guard: guard, started: t.sessions.now(), log: log}
	b.table.erase, b.table.save = b.erase, b.save
	return b
}

func (b *browsers) add(m *router) {
	m.Handle("POST /v1/session/remember", httpd.Active, httpd.JSON(b.remember), httpd.PerItem("remember-browsers")).Describe(httpd.Doc{
		Summary: "Keep a browser's session across restarts", Request: wire.Remember{},
		Text: "Takes `password`, in a browser's session. The session then has `remembered`, and its cookie works after a " +
			"restart, with the same expiry and lock. Anything else that ends the session also erases its file. " +
			"`409 wrong_state` if the user has 8 such sessions.\n\n" +
			"With `phone`, the lock does not end the session. Unless the policy option `watch` is off, the locked page can " +
			"use `GET /v1/watch`, `PUT /v1/watch/emergency/{id}` and `PUT /v1/locations/live/position`, and log out. The " +
			"session then has `phone`, and `store` says how the phone may store messages: `plain`, `passphrase`, or absent " +
			"for not at all.",
	})
	m.Handle("DELETE /v1/session/remember", httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) {
		b.forget(sessionOf(r))
		return nil, nil
	})).Describe(httpd.Doc{
		Summary: "Forget this browser",
		Text:    "Makes the session an ordinary one again. So does a password change.",
	})
}

// forbiddenBy returns a security group, or "".
func (b *browsers) forbiddenBy(user identity.UserID) string {
	g := b.guard
	if g == nil {
		return ""
	}
	return cmp.Or(g.SetBy(user, "remember-browsers"), g.SetBy(user, "reauthenticate"))
}

func (b *browsers) mayWatch(user identity.UserID) bool {
	return b.guard == nil || b.guard.SetBy(user, "watch") == ""
}

func (b *browsers) remember(r *httpd.Request) (any, error) {
	var in wire.Remember
	if err := httpd.SecretBody(r, &in); err != nil {
		return nil, err
	}
	token, byCookie := tokenOf(r.Request)
	if !byCookie {
		return nil, httpd.BadRequest("only a browser's session can be remembered; a program uses an API token")
	}
	if group := b.forbiddenBy(r.User); group != "" {
		return nil, httpd.OptionOff("remember-browsers", group)
	}
	s := sessionOf(r)
	return nil, b.tokens.confirmed(r, in.Password, func() (id string, err error) {
		b.followClock(s)
		state := b.table.stateOf(s)
		state.Phone = in.Phone
		if id, err = b.tokens.store.Remember(r.Context(), r.User, in.Password, token, listen.Source(r.Request), state); err == nil {
			b.table.setRemembered(s, id, in.Phone)
		}
		return id, err
	})
}

// restore brings back the session of a cookie from before the restart, if it was remembered.
func (b *browsers) restore(r *http.Request, route string) error {
	token, byCookie := tokenOf(r)
	if b == nil || !byCookie || b.table.has(token) || httpd.RequirePrivate(&httpd.Request{Request: r}) != nil {
		return nil
	}
	b.tokens.mu.Lock()
	defer b.tokens.mu.Unlock()
	if b.table.has(token) { // a page returns with several requests at once
		return nil
	}
	grant, err := b.tokens.store.Verify(token)
	if err != nil || grant.Kind != wire.CredentialBrowser {
		return nil
	}
	s := b.sessionOf(token, grant)
	if s.holder.known && s.holder != holderOf(r) {
		return nil
	}
	b.followClock(s)
	if !b.table.resumable(s) || b.forbiddenBy(s.id) != "" {
		b.erase(grant.ID)
		return nil
	}
	if s.phone && !b.mayWatch(s.id) && b.table.isLocked(s) && route != logoutRoute && b.guard.Admit(s.id) == nil {
		return errPageLocked // it has no use for the keys
	}
	if s.user, err = b.tokens.unlock(r.Context(), grant.User, grant.Keys); errors.Is(err, apitoken.ErrInvalid) {
		return nil
	} else if err != nil && apierr.Classify(err).Status < http.StatusInternalServerError {
		return sessionEnded(err)
	} else if err != nil {
		return err
	}
	s.name, s.from = s.user.Self().Name, listen.Source(r)
	b.tokens.hub.open(s.id)
	b.table.insert(s)
	return nil
}

// sessionOf counts the time without input by the wall clock, but no less than the uptime: the clock may have restarted too.
func (b *browsers) sessionOf(token string, g apitoken.Grant) *session {
	now, was := b.table.now(), g.Browser
	s := &session{
		key: sha256.Sum256([]byte(token)), id: g.User, remembered: g.ID, saved: was, page: true, phone: was.Phone, left: was.Locked, ended: make(chan struct{}),
		used: now, expires: was.End(), created: now.Add(min(0, was.Expires.Sub(now)-b.table.limit)),
		input: now.Add(-max(now.Sub(was.Input), now.Sub(b.started))), confirmedEnd: was.ConfirmedEnd, unaged: !was.ConfirmedEnd.IsZero(),
	}
	if was.Watch {
		s.watch = b.started.Add(watchLease)
	}
	if was.Account != nil {
		s.holder = holder{true, *was.Account}
	}
	return s
}

// followClock applies the node's time to a session, if that time is confirmed.
func (b *browsers) followClock(s *session) {
	if confirmed, ok := b.tokens.store.ConfirmedTime(); ok {
		b.table.applyConfirmedTime(s, confirmed)
	}
}

// save counts a downtime that has become known, and writes a remembered session's state if it has changed enough.
func (b *browsers) save(s *session) {
	if b == nil || s == nil {
		return
	}
	b.followClock(s) // also if it was forgotten after its return
	if b.table.rememberedAs(s) == "" {
		return
	}
	if b.forbiddenBy(s.id) != "" {
		b.forget(s)
		return
	}
	b.table.allowAlerts(s, b.mayWatch(s.id))
	b.saving.Lock()
	defer b.saving.Unlock()
	state := b.table.stateOf(s)
	moved := max(state.Input.Sub(s.saved.Input).Abs(), state.ConfirmedEnd.Sub(s.saved.ConfirmedEnd).Abs())
	if state.Locked == s.saved.Locked && state.Watch == s.saved.Watch && moved < cmp.Or(b.table.lock/10, time.Hour) {
		return
	}
	s.saved = state
	if b.tokens.store.Update(b.table.rememberedAs(s), state) != nil && state.Locked {
		b.forget(s) // a restart must not unlock it
	}
}

// forget lets a session go on until the next restart.
func (b *browsers) forget(s *session) {
	if id := b.table.setRemembered(s, "", false); id != "" {
		b.erase(id)
	}
}

// forgetReplaced erases the file of a cookie that a new login overwrites. Its session may be resting.
func (b *browsers) forgetReplaced(r *http.Request) {
	token, byCookie := tokenOf(r)
	if b == nil || !byCookie {
		return
	}
	if grant, err := b.tokens.store.Verify(token); err == nil && grant.Kind == wire.CredentialBrowser && !b.table.has(token) {
		b.erase(grant.ID)
	}
}

// forgetUser ends a user's remembered sessions, but only forgets current, which may be nil.
func (b *browsers) forgetUser(user identity.UserID, current *session) {
	if b == nil {
		return
	}
	if current != nil {
		b.forget(current)
	}
	b.report(b.tokens.store.ForgetBrowsers(user))
}

func (b *browsers) erase(id string) { b.report(b.tokens.store.Erase(id)) }

func (b *browsers) report(err error) {
	if err != nil {
		b.log.Error("api: a remembered browser could not be erased; check the disk", "err", err)
	}
}

func (t *sessions) has(token string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byID[sha256.Sum256([]byte(token))] != nil
}

func (t *sessions) resumable(s *session) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	if t.idle(s, now) && !now.Before(s.watch) && !s.phone {
		t.remember(s, errPageLocked)
		return false
	}
	return t.timeLeft(s, now) > 0
}

// timeLeft returns the time until a session expires. The caller holds t.mu.
func (t *sessions) timeLeft(s *session, now time.Time) time.Duration {
	return t.limit - now.Sub(s.created)
}

// applyConfirmedTime dates a session's end by the node's confirmed time. The first call for a
// restored session ages it by the downtime that the machine's clock has missed. That includes
// input since the restart, which the lock would have prevented had the downtime been known.
func (t *sessions) applyConfirmedTime(s *session, confirmed time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	if s.unaged {
		missed := max(0, confirmed.Add(t.timeLeft(s, now)).Sub(s.confirmedEnd))
		s.created = s.created.Add(-missed)
		s.input = s.input.Add(-missed)
		s.unaged = false
	}
	s.confirmedEnd = confirmed.Add(t.timeLeft(s, now))
}

func (t *sessions) stateOf(s *session) apitoken.Browser {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	state := apitoken.Browser{
		Expires: now.Round(0).Add(t.timeLeft(s, now)), ConfirmedEnd: s.confirmedEnd,
		Input: now.Round(0).Add(s.input.Sub(now)), Locked: t.idle(s, now), Watch: t.onWatch(s, now), Phone: s.phone,
	}
	if s.holder.known {
		state.Account = new(s.holder.account)
	}
	return state
}

func (t *sessions) rememberedAs(s *session) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return s.remembered
}

func (t *sessions) setRemembered(s *session, id string, phone bool) (before string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before, s.remembered, s.phone = s.remembered, id, phone
	return before
}

// interrupt ends a session because the node stops or a phone is away. If it is remembered, it stays so.
func (t *sessions) interrupt(s *session) {
	t.save(s)
	t.setRemembered(s, "", false)
	t.end(s)
}
