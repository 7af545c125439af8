// Package talk implements the HTTP endpoints that edit, react to, acknowledge, star
// and delete messages, and set flags on conversations. Package api routes them, and
// API.md describes them.
package talk

import (
	"net/http"
	"slices"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// A Request is one call of a user who is logged in, with how the server reads and
// writes what all its calls have.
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

// A Call returns the answer, or nil for none.
type Call func(Request) (any, error)

// Calls are the calls by their patterns.
func Calls() map[string]Call {
	return map[string]Call{
		"POST /v1/messages/{id}/edit":        onMessage(edit),
		"POST /v1/messages/{id}/react":       onMessage(react),
		"POST /v1/messages/{id}/acknowledge": onMessage(acknowledge),
		"POST /v1/messages/{id}/star":        onMessage(star),
		"POST /v1/messages/{id}/again":       again,
		"DELETE /v1/messages/{id}":           remove,
		"GET /v1/starred":                    starred,
		"GET /v1/marks":                      marked,
		"POST /v1/marks":                     mark,
	}
}

func invalid(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }

// read returns the message that the path names, and reads the body.
func (r Request) read(body any) (chat.MessageID, error) {
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err != nil {
		return id, err
	}
	return id, r.Body(body)
}

// List writes the messages that this request may see.
func (r Request) List(ms []chat.Message) wire.Messages {
	out := wire.Messages{Messages: []wire.Message{}}
	for _, m := range ms {
		if !r.Hidden(m.In) {
			out.Messages = append(out.Messages, r.View(m))
		}
	}
	return out
}

func onMessage(do func(Request) (chat.Message, error)) Call {
	return func(r Request) (any, error) {
		m, err := do(r)
		return r.View(m), err
	}
}

func edit(r Request) (chat.Message, error) {
	var in wire.NewWords
	id, err := r.read(&in)
	if err != nil {
		return chat.Message{}, err
	}
	return r.User.Edit(r.Context(), id, in.Text)
}

func react(r Request) (chat.Message, error) {
	var in wire.NewReaction
	id, err := r.read(&in)
	if err == nil && in.Reaction == nil {
		err = invalid("reaction is needed; an empty one takes yours back")
	}
	if err != nil {
		return chat.Message{}, err
	}
	return r.User.React(r.Context(), id, *in.Reaction)
}

func acknowledge(r Request) (chat.Message, error) {
	id, err := r.read(nil)
	if err != nil {
		return chat.Message{}, err
	}
	return r.User.Acknowledge(r.Context(), id)
}

func star(r Request) (chat.Message, error) {
	var in wire.NewStar
	id, err := r.read(&in)
	if err == nil && in.Starred == nil {
		err = invalid("starred is needed, true or false")
	}
	if err != nil {
		return chat.Message{}, err
	}
	return r.User.Star(r.Context(), id, *in.Starred)
}

func again(r Request) (any, error) {
	var in wire.AskAgain
	var body any
	if r.ContentLength != 0 {
		body = &in
	}
	id, err := r.read(body)
	if err != nil {
		return nil, err
	}
	p := bundle.Routine
	if in.Precedence != "" {
		if p, err = bundle.ParsePrecedence(in.Precedence); err != nil {
			return nil, invalid("precedence must be routine, priority, immediate or flash")
		}
	}
	once, err := r.Once()
	if err != nil {
		return nil, err
	}
	sent, err := r.User.AskAgain(r.Context(), id, p, once)
	return r.List(sent), err
}

func remove(r Request) (any, error) {
	id, err := r.read(nil)
	if err != nil {
		return nil, err
	}
	return nil, r.User.Delete(r.Context(), id)
}

func starred(r Request) (any, error) {
	ms, err := r.User.Starred(r.Context())
	return r.List(ms), err
}

func marked(r Request) (any, error) {
	all, err := r.User.Marked(r.Context())
	out := wire.AllMarked{Marks: []wire.Marked{}}
	for _, m := range slices.DeleteFunc(all, func(m chat.Marked) bool { return r.Hidden(m.In) }) {
		out.Marks = append(out.Marks, markedView(m))
	}
	return out, err
}

func mark(r Request) (any, error) {
	var in wire.MarkChange
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	change := chat.MarkChange{Muted: in.Muted, Pinned: in.Pinned, Blocked: in.Blocked, Declined: in.Declined, Unread: in.Unread}
	if change == (chat.MarkChange{}) {
		return nil, invalid("name at least one of muted, pinned, blocked, declined and unread")
	}
	c, err := r.Whom(in.To, in.In)
	if err != nil {
		return nil, err
	}
	m, err := r.User.Mark(r.Context(), c, change)
	return markedView(m), err
}
