package httpd

import (
	"context"
	"net/http"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// A Request is an HTTP request that has passed its route's access check.
type Request struct {
	*http.Request
	Input
	Caller
	Logins   Logins
	Streams  Streams
	Local    bool // from the node's own machine
	Received time.Time
	Pause    time.Duration // the longest allowed between two pieces of a streamed body

	timeouts listen.Timeouts
	date     func() time.Time
}

// Date returns the time by the node's clock, which may differ from the system clock of Received.
func (r *Request) Date() time.Time {
	if r.date == nil {
		return r.Received
	}
	return r.date()
}

// A Session is a user's login, and gives a handler their data.
type Session interface {
	User

	// Conversation resolves the parameters to (a person) and in (any conversation).
	Conversation(ctx context.Context, to, in string) (identity.Conversation, error)
	MessageView(chat.Message) wire.Message
	ConversationView(chat.Conversation) wire.Conversation

	// Name is the user's name at the time of the login.
	Name() string
	// Hold keeps an idle browser session from locking during a transfer.
	Hold() (release func())
	// KeepKeys keeps the user's keys open for d even if the page locks; 0 ends that.
	KeepKeys(d time.Duration)
	// Alive reports whether the session is still valid, and counts as its use.
	Alive() bool
	Ended() <-chan struct{}
	// EndOthers ends the user's other sessions.
	EndOthers()
}

// Logins lets a handler check secrets and start sessions.
type Logins interface {
	// Attempt runs one guess at the secret called what, under the rate limit for wrong guesses.
	Attempt(r *Request, what, tooMany string, guess func() error) error
	// Unlock checks a user's password as one attempt, and opens their keys.
	Unlock(r *Request, user identity.UserID, password string) (User, error)
	// Start begins a session and writes the response.
	Start(http.ResponseWriter, *Request, User)
	// Enter is Start for a user whose password was just set. Earlier sessions and API tokens end.
	Enter(w http.ResponseWriter, r *Request, user identity.UserID, password string) error
	MayChangePassword(identity.UserID) error
	// EndCredentials follows a change of a logged-in user's password. It ends their tokens,
	// certificates, codes and linked devices, if they asked for that or the network is hardened.
	EndCredentials(user identity.UserID, asked bool) error
	// Reset is Enter for a user whose password on this node was replaced without the old one.
	Reset(w http.ResponseWriter, r *Request, user identity.UserID, password string) error
	// ByCookie reports whether a request has its session token in a cookie.
	ByCookie(*Request) bool
	// Watch renews or ends the watch of the request's session.
	Watch(r *Request, on bool)
	// PageLocked reports whether the page of the request's session is locked.
	PageLocked(*Request) bool
	// IssueAppToken checks the password as one attempt, and creates the token of a phone app.
	// With sendOnly, the token holds none of the user's keys.
	IssueAppToken(r *Request, q wire.NewAPIToken, sendOnly bool) (wire.APIToken, error)
	// AdmitApp verifies such a token, and opens its user's keys unless allow refuses.
	AdmitApp(r *Request, token string, allow func(who Caller, id, scope string) error) (Caller, error)
}

// Streams opens streams of server-sent events for the operator, within the server's limit.
type Streams interface {
	// Stream writes the response's header and calls run, unless the client is gone.
	Stream(w http.ResponseWriter, run func(SendEvent)) error
}

// SendEvent writes one server-sent event, whose data is JSON.
type SendEvent func(id, kind string, data []byte) error

// Conversation is [Session.Conversation] in the request's context.
func (r *Request) Conversation(to, in string) (identity.Conversation, error) {
	return r.Session.Conversation(r.Context(), to, in)
}

// MessageList returns the response for those messages that are not hidden.
func (r *Request) MessageList(messages []chat.Message) wire.Messages {
	out := wire.Messages{Messages: []wire.Message{}}
	for _, m := range messages {
		if !r.Hidden(m.In) {
			out.Messages = append(out.Messages, r.Session.MessageView(m))
		}
	}
	return out
}

// MaxTTLSeconds only keeps the arithmetic sane: chat lowers a TTL to the
// network's ceiling.
const MaxTTLSeconds = 366 * 24 * 3600

// Addressed reads the conversation, precedence and TTL.
func Addressed(r *Request, in wire.Draft) (to identity.Conversation, p bundle.Precedence, ttl time.Duration, err error) {
	if in.Precedence != "" {
		if p, err = bundle.ParsePrecedence(in.Precedence); err != nil {
			return to, p, 0, BadRequest("precedence must be routine, priority, immediate or flash")
		}
	}
	if in.TTLS != nil {
		if *in.TTLS < int64(chat.MinTTL/time.Second) || *in.TTLS > MaxTTLSeconds {
			return to, p, 0, BadRequest("ttl_s must be %d to %d", int64(chat.MinTTL/time.Second), int64(MaxTTLSeconds))
		}
		ttl = time.Duration(*in.TTLS) * time.Second
	}
	to, err = r.Conversation(in.To, in.In)
	return to, p, ttl, err
}

// RenewDeadlines starts the time limits of the request again.
func (r *Request) RenewDeadlines(w http.ResponseWriter) { r.timeouts.Bound(w, r.Request) }
