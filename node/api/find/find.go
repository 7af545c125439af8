// Package find implements the HTTP endpoints that work on many messages: search, days, alerts,
// marking as read, emptying, forwarding and export.
//
// Start with [Routes]. Package api mounts the routes, and API.md describes them.
package find

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Routes returns the endpoints of this package.
func Routes() (t httpd.Table) {
	t.Handle("GET /v1/search", httpd.Users, httpd.Compressed(search), httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "Search messages", Query: "q in to limit before", Response: wire.Found{},
		Text: "Returns the `messages` that contain all words of `q` (at most 200 bytes), newest first. `in` or `to` restricts " +
			"the search to one conversation. If there are older results, pass `next` as `before`.\n\n" +
			"A word may be anywhere in a text, a file's name or a position's note. Case, accents and character width are " +
			"ignored. A word with six or more digits also matches with spaces in it: `8457048840` finds `84570 48840`. An " +
			"edited message is found only by its new text. Expired, withheld and blocked messages are never found. A message " +
			"that burns is found from when it is read until it burns.\n\n" +
			"The node keeps up to 32 MiB of words in memory for all unlocked users. It reads the rest from disk, which is " +
			"slower.",
	})
	t.Handle("GET /v1/days", httpd.Users, httpd.Compressed(days)).Describe(httpd.Doc{
		Summary: "List the days that have messages", Query: "in to tz", Response: wire.Days{},
		Text: "Returns the `days` on which a conversation has messages, oldest first, each with `day` (such as `2026-03-04`), " +
			"`count` and the id of its `first` message. `tz` is minutes east of UTC (default 0), or a name like " +
			"`Europe/Berlin` if the node's system has time zones.",
	})
	t.Handle("GET /v1/alerts", httpd.Users, httpd.Compressed(alerts), httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "List unread urgent messages", Response: wire.Messages{},
		Text: "Returns at most 200 unread `flash` and `immediate` `messages` of all conversations: `flash` first, then newest " +
			"first. Recalled ones are listed while they have `change_unread`. Withheld messages are left out.",
	})
	t.Handle("POST /v1/read", httpd.Users, httpd.Compressed(markRead), httpd.PerItem("read-receipts")).Describe(httpd.Doc{
		Summary: "Mark messages as read", Request: wire.Reading{}, Response: wire.Changed{},
		Text: "Takes `in`, and either `ids` or `up_to`. Returns the conversation in `row`.\n\n" +
			"`ids` names up to 200 messages that were displayed. Their senders are told, and `burn_s` starts. Messages that " +
			"are gone are skipped. The optional `revisions` has the displayed `revision` of each, or an empty string. " +
			"A message that has changed since is skipped too.\n\n" +
			"`up_to` clears one message and all before it, on all of the user's devices. They were not displayed, so senders " +
			"are not told. `flash`, `immediate` and messages that burn stay unread.",
	})
	t.Handle("POST /v1/empty", httpd.Users, httpd.Compressed(empty)).Describe(httpd.Doc{
		Summary: "Clear a conversation", Request: wire.Whom{}, Response: wire.Emptied{},
		Text: "Erases the messages of the conversation `in` or `to` on this node. Other people and the user's other devices " +
			"keep theirs. Returns the counts `removed` and `kept`, and `row`. Outgoing messages that have not reached all " +
			"recipients are kept.",
	})
	t.Handle("POST /v1/messages/{id}/forward", httpd.Active, forward, httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "Forward a message", Request: wire.Forwarding{}, Response: wire.Message{}, Status: 201, Idempotent: true,
		Text: "Sends a text, file or position to `to` or `in` as a new message of the user, with the original's `precedence` unless " +
			"one is given. The copy gets the original's `ttl_s` and does not name the original's sender. A position is sent as a " +
			"chosen place. A message that burns or has expired is `409 wrong_state`. Policies apply as for sending.",
	})
	t.Handle("GET /v1/export", httpd.Users, export, httpd.PerItem("files"), httpd.PerItem("location")).Describe(httpd.Doc{
		Summary: "Export a conversation", Query: "in to tz format lang", Response: httpd.AnyMedia,
		Text: "`format` is `txt` (default), `html` or `json` (with `in`, `with` and `messages`). `tz` is as for `GET /v1/days`. " +
			"`lang` is the language of the node's own remarks: `en` (default), `de`, `es`, `fr` or `uk`. Files are named but " +
			"not included. The content of messages that burn or are withheld is left out, and so is the text of quotes. " +
			"Nothing is marked as read. If the export fails half-way, the connection is aborted. **The download is not " +
			"encrypted.**",
	})
	return t
}

