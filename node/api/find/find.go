// Package find implements the HTTP endpoints that work on many messages: search,
// days, alerts, marking as read, emptying, forwarding and export. Package api routes
// them, and API.md describes them.
package find

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"time"

	"outrider/mesh/bundle"
	"outrider/mesh/identity"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
)

// Calls are the calls that answer with JSON, by their patterns.
func Calls() map[string]talk.Call {
	return map[string]talk.Call{
		"GET /v1/search": search,
		"GET /v1/days":   days,
		"GET /v1/alerts": alerts,
		"POST /v1/read":  read,
		"POST /v1/empty": empty,
	}
}

func invalid(format string, args ...any) error {
	return &chat.Plain{Text: fmt.Sprintf(format, args...), Is: chat.ErrInvalid}
}

const defaultLimit = 50

func limitOf(s string) (int, error) {
	n, err := strconv.Atoi(cmp.Or(s, strconv.Itoa(defaultLimit)))
	if err != nil || n < 1 || n > chat.MaxPage {
		return 0, invalid("limit must be 1 to %d", chat.MaxPage)
	}
	return n, nil
}

func views(r talk.Request, ms []chat.Message) []wire.Message {
	out := make([]wire.Message, len(ms))
	for i, m := range ms {
		out[i] = r.View(m)
	}
	return out
}

// Where reads which part of a conversation a query asks for.
func Where(q map[string]string) (w chat.Where, err error) {
	if w.Limit, err = limitOf(q["limit"]); err != nil {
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

func search(r talk.Request) (any, error) {
	q, err := r.Query("q", "in", "to", "limit", "before")
	if err != nil {
		return nil, err
	}
	s := chat.Search{Query: q["q"], Before: q["before"], Except: r.Hidden}
	if s.Limit, err = limitOf(q["limit"]); err == nil && q["to"]+q["in"] != "" {
		s.In, err = r.Whom(q["to"], q["in"])
	}
	if err != nil {
		return nil, err
	}
	found, next, err := r.User.Find().Search(r.Context(), s)
	return wire.Found{Messages: views(r, found), Next: next}, err
}

// zoneOf reads minutes east of UTC, or the name of a zone that the node's system knows.
func zoneOf(tz string) (*time.Location, error) {
	const most = 14 * 60
	if east, err := strconv.Atoi(tz); err == nil && east >= -most && east <= most {
		return time.FixedZone("", east*60), nil
	}
	if zone, err := time.LoadLocation(tz); err == nil {
		return zone, nil
	}
	return nil, invalid("this node does not know that time zone: give tz as minutes east of UTC, %d to %d", -most, most)
}

// inZone reads the conversation and the zone of a query.
func inZone(r talk.Request, q map[string]string) (identity.Conversation, *time.Location, error) {
	zone, err := zoneOf(q["tz"])
	if err != nil {
		return identity.Conversation{}, nil, err
	}
	c, err := r.Whom(q["to"], q["in"])
	return c, zone, err
}

func days(r talk.Request) (any, error) {
	q, err := r.Query("in", "to", "tz")
	if err != nil {
		return nil, err
	}
	c, zone, err := inZone(r, q)
	if err != nil {
		return nil, err
	}
	all, err := r.User.Find().Days(r.Context(), c, zone)
	out := wire.Days{Days: make([]wire.Day, len(all))}
	for i, d := range all {
		out.Days[i] = wire.Day{Day: d.Date, Count: d.Count, First: d.First.String()}
	}
	return out, err
}

func alerts(r talk.Request) (any, error) {
	ms, err := r.User.Find().Alerts(r.Context())
	return r.List(ms), err
}

// changed is a conversation as it is now.
func changed(r talk.Request, c identity.Conversation) (wire.Changed, error) {
	row, err := r.User.Find().Conversation(r.Context(), c)
	if errors.Is(err, chat.ErrNotFound) {
		return wire.Changed{}, nil
	}
	return wire.Changed{Row: new(r.Row(row))}, err
}

func read(r talk.Request) (any, error) {
	var in wire.Reading
	if err := r.Body(&in); err != nil {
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
	c, err := r.Whom(in.To, in.In)
	if err != nil {
		return nil, err
	}
	if in.UpTo == "" {
		err = r.User.Find().Read(r.Context(), c, ids)
	} else {
		r.Patiently(func() { err = r.User.Find().Skip(r.Context(), c, ids[0]) })
	}
	if err != nil {
		return nil, err
	}
	return changed(r, c)
}

func empty(r talk.Request) (any, error) {
	var in wire.Whom
	if err := r.Body(&in); err != nil {
		return nil, err
	}
	c, err := r.Whom(in.To, in.In)
	if err != nil {
		return nil, err
	}
	var out wire.Emptied
	if r.Patiently(func() { out.Removed, out.Kept, err = r.User.Find().Empty(r.Context(), c) }); err != nil {
		return nil, err
	}
	out.Changed, err = changed(r, c)
	return out, err
}

// Forward is POST /v1/messages/{id}/forward.
func Forward(r talk.Request) (m chat.Message, err error) {
	var in wire.Forwarding
	id, err := chat.ParseMessageID(r.PathValue("id"))
	if err = cmp.Or(err, r.Body(&in)); err != nil {
		return m, err
	}
	p, err := bundle.ParsePrecedence(cmp.Or(in.Precedence, "routine"))
	if err != nil {
		return m, invalid("precedence must be routine, priority, immediate or flash")
	}
	once, err := r.Once()
	if err != nil {
		return m, err
	}
	to, err := r.Whom(in.To, in.In)
	if err != nil {
		return m, err
	}
	r.Patiently(func() { m, err = r.User.Find().Forward(r.Context(), id, to, p, once) })
	return m, err
}
