package api

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/identity/access"
	"outrider/node/internal/identity/credentials"
	"outrider/offline/typed"
)

// logins serves the endpoints that log users in and out and lock their keys. Every check of a
// password or code goes through Attempt, which limits its rate.
type logins struct {
	attempts
	chat     Chat
	hub      *Hub
	sessions *sessions
	callers  callers
	shut     func(identity.UserID) // Config.Shut: drops a user's keys where something else, such as a TAK client, has them open

	tokens   *apiTokens    // nil without Config.Tokens
	browsers *browsers     // remembered browser sessions; nil without Config.Tokens
	guard    *access.Guard // nil without Config.Guard
}

func newLogins(cfg Config) *logins {
	l := &logins{chat: cfg.Chat, hub: cfg.Hub, attempts: attempts{listen.NewGuesses(cfg.Now)}, shut: cfg.Shut, guard: cfg.Guard}
	idle, limit := cfg.SessionIdle, cfg.SessionLimit
	if idle <= 0 {
		idle = defaultIdle
	}
	if limit <= 0 {
		limit = defaultAbsolute
	}
	l.sessions = newSessions(cfg.Now, idle, limit, l.lockUser)
	l.sessions.lock, l.sessions.old = cfg.PageLock, cfg.OldDevice
	if l.guard != nil {
		l.guard.OnRefusal(l.sessions.refuse)
	}
	if cfg.Tokens != nil {
		l.tokens = newAPITokens(*cfg.Tokens, l.sessions, l.hub, l.attempts, l.guard)
		l.browsers = newBrowsers(l.tokens, l.guard, cfg.Log)
	}
	l.callers = callers{sessions: l.sessions, standing: cfg.Standing, tokens: l.tokens, browsers: l.browsers, asked: cfg.BrowserAsked}
	return l
}

func (l *logins) add(m *router) {
	m.Handle("POST /v1/session", httpd.Public, l.login).Describe(httpd.Doc{
		Summary: "Log in", Request: wire.Login{}, Response: wire.Session{}, Status: 201,
		Text: "`user` is the name or id of a user of this node. Here and wherever a name is taken, case and Unicode form do not " +
			"matter. Among users with the same name, `password` decides; `409 ambiguous` if that is the same too.\n\n" +
			"The response has `user_id`, `name`, `expires` and `token`. A browser (a request with `Origin`) gets a cookie in " +
			"place of `token`. `revoked` is the time at which the user's certificates were revoked, if they were: the user " +
			"can read what is on this node, but no node accepts the user's messages.",
	})
	m.Handle("GET /v1/session", httpd.Users, l.session).Describe(httpd.Doc{
		Summary: "Get your session", Response: wire.Session{},
		Text: "Returns the same as a login, without `token`.",
	})
	m.Handle("DELETE /v1/session", httpd.Users, l.logout).Describe(httpd.Doc{
		Summary: "Log out",
		Text:    "When a user's last session ends, the node locks the user's keys.",
	})
	m.Handle("POST /v1/lock", httpd.Users, l.lockOwn).Describe(httpd.Doc{
		Summary: "Lock your keys", Response: wire.Locked{},
		Text: "Ends all sessions of the user and locks the user's keys. TAK clients are locked out too, until the next login or " +
			"the node's next start. Returns `locked`, a list of `id` and `name`.",
	})
	m.Handle("POST /v1/lock/all", httpd.Operator, l.lockAll).Describe(httpd.Doc{
		Summary: "Lock the keys of all users", Response: wire.Locked{},
		Text: "Does the same as `POST /v1/lock` for all users of the node.",
	})
	if l.guard != nil {
		m.Handle("POST /v1/session/lock", httpd.Users, l.sessions.lockPage).Describe(httpd.Doc{
			Summary: "Lock a browser's session",
			Text: "Locks the session as inactivity does. The web app calls it whenever the user leaves it, if the session has " +
				"`reauthenticate`.",
		})
	}
	if l.tokens != nil {
		m.Handle("POST /v1/tokens", httpd.Member, l.tokens.create).Describe(httpd.Doc{
			Summary: "Create an API token", Request: wire.NewAPIToken{}, Response: wire.APIToken{}, Status: 201,
			Text: "Takes `label`, `scope` (such as `read send`) and `password`. Returns the credential with its `token`, which is " +
				"shown only once. `409 wrong_state` if the label is taken or the user has 8 tokens.",
		})
		l.browsers.add(m)
	}
}