func invalid(format string, args ...any) error {
	return &chat.Plain{Text: fmt.Sprintf(format, args...), Is: chat.ErrInvalid}
}

const defaultLimit = 50

func parseLimit(s string) (int, error) {
	n, err := strconv.Atoi(cmp.Or(s, strconv.Itoa(defaultLimit)))
	if err != nil || n < 1 || n > chat.MaxPage {
		return 0, invalid("limit must be 1 to %d", chat.MaxPage)
	}
	return n, nil
}

func views(r *httpd.Request, ms []chat.Message) []wire.Message {
	out := make([]wire.Message, len(ms))
	for i, m := range ms {
		out[i] = r.Session.MessageView(m)
	}
	return out
}

// Where parses the query parameters that select a page of a conversation: "limit", and at most
// one of "before", "after", "around" and "at".
func Where(q map[string]string) (w chat.Where, err error) {
	if w.Limit, err = parseLimit(q["limit"]); err != nil {
		return w, err
	}
	named := 0
	for name, into := range map[string]*chat.MessageID{"before": &w.Before, "after": &w.After, "around": &w.Around, "at": nil} {
		switch v := q[name]; {
		case v == "":
			continue
		case name == "around" && v == "unread":
			w.Unread = true
		case name != "at":
			err = cmp.Or(err, into.UnmarshalText([]byte(v)))
		case w.At.UnmarshalText([]byte(v)) != nil:
			err = invalid("at must be a time like 2026-03-04T05:06:07Z")
		}
		named++
	}
	if named > 1 {
		return w, invalid("name one of before, after, around and at")
	}
	return w, err
}

func search(r *httpd.Request) (any, error) {
	q, err := r.Query("q", "in", "to", "limit", "before")
	if err != nil {
		return nil, err
	}
	s := chat.Search{Query: q["q"], Before: q["before"], Except: r.Hidden}
	if s.Limit, err = parseLimit(q["limit"]); err == nil && q["to"]+q["in"] != "" {
		s.In, err = r.Conversation(q["to"], q["in"])
	}
	if err != nil {
		return nil, err
	}
	found, next, err := r.Session.Talk().Find().Search(r.Context(), s)
	return wire.Found{Messages: views(r, found), Next: next}, err
}

// parseZone parses an offset in minutes east of UTC, or the name of a time zone that the node's
// system knows.
func parseZone(tz string) (*time.Location, error) {
	const maxMinutes = 14 * 60
	if east, err := strconv.Atoi(tz); err == nil && east >= -maxMinutes && east <= maxMinutes {
		return time.FixedZone("", east*60), nil
	}
	if zone, err := time.LoadLocation(tz); err == nil {
		return zone, nil
	}
	return nil, invalid("this node does not know that time zone: give tz as minutes east of UTC, %d to %d", -maxMinutes, maxMinutes)
}

// conversationAndZone returns the conversation and the time zone that a query names.
func conversationAndZone(r *httpd.Request, q map[string]string) (identity.Conversation, *time.Location, error) {
	zone, err := parseZone(q["tz"])
	if err != nil {
		return identity.Conversation{}, nil, err
	}
	c, err := r.Conversation(q["to"], q["in"])
	return c, zone, err
}

func days(r *httpd.Request) (any, error) {
	q, err := r.Query("in", "to", "tz")
	if err != nil {
		return nil, err
	}
	c, zone, err := conversationAndZone(r, q)
	if err != nil {
		return nil, err
	}
	all, err := r.Session.Talk().Find().Days(r.Context(), c, zone)
	out := wire.Days{Days: make([]wire.Day, len(all))}
	for i, d := range all {
		out.Days[i] = wire.Day{Day: d.Date, Count: d.Count, First: d.First.String()}
	}
	return out, err
}

