// Package release2 runs today's handlers behind the Call and Request types of release 2.
// Only the compat.go files of the endpoint packages use it. As in that release, their
// caller is responsible for authentication and access control.
package release2

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Fields is the underlying type of talk.Request. The other request types had some of these fields.
type Fields struct {
	*http.Request
	User chat.Talk

	Body      func(into any) error
	Once      func() (string, error)
	Whom      func(to, in string) (identity.Conversation, error)
	Hidden    func(identity.Conversation) bool
	View      func(chat.Message) wire.Message
	Row       func(chat.Conversation) wire.Conversation
	Query     func(known ...string) (map[string]string, error)
	Patiently func(work func())
}

// Adapt returns a request that is backed by the caller's functions.
func (f Fields) Adapt() *httpd.Request {
	a := adapter{f: f}
	return &httpd.Request{Request: f.Request, Input: a, Caller: httpd.Caller{Session: a}}
}

type adapter struct {
	httpd.Session // nil: the released endpoints use only the methods below
	f             Fields
}

func (a adapter) Decode(into any) error                                  { return a.f.Body(into) }
func (a adapter) Query(known ...string) (map[string]string, error)       { return a.f.Query(known...) }
func (a adapter) IdempotencyKey() (string, error)                        { return a.f.Once() }
func (a adapter) Hidden(c identity.Conversation) bool                    { return a.f.Hidden(c) }
func (a adapter) WithoutDeadline(work func())                            { a.f.Patiently(work) }
func (a adapter) Talk() chat.Talk                                        { return a.f.User }
func (a adapter) MessageView(m chat.Message) wire.Message                { return a.f.View(m) }
func (a adapter) ConversationView(c chat.Conversation) wire.Conversation { return a.f.Row(c) }

func (a adapter) Conversation(_ context.Context, to, in string) (identity.Conversation, error) {
	return a.f.Whom(to, in)
}

// Calls converts a table to a map by pattern.
func Calls[Call any](table httpd.Table, adapt func(httpd.Handler) Call) map[string]Call {
	calls := make(map[string]Call, len(table))
	for _, route := range table {
		calls[route.Pattern] = adapt(route.Handler)
	}
	return calls
}

// Result runs a handler and returns its JSON response as a value. w takes everything
// else, and may be nil for a handler that writes nothing else.
func Result(h httpd.Handler, w http.ResponseWriter, r *httpd.Request) (any, error) {
	c := &capture{ResponseWriter: w}
	err := h(c, r)
	return c.value, err
}

type capture struct {
	http.ResponseWriter
	value any
}

func (c *capture) WriteValue(v any)            { c.value = v }
func (c *capture) Unwrap() http.ResponseWriter { return c.ResponseWriter }