// login is POST /v1/session.
func (l *logins) login(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.Login
	if err := httpd.SecretBody(r, &in); err != nil {
		return err
	}
	if in.User == "" || len(in.User) > httpd.MaxName || in.Password == "" || len(in.Password) > httpd.MaxPassword {
		return httpd.BadRequest("user must have 1 to %d bytes and password 1 to %d", httpd.MaxName, httpd.MaxPassword)
	}
	var u User
	err := l.Attempt(r, typed.NameKey(in.User), "too many attempts to log in", func() (err error) {
		u, err = l.chat.Login(r.Context(), in.User, []byte(in.Password))
		return err
	})
	if errors.Is(err, chat.ErrPassword) { // the same for every name, so that it reveals none
		f := apierr.Classify(err)
		f.Hint += "; an account on another node must first be linked to this one, in the web app"
		return f
	}
	if err != nil {
		return err
	}
	l.Start(w, r, u)
	return nil
}

// attempts applies the rate limit for wrong passwords and codes.
type attempts struct{ guesses *listen.Guesses }

// Attempt calls check, which verifies a password or code, under the rate limit. The target
// names the account or secret that is being guessed. If the limit is reached, Attempt does not
// call check, and returns a 429 error with limitMessage.
func (a attempts) Attempt(r *httpd.Request, target, limitMessage string, check func() error) (err error) {
	wait := a.guesses.Try(r.Request, target, func() listen.Outcome {
		err = check()
		switch {
		case err == nil:
			return listen.Right
		case errors.Is(err, chat.ErrPassword) || errors.Is(err, ErrCode) || errors.Is(err, ErrWords):
			return listen.Wrong
		}
		return listen.Unjudged
	})
	if wait > 0 {
		f := httpd.Fail(http.StatusTooManyRequests, "too_many_attempts", limitMessage, "wait as long as Retry-After says")
		f.RetryAfter = wait
		return f
	}
	return err
}

// Start creates a session for u and writes the 201 response: with a cookie for a browser, and
// with a token for other clients.
func (l *logins) Start(w http.ResponseWriter, r *httpd.Request, u User) {
	token, ses := l.sessions.create(u)
	v := listen.From(r.Request)
	v.Vouch()
	r.User = ses.id // for the event log
	l.hub.open(ses.id)
	if !v.Operator {
		l.sessions.noteSource(ses, listen.Source(r.Request))
	}
	browser := !v.Operator && r.Header.Get("Origin") != ""
	if browser {
		l.sessions.endReplaced(r.Request)
		l.browsers.forgetReplaced(r.Request)
		l.sessions.markAsBrowser(ses)
		l.sessions.bindToHolder(ses, holderOf(r.Request))
	}
	out := l.view(ses)
	if at := u.Self().Revoked; !at.IsZero() {
		out.Revoked = wire.At(at)
	}
	if browser {
		// A browser gets only a cookie, so that its scripts never see the token.
		http.SetCookie(w, sessionCookie(r.Request, token, int(l.sessions.limit/time.Second)))
		l.markBrowser(w, r, ses.id)
	} else {
		out.Token = token
	}
	httpd.WriteJSON(w, http.StatusCreated, out)
}

// Enter logs in a user whose password was just set, and writes the response as Start does. The
// user's earlier sessions and API tokens end.
func (l *logins) Enter(w http.ResponseWriter, r *httpd.Request, user identity.UserID, password string) error {
	u, err := l.loginAfresh(r, user, password)
	if err != nil {
		return err
	}
	l.Start(w, r, u)
	return nil
}

// loginAfresh ends a user's sessions and API tokens, and unlocks the keys again.
func (l *logins) loginAfresh(r *httpd.Request, user identity.UserID, password string) (User, error) {
	l.sessions.endUser(user, nil)
	if l.tokens != nil {
		if _, err := credentials.SignOut(l.tokens.store, user); err != nil {
			return nil, err
		}
	}
	return l.chat.Login(r.Context(), user.String(), []byte(password))
}

