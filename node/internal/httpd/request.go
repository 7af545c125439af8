package httpd

import (
	"context"
	"io"
	"net/http"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// A Request is an HTTP request that has passed its route's access check.
type Request struct {
	*http.Request
	Input
	Caller
	Local    bool // from the node's own machine
	Received time.Time
	Pause    time.Duration // the longest allowed between two pieces of a streamed body
}

// A Session gives a handler the data of a logged-in user.
type Session interface {
	Talk() chat.Talk
	Message(context.Context, chat.MessageID) (chat.Message, error)
	OpenFile(context.Context, chat.MessageID) (chat.File, io.ReadCloser, error)
	Places(context.Context) ([]chat.Message, error)
	// Conversation resolves the parameters to (a person) and in (any conversation).
	Conversation(ctx context.Context, to, in string) (identity.Conversation, error)
	MessageView(chat.Message) wire.Message
	ConversationView(chat.Conversation) wire.Conversation
	// Hold keeps an idle browser session from locking during a transfer.
	Hold() (release func())
}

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
