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
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/internal/messaging/fieldreport"
	"outrider/node/internal/messaging/pictures"
	"outrider/node/live"
)

const defaultPage = 50

type messageRoutes struct{}

func (c messageRoutes) add(m *router) {
	m.Handle("GET /v1/conversations", httpd.Users, c.conversations, httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "List conversations", Response: wire.Conversations{},
		Text: "Returns `conversations`, newest first, each with `id`, `kind`, `in`, `with`, `last` and the count `unread`. " +
			"`last` is a whole message, or `null`. It is a live position only if the conversation has nothing else. " +
			"A direct chat may have `last_seen`, as in `GET /v1/users`.",
	})
	m.Handle("GET /v1/conversations/{id}/messages", httpd.Users, c.conversation, httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "List a conversation's messages", Query: "before after around at limit", Response: wire.Window{},
		Text: "Returns up to `limit` (default 50) `messages`, newest last, ordered by `place` and then `id`, both compared as " +
			"text. `more` says that there may be earlier ones, and `newer` that there are later ones.\n\n" +
			"By default these are the newest messages. At most one parameter selects others. `before` and `after` name a " +
			"message. `around` puts a message in the middle; `unread` stands for the first unread one. `at` puts in the " +
			"middle the first message sent at that time or later. The response names the middle message in `at`. If there is " +
			"none, it has the newest messages.",
	})
	m.Handle("POST /v1/messages", httpd.Active, c.send, httpd.PerItem("guests"), httpd.PerItem("other-networks"), httpd.PerItem("max-lifetime")).Describe(httpd.Doc{
		Summary: "Send a text", Request: wire.NewText{}, Response: wire.Message{}, Status: 201, Idempotent: true,
		Text: "`to` is a user's id, or a display name that exactly one known person has, or else the name of a person whose " +
			"join link is open. `in` names a conversation of any kind in its place. `text` has 1 byte to 32 KiB. `precedence` " +
			"defaults to `routine`. `ttl_s` is the lifetime from now, by default the network's ceiling. `burn_s` erases the " +
			"message that long after it is read; the default 0 does not. `reply_to` is the id of a message of the same " +
			"conversation. `ask_ack` asks each recipient to acknowledge the message.\n\n" +
			"`age_s` says how many seconds ago the text was written, if it has waited in the client. It may differ when a " +
			"request is repeated. The lifetime then counts from the writing, unless less than a minute of it would remain.\n\n" +
			"The response has the message and `Location`. The message is then durable: it survives a power cut and is sent " +
			"automatically. Without the recipient's keys its state is `waiting-for-keys`, which is not an error.",
	})
	m.Handle("GET /v1/messages/{id}", httpd.Users, c.message, httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "Get a message", Response: wire.Message{},
	})
	m.Handle("GET /v1/messages/{id}/why", httpd.Users, c.why).Describe(httpd.Doc{
		Summary: "Explain a message's state", Response: wire.Why{},
		Text: "Says where the message is and what it waits for. `summary`, `facts`, `next` and `todo` are in English. The " +
			"fields that end in `_said` have the same sentences as codes with arguments, for translation.",
	})
	m.Handle("POST /v1/messages/{id}/retry", httpd.Active, action(Mail.Retry), httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "Retry a message", Response: wire.Message{},
		Text: "Tries now what the node would try later. Any part of the same encrypted bundle that the mesh does not hold yet " +
			"is handed over; there is never a second copy. Relays, gateways and the core that have taken it are asked whether " +
			"they still have it, and its readers whether they can open it. A message with the reason `key_changed` is encrypted " +
			"for its recipients' new keys.\n\n" +
			"It applies to a message that has failed, or whose text or file is not delivered yet. Otherwise the response is " +
			"`409 wrong_state`: a message that waits for keys is sent automatically.",
	})
	m.Handle("POST /v1/messages/{id}/recall", httpd.Users, action(Mail.Recall)).Describe(httpd.Doc{
		Summary: "Recall a message", Response: wire.Message{},
		Text: "Erases the content of an outgoing message here at once, tells carriers to delete it, and asks recipients who " +
			"have opened it to erase it. A node that stays unreachable, or is dishonest, keeps its copy. It does not apply in " +
			"the states `expired` and `recalled`.",
	})
	m.Handle("POST /v1/messages/{id}/read", httpd.Users, action(Mail.Read), httpd.PerItem("read-receipts")).Describe(httpd.Doc{
		Summary: "Mark a message as read", Response: wire.Message{},
		Text: "Marks a received message as read, tells the sender, and starts `burn_s`. Repeating it is not an error.",
	})
	m.Handle("POST /v1/messages/{id}/dismiss", httpd.Users, action(Mail.Dismiss)).Describe(httpd.Doc{
		Summary: "Dismiss a delivery failure", Response: wire.Message{},
		Text: "Removes the message from `GET /v1/failures`, also across restarts, and changes nothing else. It is listed again " +
			"if its state changes. It applies in the states `failed`, `expired` and `waiting-for-keys`; otherwise " +
			"`409 wrong_state`.",
	})
	m.Handle("GET /v1/failures", httpd.Users, c.failures).Describe(httpd.Doc{
		Summary: "List undeliverable messages", Response: wire.Messages{},
		Text: "Returns all outgoing `messages` that are `failed`, `expired` or waiting for keys, and not dismissed. They are " +
			"oldest first, each with its reason and hint. Retry, recall or dismiss each.",
	})
	m.Include(talk.Routes())
	m.Include(find.Routes())
	m.Include(drawers.Routes())
	m.Include(transfers.Routes())
	m.Include(pictures.Routes())
	m.Include(objects.Routes())
	m.Include(fieldreport.ListRoutes())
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
		out.Conversations[i] = r.Session.ConversationView(c)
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
	out := wire.Window{MessagePage: wire.MessagePage{Messages: messageViews(r, part.Messages), More: part.Older}, Newer: part.Newer}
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
	d.Age, err = ageOf(in.AgeS)
	if err != nil {
		return err
	}
	if in.ReplyTo != "" && d.ReplyTo.UnmarshalText([]byte(in.ReplyTo)) != nil {
		return httpd.BadRequest("reply_to must be the id of a message")
	}
	m, err := r.Session.Send(r.Context(), d)
	return httpd.Created(w, r, m, err)
}

