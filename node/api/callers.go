package api

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/console"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Standing is what the network says about a user now. It decides which routes they may use.
type Standing struct {
	Guest     bool
	Blocked   bool // a guest for whom Policy.NoGuests is set, or whose access has expired
	Revoked   bool
	RevokedAt time.Time
	Policy    chat.Policy
}

// callers authenticates requests for the router.
type callers struct {
	sessions *sessions
	standing func(identity.UserID) Standing // Config.Standing
	tokens   *apiTokens                     // nil without Config.Tokens
	browsers *browsers                      // likewise
	asked    func(identity.UserID)          // Config.BrowserAsked
}

// identify looks for a session only where the route has a use for one, because finding it extends its life.
func (c callers) identify(r *http.Request, route httpd.Route) (httpd.Caller, error) {
	if kind := console.Kind(r); kind != 0 {
		return httpd.Caller{Kind: kind}, nil
	}
	visitor := httpd.Caller{Kind: httpd.Anonymous}
	if listen.From(r).Operator {
		visitor.Kind = httpd.Operator
	} else if listen.Loopback(r) {
		visitor.Kind = httpd.Loopback
	}
	operator := visitor.Kind & httpd.Operator
	if !route.Audience.Has(httpd.Users) || route.Audience.Has(operator) && !route.Personal {
		return visitor, nil
	}
	ses, err := c.session(r, route)
	if err != nil {
		return visitor, err
	}
	if ses != nil {
		if _, byCookie := tokenOf(r); byCookie && c.asked != nil {
			c.asked(ses.id)
		}
		user := c.user(ses)
		user.Kind |= operator
		if slices.Contains(watchRoutes, route.Pattern) {
			user.Session = watchSession{user.Session.(userSession)}
		}
		return user, nil
	}
	if route.Audience.Has(visitor.Kind | httpd.Loopback) { // the login screen's routes do not say why a session ended
		return visitor, nil
	}
	return visitor, c.sessions.missing(r)
}

// session returns that of the request's API token or login, or nil.
func (c callers) session(r *http.Request, route httpd.Route) (*session, error) {
	if ses, err := c.tokens.session(r, route); ses != nil || err != nil {
		return ses, err
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		_, byCookie := tokenOf(r)
		if err := httpd.RequireIntent(r, byCookie); err != nil {
			return nil, err
		}
	}
	if err := c.browsers.restore(r, route.Pattern); err != nil {
		return nil, err
	}
	c.browsers.save(c.sessions.ofCookie(r))
	if ses := c.sessions.of(r); ses != nil {
		return ses, nil
	}
	return c.sessions.behindLock(r, route), nil
}

// user asks for the standing each time, so that a block or revocation applies to open sessions.
func (c callers) user(ses *session) httpd.Caller {
	out := c.standingOf(ses.id)
	out.Session = userSession{User: ses.user, session: ses, table: c.sessions, browsers: c.browsers}
	if out.Kind == httpd.Revoked {
		out.RevokedAt = cmp.Or(ses.user.Self().Revoked, out.RevokedAt) // chat remembers the first date it learnt
	}
	return out
}

func (c callers) standingOf(user identity.UserID) httpd.Caller {
	out := httpd.Caller{Kind: httpd.Member, User: user}
	if c.standing == nil {
		return out
	}
	s := c.standing(user)
	out.Policy = s.Policy
	switch {
	case s.Revoked:
		out.Kind, out.RevokedAt = httpd.Revoked, s.RevokedAt
	case s.Blocked:
		out.Kind = httpd.Blocked
	case s.Guest:
		out.Kind = httpd.Guest
	}
	return out
}

// userSession implements httpd.Session.
type userSession struct {
	User
	session  *session
	table    *sessions
	browsers *browsers
	served   *servedMessages
}

func (s userSession) Conversation(ctx context.Context, to, in string) (identity.Conversation, error) {
	return conversationOf(ctx, s.User, to, in)
}

func (s userSession) Hold() func()             { return s.table.transfer(s.session) }
func (s userSession) Name() string             { return s.session.name }
func (s userSession) KeepKeys(d time.Duration) { s.table.shareFor(s.session.id, d) }
func (s userSession) Alive() bool              { return s.table.alive(s.session) }
func (s userSession) Ended() <-chan struct{}   { return s.session.ended }

func (s userSession) EndOthers() {
	s.browsers.forgetUser(s.session.id, s.session)
	s.table.endUser(s.session.id, s.session)
}

func (s userSession) MessageView(m chat.Message) wire.Message {
	s.served.add(unconfirmedID(&m))
	return messageView(m)
}

func (s userSession) ConversationView(c chat.Conversation) wire.Conversation {
	s.served.add(unconfirmedID(c.Last))
	return conversationView(c)
}

// sessionOf returns nil for a request without a user.
func sessionOf(r *httpd.Request) *session {
	if s, ok := r.Session.(watchSession); ok {
		return s.session
	}
	s, _ := r.Session.(userSession)
	return s.session
}
