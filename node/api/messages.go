package api

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"outrider/media"
	"outrider/mesh/envelope"
	"outrider/mesh/identity"
	"outrider/node/api/drawers"
	"outrider/node/api/find"
	"outrider/node/api/objects"
	"outrider/node/api/talk"
	"outrider/node/api/transfers"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpd"
	"outrider/node/live"
)

const defaultPage = 50

type messageRoutes struct{}

func (c messageRoutes) add(m *router) {
	m.Handle("GET /v1/conversations", httpd.Users, c.conversations, httpd.PerItem("files"), httpd.PerItem("location"))
	m.Handle("GET /v1/conversations/{id}/messages", httpd.Users, c.conversation, httpd.PerItem("files"), httpd.PerItem("location"))
	m.Handle("POST /v1/messages", httpd.Active, c.send, httpd.PerItem("guests"), httpd.PerItem("other-networks"), httpd.PerItem("max-lifetime"))
	m.Handle("GET /v1/messages/{id}", httpd.Users, c.message, httpd.PerItem("files"), httpd.PerItem("location"))
	m.Handle("GET /v1/messages/{id}/why", httpd.Users, c.why)
	m.Handle("POST /v1/messages/{id}/retry", httpd.Active, action(Mail.Retry), httpd.PerItem("files"), httpd.PerItem("location"))
	m.Handle("POST /v1/messages/{id}/recall", httpd.Users, action(Mail.Recall))
	m.Handle("POST /v1/messages/{id}/read", httpd.Users, action(Mail.Read), httpd.PerItem("read-receipts"))
	m.Handle("POST /v1/messages/{id}/dismiss", httpd.Users, action(Mail.Dismiss))
	m.Handle("GET /v1/failures", httpd.Users, c.failures)
	m.Include(talk.Routes())
	m.Include(find.Routes())
	m.Include(drawers.Routes())
	m.Include(transfers.Routes())
	m.Include(objects.Routes())
	drawerRoutes(m)
	photoRoutes(m)
}

func (messageRoutes) conversations(w http.ResponseWriter, r *httpd.Request) error {
	cs, err := r.Session.Conversations(r.Context())
	if err != nil {
		return err
	}
	cs = slices.DeleteFunc(cs, func(c chat.Conversation) bool { return r.Hidden(c.To) })
	out := wire.Conversations{Conversations: make([]wire.Conversation, len(cs))}
	for i, c := range cs {
		out.Conversations[i] = conversationView(c)
	}
	httpd.WriteCompressed(w, r, out)
	return nil
}

func (messageRoutes) conversation(w http.ResponseWriter, r *httpd.Request) error {
	conv, err := chat.ParseConversationID(r.PathValue("id"))
	if err != nil {
		return err
	}
	q, err := r.Query("before", "after", "around", "at", "limit")
	if err != nil {
		return err
	}
	at, err := find.Where(q)
	if err != nil {
		return err
	}
	var part chat.Window
	if at == (chat.Where{Limit: at.Limit, Before: at.Before}) {
		part.Messages, err = r.Session.Messages(r.Context(), conv, at.Before, at.Limit)
		part.Older, part.Newer = len(part.Messages) == at.Limit, !at.Before.IsZero()
	} else {
		part, err = r.Session.Talk().Find().Window(r.Context(), conv, at)
	}
	if err != nil {
		return err
	}
	out := wire.Window{MessagePage: wire.MessagePage{Messages: messageViews(part.Messages), More: part.Older}, Newer: part.Newer}
	if !part.At.IsZero() {
		out.At = part.At.String()
	}
	httpd.WriteCompressed(w, r, out)
	return nil
}