// ageOf checks the age_s of a request.
func ageOf(seconds int64) (time.Duration, error) {
	if seconds < 0 || seconds > httpd.MaxTTLSeconds {
		return 0, httpd.BadRequest("age_s must be 0 to %d", int64(httpd.MaxTTLSeconds))
	}
	return time.Duration(seconds) * time.Second, nil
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
	httpd.WriteJSON(w, http.StatusOK, r.Session.MessageView(m))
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
	servedIn(r).add(unconfirmedID(&y.Message))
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
		httpd.WriteJSON(w, http.StatusOK, r.Session.MessageView(m))
		return nil
	}
}

func (messageRoutes) failures(w http.ResponseWriter, r *httpd.Request) error {
	ms, err := r.Session.Failures(r.Context())
	if err != nil {
		return err
	}
	httpd.WriteCompressed(w, r, wire.Messages{Messages: messageViews(r, shown(r, ms))})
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
	v.Delayed = m.DelayedAt(m.Received)
	v.MayBeOld, v.Dated = m.MayBeOld, wire.At(m.Dated)
	if m.Overdue {
		v.Overdue = true
		v.Expires = v.Received
	}
	if m.Type == chat.TypeText && m.State != chat.StateRecalled {
		v.Text = &m.Text
		v.Report = fieldreport.Of(m)
		v.Step = fieldreport.StepTextOf(m)
	}
	if f := m.File; f != nil {
		v.File = &wire.File{Name: f.Name, Size: f.Size, MediaType: f.MediaType, Have: f.Have, Total: f.Total, Complete: f.Complete, Changes: f.Changes}
		v.File.NoInline, v.File.Screenshot = f.NoInline, f.Screenshot
		v.File.Preview = base64.StdEncoding.EncodeToString([]byte(f.Preview))
		v.File.Reduced, v.File.NotReduced = f.Reduced, f.NotReduced
		if !f.ReducedCopy.IsZero() {
			v.File.ReducedCopy = f.ReducedCopy.String()
		}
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
			v.Readers = append(v.Readers, wire.Reader{Person: personView(r.Person), State: string(r.State), Fetched: r.Fetched, EditPending: r.EditPending})
		}
	} else {
		v.Hops = &m.Hops
	}
	return v
}

func messageViews(r *httpd.Request, ms []chat.Message) []wire.Message {
	out := make([]wire.Message, len(ms))
	for i, m := range ms {
		out[i] = r.Session.MessageView(m)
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
