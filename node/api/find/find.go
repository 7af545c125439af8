// Package find implements the HTTP endpoints that work on many messages: search, days, alerts,
// marking as read, emptying, forwarding and export.
//
// Start with [Routes]. Package api mounts the routes, and API.md describes them.
package find

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpd"
)

// Routes returns the endpoints of this package.
func Routes() (t httpd.Table) {
	t.Handle("GET /v1/search", httpd.Users, httpd.Compressed(search), httpd.PerItem("files"), httpd.PerItem("location"))
	t.Handle("GET /v1/days", httpd.Users, httpd.Compressed(days))
	t.Handle("GET /v1/alerts", httpd.Users, httpd.Compressed(alerts), httpd.PerItem("files"), httpd.PerItem("location"))
	t.Handle("POST /v1/read", httpd.Users, httpd.Compressed(markRead), httpd.PerItem("read-receipts"))
	t.Handle("POST /v1/empty", httpd.Users, httpd.Compressed(empty))
	t.Handle("POST /v1/messages/{id}/forward", httpd.Active, forward, httpd.PerItem("files"), httpd.PerItem("location"))
	t.Handle("GET /v1/export", httpd.Users, export, httpd.PerItem("files"), httpd.PerItem("location"))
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

// Where parses the query parameters that select a page of a conversation: limit, and at most
// one of before, after, around and at.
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

func markRead(r *httpd.Request) (any, error) {
	var in wire.Reading
	if err := r.Decode(&in); err != nil {
		return nil, err
	}
	if (in.IDs == nil) == (in.UpTo == "") {
		return nil, invalid("name either ids or up_to")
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
		err = r.Session.Talk().Find().Read(r.Context(), c, ids)
	} else {
		r.WithoutDeadline(func() { err = r.Session.Talk().Find().Skip(r.Context(), c, ids[0]) })
	}
	if err != nil {
		return nil, err
	}
	return currentRow(r, c)
}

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

func sendCopy(r *httpd.Request) (m chat.Message, err error) {
	var in wire.Forwarding
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err = cmp.Or(err, r.Decode(&in)); err != nil {
		return m, err
	}
	p, err := bundle.ParsePrecedence(cmp.Or(in.Precedence, "routine"))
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