func alerts(r *httpd.Request) (any, error) {
	ms, err := r.Session.Talk().Find().Alerts(r.Context())
	return r.MessageList(ms), err
}

// currentRow returns the current entry of c in the conversation list. The result is empty if c
// is not listed.
func currentRow(r *httpd.Request, c identity.Conversation) (wire.Changed, error) {
	row, err := r.Session.Talk().Find().Conversation(r.Context(), c)
	if errors.Is(err, chat.ErrNotFound) {
		return wire.Changed{}, nil
	}
	return wire.Changed{Row: new(r.Session.ConversationView(row))}, err
}

// A revisionReader is a chat.Finder that can check which revision of a message was displayed.
type revisionReader interface {
	ReadRevisions(ctx context.Context, c identity.Conversation, ids []chat.MessageID, revisions []string) error
}

func readDisplayed(r *httpd.Request, c identity.Conversation, ids []chat.MessageID, revisions []string) error {
	finder := r.Session.Talk().Find()
	if checked, ok := finder.(revisionReader); ok {
		return checked.ReadRevisions(r.Context(), c, ids, revisions)
	}
	return finder.Read(r.Context(), c, ids)
}

func markRead(r *httpd.Request) (any, error) {
	var in wire.Reading
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	if (in.IDs == nil) == (in.UpTo == "") {
		return nil, invalid("name either ids or up_to")
	}
	if in.Revisions != nil && len(in.Revisions) != len(in.IDs) {
		return nil, invalid("give one revision for each of ids")
	}
	if in.UpTo != "" {
		in.IDs = []string{in.UpTo}
	}
	ids := make([]chat.MessageID, len(in.IDs))
	for i, id := range in.IDs {
		if err := ids[i].UnmarshalText([]byte(id)); err != nil {
			return nil, err
		}
	}
	c, err := r.Conversation(in.To, in.In)
	if err != nil {
		return nil, err
	}
	if in.UpTo == "" {
		err = readDisplayed(r, c, ids, in.Revisions)
	} else {
		r.WithoutDeadline(func() { err = r.Session.Talk().Find().Skip(r.Context(), c, ids[0]) })
	}
	if err != nil {
		return nil, err
	}
	return currentRow(r, c)
}

// empty serves POST /v1/empty, which erases a conversation's messages on this node.
func empty(r *httpd.Request) (any, error) {
	var in wire.Whom
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	c, err := r.Conversation(in.To, in.In)
	if err != nil {
		return nil, err
	}
	var out wire.Emptied
	r.WithoutDeadline(func() { out.Removed, out.Kept, err = r.Session.Talk().Find().Empty(r.Context(), c) })
	if err != nil {
		return nil, err
	}
	out.Changed, err = currentRow(r, c)
	return out, err
}

func forward(w http.ResponseWriter, r *httpd.Request) error {
	m, err := sendCopy(r)
	if err != nil {
		return err
	}
	w.Header().Set("Location", "/v1/messages/"+m.ID.String())
	httpd.WriteJSON(w, http.StatusCreated, r.Session.MessageView(m))
	return nil
}

// sendCopy sends a copy of the message in the path to the conversation in the body.
func sendCopy(r *httpd.Request) (m chat.Message, err error) {
	var in wire.Forwarding
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err = cmp.Or(err, r.Decode(&in)); err != nil {
		return m, err
	}
	p := chat.KeepPrecedence
	if in.Precedence != "" {
		p, err = bundle.ParsePrecedence(in.Precedence)
	}
	if err != nil {
		return m, invalid("precedence must be routine, priority, immediate or flash")
	}
	once, err := r.IdempotencyKey()
	if err != nil {
		return m, err
	}
	to, err := r.Conversation(in.To, in.In)
	if err != nil {
		return m, err
	}
	r.WithoutDeadline(func() { m, err = r.Session.Talk().Find().Forward(r.Context(), id, to, p, once) })
	return m, err
}