// pageOf reads which part of a list is wanted.
func pageOf(r *httpd.Request) (before chat.MessageID, limit int, err error) {
	q, err := r.Query("before", "limit")
	if err != nil {
		return before, 0, err
	}
	if b := q["before"]; b != "" {
		if before, err = chat.ParseMessageID(b); err != nil {
			return before, 0, err
		}
	}
	limit = defaultPage
	if l := q["limit"]; l != "" {
		if limit, err = strconv.Atoi(l); err != nil || limit < 1 || limit > chat.MaxPage {
			return before, 0, httpd.BadRequest("limit must be 1 to %d", chat.MaxPage)
		}
	}
	return before, limit, nil
}

// send is POST /v1/messages. The answer comes after the message is durable.
func (messageRoutes) send(w http.ResponseWriter, r *httpd.Request) error {
	var in wire.NewText
	if err := r.Decode(&in); err != nil {
		return err
	}
	to, prec, ttl, err := httpd.Addressed(r, in.Draft)
	if err != nil {
		return err
	}
	if in.BurnS < 0 || in.BurnS > httpd.MaxTTLSeconds {
		return httpd.BadRequest("burn_s must be 0 to %d", int64(httpd.MaxTTLSeconds))
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return err
	}
	d := chat.Draft{Once: once, To: to, Text: in.Text, Precedence: prec, TTL: ttl, Burn: time.Duration(in.BurnS) * time.Second, Ask: in.AskAck}
	if in.ReplyTo != "" && d.ReplyTo.UnmarshalText([]byte(in.ReplyTo)) != nil {
		return httpd.BadRequest("reply_to must be the id of a message")
	}
	m, err := r.Session.Send(r.Context(), d)
	return httpd.Created(w, r, m, err)
}

// conversationOf is what a request writes to: a person, or a conversation of any
// kind. It never takes one for the other, because versions that know only people
// take every id in to for one.
func conversationOf(ctx context.Context, u User, to, in string) (identity.Conversation, error) {
	switch {
	case in != "" && to != "":
		return identity.Conversation{}, httpd.BadRequest("to names a person and in a conversation: leave one of them out")
	case in != "":
		return namedConversation(ctx, u, in)
	case to == "" || len(to) > httpd.MaxName:
		return identity.Conversation{}, httpd.BadRequest("to must be a user id or a unique name")
	}
	user, err := u.Resolve(ctx, to)
	return identity.With(user), err
}

func messageID(r *httpd.Request) (chat.MessageID, error) {
	return chat.ParseMessageID(r.PathValue("id"))
}

func (messageRoutes) message(w http.ResponseWriter, r *httpd.Request) error {
	id, err := messageID(r)
	if err != nil {
		return err
	}
	m, err := r.Session.Message(r.Context(), id)
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, messageView(m))
	return nil
}

func (messageRoutes) why(w http.ResponseWriter, r *httpd.Request) error {
	id, err := messageID(r)
	if err != nil {
		return err
	}
	y, err := r.Session.Why(r.Context(), id)
	if err != nil {
		return err
	}
	httpd.WriteJSON(w, http.StatusOK, whyView(y))
	return nil
}

// action makes a handler of a call on one message.
func action(do func(Mail, context.Context, chat.MessageID) (chat.Message, error)) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		id, err := messageID(r)
		if err != nil {
			return err
		}
		if err := r.Decode(nil); err != nil {
			return err
		}
		m, err := do(r.Session, r.Context(), id)
		if err != nil {
			return err
		}
		httpd.WriteJSON(w, http.StatusOK, messageView(m))
		return nil
	}
}

func (messageRoutes) failures(w http.ResponseWriter, r *httpd.Request) error {
	ms, err := r.Session.Failures(r.Context())
	if err != nil {
		return err
	}
	httpd.WriteCompressed(w, r, wire.Messages{Messages: messageViews(shown(r, ms))})
	return nil
}