// session is GET /v1/session.
func (l *logins) session(w http.ResponseWriter, r *httpd.Request) error {
	out := l.view(sessionOf(r))
	out.Name = r.Session.Self().Name
	httpd.WriteJSON(w, http.StatusOK, out)
	return nil
}

func (l *logins) view(ses *session) wire.Session {
	out := wire.Session{UserID: ses.id.String(), Name: ses.name, Expires: wire.At(ses.expires)}
	out.Remembered = l.sessions.rememberedAs(ses) != ""
	out.Phone = l.sessions.isPhone(ses)
	if out.Phone && l.guard != nil {
		out.Store = l.guard.PhoneStore(ses.id)
	}
	out.Reauthenticate = l.guard != nil && l.guard.Rules(ses.id).Reauthenticate
	if left, ok := l.sessions.timeUntilLock(ses); ok {
		s := int64(max(0, left) / time.Second)
		out.LockInS = &s
	}
	return out
}

// logout is DELETE /v1/session.
func (l *logins) logout(w http.ResponseWriter, r *httpd.Request) error {
	l.sessions.end(sessionOf(r))
	l.sessions.endLocked(r.User)
	http.SetCookie(w, sessionCookie(r.Request, "", -1))
	w.WriteHeader(http.StatusNoContent)
	return nil
}

// lockUser runs when a user's last session has ended.
func (l *logins) lockUser(id identity.UserID) {
	l.hub.close(id)
	l.chat.Lock(id)
}

// lock ends all sessions of the given users, or of all users if none is given. It also drops
// their keys where something else, such as a TAK client, has them open. It returns the users
// who were unlocked.
func (l *logins) lock(only ...identity.UserID) []wire.Person { return l.lockFor(errLocked, only...) }

// lockFor is like lock, but later requests with one of the ended sessions fail with the error reason.
func (l *logins) lockFor(reason error, only ...identity.UserID) []wire.Person {
	selected := func(id identity.UserID) bool { return len(only) == 0 || slices.Contains(only, id) }
	all := l.sessions.all(func(s *session) bool {
		if selected(s.id) {
			l.sessions.remember(s, reason)
		}
		return selected(s.id)
	})
	locked := []wire.Person{}
	var ids []identity.UserID
	for _, h := range l.chat.Hosted() {
		if h.Unlocked && selected(h.User) {
			ids = append(ids, h.User)
			locked = append(locked, wire.Person{ID: h.User.String(), Name: h.Name})
		}
		if selected(h.User) {
			l.browsers.forgetUser(h.User, nil)
		}
	}
	for _, ses := range all {
		l.sessions.end(ses)
	}
	if l.shut != nil {
		for _, id := range ids {
			l.shut(id)
		}
	}
	return locked
}

// lockOwn is POST /v1/lock.
func (l *logins) lockOwn(w http.ResponseWriter, r *httpd.Request) error {
	l.lock(r.User)
	http.SetCookie(w, sessionCookie(r.Request, "", -1))
	httpd.WriteJSON(w, http.StatusOK, wire.Locked{Locked: []wire.Person{{ID: r.User.String(), Name: sessionOf(r).name}}})
	return nil
}

// lockAll is POST /v1/lock/all.
func (l *logins) lockAll(w http.ResponseWriter, _ *httpd.Request) error {
	httpd.WriteJSON(w, http.StatusOK, wire.Locked{Locked: l.lock()})
	return nil
}

// Unlock checks the password of user under the rate limit, and unlocks the user's keys.
func (l *logins) Unlock(r *httpd.Request, user identity.UserID, password string) (u User, err error) {
	err = l.Attempt(r, user.String(), "too many attempts to log in", func() (err error) {
		u, err = l.chat.Login(r.Context(), user.String(), []byte(password))
		return err
	})
	return u, err
}

// MayChangePassword returns an error if a policy forbids user to change the password.
func (l *logins) MayChangePassword(user identity.UserID) error {
	if l.guard == nil {
		return nil
	}
	return l.guard.MayChangePassword(user)
}

// ByCookie reports whether r presents its session token in a cookie.
func (*logins) ByCookie(r *httpd.Request) bool {
	_, byCookie := tokenOf(r.Request)
	return byCookie
}
