// Package talk implements the HTTP endpoints that edit, react to, acknowledge, star and delete
// messages, and set flags on conversations.
//
// Start with [Routes]. Package api mounts the routes, and API.md describes them.
package talk

import (
	"slices"

	"outrider/mesh/bundle"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the endpoints of this package.
func Routes() (t httpd.Table) {
	t.Handle("POST /v1/messages/{id}/edit", httpd.Active, onMessage(edit)).Describe(httpd.Doc{
		Summary: "Edit a message", Request: wire.NewWords{}, Response: wire.Message{},
		Text: "Replaces the `text` of the user's own text message, unless that asks for acknowledgement. Any of the user's " +
			"devices may do so. The edit reaches the recipients who got the text and are still members.",
	})
	t.Handle("POST /v1/messages/{id}/react", httpd.Active, onMessage(react)).Describe(httpd.Doc{
		Summary: "React to a message", Request: wire.NewReaction{}, Response: wire.Message{},
		Text: "`reaction` is a symbol or a word without spaces, such as `+1`. Each person has one reaction per message. An " +
			"empty one withdraws it.",
	})
	t.Handle("POST /v1/messages/{id}/acknowledge", httpd.Active, onMessage(acknowledge)).Describe(httpd.Doc{
		Summary: "Acknowledge a message", Response: wire.Message{},
		Text: "The acknowledgement goes only to the sender, even from a room in which only moderators may write. It also marks " +
			"the message as read.",
	})
	t.Handle("POST /v1/messages/{id}/star", httpd.Users, onMessage(star)).Describe(httpd.Doc{
		Summary: "Star a message", Request: wire.NewStar{}, Response: wire.Message{},
		Text: "Sets `starred` on all of the user's devices.",
	})
	t.Handle("POST /v1/messages/{id}/again", httpd.Active, httpd.Compressed(askAgain)).Describe(httpd.Doc{
		Summary: "Ask again for acknowledgements", Response: wire.Messages{}, Idempotent: true,
		Text: "Sends the user's own message with `ask_ack` as a direct message to each member who has not acknowledged it. An " +
			"optional body with `precedence` raises the precedence. Returns the `messages` that were sent. An acknowledgement " +
			"of either message counts for both. It works on the device that sent the original.",
	})
	t.Handle("DELETE /v1/messages/{id}", httpd.Users, httpd.Compressed(remove)).Describe(httpd.Doc{
		Summary: "Delete a message on all of your devices",
		Text:    "Other users keep the message. An outgoing message that has not reached all recipients is `409 wrong_state`.",
	})
	t.Handle("GET /v1/starred", httpd.Users, httpd.Compressed(starred), httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "List starred messages", Response: wire.Messages{},
		Text: "Returns the newest 200 starred `messages`.",
	})
	t.Handle("GET /v1/marks", httpd.Users, httpd.Compressed(listMarks)).Describe(httpd.Doc{
		Summary: "List conversation flags", Response: wire.AllMarked{},
		Text: "Returns `marks`: every conversation that has a flag, in the form that `POST /v1/marks` returns.",
	})
	t.Handle("POST /v1/marks", httpd.Users, httpd.Compressed(setMarks)).Describe(httpd.Doc{
		Summary: "Change a conversation's flags", Request: wire.MarkChange{}, Response: wire.Marked{},
		Text: "Sets flags of the conversation `to` or `in`, on all of the user's devices. Returns `in`, `with` and the flags " +
			"that are on.",
	})
	return t
}

func invalid(text string) error { return &chat.Plain{Text: text, Is: chat.ErrInvalid} }

// parseRequest returns the message id in the path, and decodes the request body into v. If v is
// nil, the request must have no body.
func parseRequest(r *httpd.Request, v any) (chat.MessageID, error) {
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err != nil {
		return id, err
	}
	return id, r.Decode(v)
}

// onMessage returns a handler that calls action and responds with the resulting message.
func onMessage(action func(*httpd.Request) (chat.Message, error)) httpd.Handler {
	return httpd.Compressed(func(r *httpd.Request) (any, error) {
		m, err := action(r)
		return r.Session.MessageView(m), err
	})
}

func edit(r *httpd.Request) (chat.Message, error) {
	var in wire.NewWords
	id, err := parseRequest(r, &in)
	if err != nil {
		return chat.Message{}, err
	}
	return r.Session.Talk().Edit(r.Context(), id, in.Text)
}

func react(r *httpd.Request) (chat.Message, error) {
	var in wire.NewReaction
	id, err := parseRequest(r, &in)
	if err == nil && in.Reaction == nil {
		err = invalid("reaction is needed; an empty one takes yours back")
	}
	if err != nil {
		return chat.Message{}, err
	}
	return r.Session.Talk().React(r.Context(), id, *in.Reaction)
}

func acknowledge(r *httpd.Request) (chat.Message, error) {
	id, err := parseRequest(r, nil)
	if err != nil {
		return chat.Message{}, err
	}
	return r.Session.Talk().Acknowledge(r.Context(), id)
}

func star(r *httpd.Request) (chat.Message, error) {
	var in wire.NewStar
	id, err := parseRequest(r, &in)
	if err == nil && in.Starred == nil {
		err = invalid("starred is needed, true or false")
	}
	if err != nil {
		return chat.Message{}, err
	}
	return r.Session.Talk().Star(r.Context(), id, *in.Starred)
}

// askAgain resends a message to the recipients who have not acknowledged it. The request body
// is optional.
func askAgain(r *httpd.Request) (any, error) {
	var in wire.AskAgain
	var body any
	if r.ContentLength != 0 {
		body = &in
	}
	id, err := parseRequest(r, body)
	if err != nil {
		return nil, err
	}
	p := bundle.Routine
	if in.Precedence != "" {
		if p, err = bundle.ParsePrecedence(in.Precedence); err != nil {
			return nil, invalid("precedence must be routine, priority, immediate or flash")
		}
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return nil, err
	}
	sent, err := r.Session.Talk().AskAgain(r.Context(), id, p, once)
	return r.MessageList(sent), err
}

func remove(r *httpd.Request) (any, error) {
	id, err := parseRequest(r, nil)
	if err != nil {
		return nil, err
	}
	return nil, r.Session.Talk().Delete(r.Context(), id)
}

func starred(r *httpd.Request) (any, error) {
	ms, err := r.Session.Talk().Starred(r.Context())
	return r.MessageList(ms), err
}

func listMarks(r *httpd.Request) (any, error) {
	all, err := r.Session.Talk().Marked(r.Context())
	out := wire.AllMarked{Marks: []wire.Marked{}}
	for _, m := range slices.DeleteFunc(all, func(m chat.Marked) bool { return r.Hidden(m.In) }) {
		out.Marks = append(out.Marks, markedView(m))
	}
	return out, err
}

func setMarks(r *httpd.Request) (any, error) {
	var in wire.MarkChange
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	change := chat.MarkChange{Muted: in.Muted, Pinned: in.Pinned, Blocked: in.Blocked, Declined: in.Declined, Unread: in.Unread}
	if change == (chat.MarkChange{}) {
		return nil, invalid("name at least one of muted, pinned, blocked, declined and unread")
	}
	c, err := r.Conversation(in.To, in.In)
	if err != nil {
		return nil, err
	}
	m, err := r.Session.Talk().Mark(r.Context(), c, change)
	return markedView(m), err
}