func messageView(m chat.Message) wire.Message {
	v := wire.Message{
		ID: m.ID.String(), Conversation: m.Conversation.String(), In: m.In.String(), From: personView(m.From), To: personView(m.To),
		Outgoing: m.Out, Type: string(m.Type), Precedence: m.Precedence.String(), Sent: wire.At(m.Sent),
		Received: wire.At(m.Received), Expires: wire.At(m.Expires), BurnS: int64(m.BurnAfter / time.Second),
		State: string(m.State), ReasonCode: m.Reason.Code, Reason: m.Reason.Text, Hint: m.Reason.Hint, Unread: m.Unread, Place: fmt.Sprintf("%016x", m.Place), Dismissed: m.Dismissed,
		ReasonName: m.Reason.Name, ReasonBytes: m.Reason.Bytes, Withheld: m.Withheld, Fetched: m.Fetched, Said: talk.Said(m.Said),
	}
	if m.Type == chat.TypeText && m.State != chat.StateRecalled {
		v.Text = &m.Text
	}
	if f := m.File; f != nil {
		v.File = &wire.File{Name: f.Name, Size: f.Size, MediaType: f.MediaType, Have: f.Have, Total: f.Total, Complete: f.Complete, Changes: f.Changes}
		v.File.NoInline, v.File.Screenshot = f.NoInline, f.Screenshot
		v.File.Preview = base64.StdEncoding.EncodeToString([]byte(f.Preview))
	}
	if l := m.Location; l != nil {
		v.Location = live.LocationView(l, m.Sent)
	}
	v.Compact, v.Unsigned = m.Form != envelope.FormStandard, m.Form == envelope.FormUnsigned
	if m.AwaitsFetch {
		v.FetchID = v.ID
	}
	v.Call = callLogView(m.Call)
	if m.Out {
		if m.Devices > 0 {
			v.Delivered = &wire.Delivered{N: m.Delivered, M: m.Devices}
		}
		for _, r := range m.Readers {
			v.Readers = append(v.Readers, wire.Reader{Person: personView(r.Person), State: string(r.State), Fetched: r.Fetched})
		}
	} else {
		v.Hops = &m.Hops
	}
	return v
}

func messageViews(ms []chat.Message) []wire.Message {
	out := make([]wire.Message, len(ms))
	for i, m := range ms {
		out[i] = messageView(m)
	}
	return out
}

func conversationView(c chat.Conversation) wire.Conversation {
	v := wire.Conversation{ID: c.ID.String(), Kind: c.To.Kind.String(), In: c.To.String(), With: personView(c.With), Unread: c.Unread, Loud: c.Loud, Marks: wire.Marks(c.Marks)}
	v.LastSeen = wire.At(c.With.LastSeen)
	if c.Last != nil {
		m := messageView(*c.Last)
		v.Last = &m
	}
	return v
}

func whyView(w chat.Why) wire.Why {
	v := wire.Why{
		Message: messageView(w.Message), State: string(w.Message.State),
		Summary: w.Summary.String(), Facts: make([]string, len(w.Facts)), Next: w.Next.String(), Todo: w.Todo.String(),
		SummarySaid: wire.Sentence(w.Summary), FactsSaid: make([]wire.Sentence, len(w.Facts)),
		NextSaid: sentenceOrNil(w.Next), TodoSaid: sentenceOrNil(w.Todo),
	}
	for i, f := range w.Facts {
		v.Facts[i], v.FactsSaid[i] = f.String(), wire.Sentence(f)
	}
	return v
}

func sentenceOrNil(s chat.Sentence) *wire.Sentence {
	if s.Code == "" {
		return nil
	}
	return (*wire.Sentence)(&s)
}

var callStatusNames = []string{"starting", "completed", "missed", "cancelled", "declined"}

func callLogView(c *chat.Call) *wire.CallLog {
	if c == nil || int(c.Status) >= len(callStatusNames) {
		return nil
	}
	v := &wire.CallLog{ID: media.CallID(c.ID).String(), Status: callStatusNames[c.Status], Began: wire.At(c.Began), DurationS: int64(c.Duration / time.Second)}
	if k := c.Conference; k != nil {
		v.Conference, v.Broadcast, v.Video = true, k.Broadcast, k.Video
	}
	return v
}
