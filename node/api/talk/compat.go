package talk

import (
	"net/http"

	"outrider/mesh/identity"
	"outrider/node/api/internal/release2"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// A Request is one call of a user who is logged in, with how the server reads and
// writes what all its calls have.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Request struct {
	*http.Request
	User chat.Talk

	Body   func(into any) error // nil: there must be none
	Once   func() (string, error)
	Whom   func(to, in string) (identity.Conversation, error)
	Hidden func(identity.Conversation) bool // from the lists of this request
	View   func(chat.Message) wire.Message
	Row    func(chat.Conversation) wire.Conversation
	Query  func(known ...string) (map[string]string, error)
	// Patiently does work that may take longer than a call has.
	Patiently func(work func())
}

// List writes the messages that this request may see.
func (r Request) List(ms []chat.Message) wire.Messages {
	return release2.Fields(r).Adapt().MessageList(ms)
}

// A Call returns the answer, or nil for none.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
type Call func(Request) (any, error)

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls() map[string]Call {
	return release2.Calls(Routes(), func(h httpd.Handler) Call {
		return func(r Request) (any, error) { return release2.Result(h, nil, release2.Fields(r).Adapt()) }
	})
}
