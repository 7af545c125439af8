package fakeapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"outrider/node/api/wire"
)

// rows are the conversations of the messages that wanted takes, in no order.
func (s *Server) rows(wanted func(*Message) bool) []wire.Conversation {
	out := []wire.Conversation{}
	for _, m := range s.messages {
		if !wanted(m) {
			continue
		}
		i := slices.IndexFunc(out, func(c wire.Conversation) bool { return c.ID == m.Conversation })
		if i < 0 {
			with := m.From
			if m.Outgoing {
				with = m.To
			}
			if name, ok := s.groups[m.In]; ok {
				with = Person{Name: name}
			}
			kind, _, _ := strings.Cut(m.In, ":")
			out = append(out, wire.Conversation{ID: m.Conversation, Kind: kind, In: m.In, With: with})
			i = len(out) - 1
		}
		if out[i].Last == nil || m.Place >= out[i].Last.Place {
			out[i].Last = new(*m)
		}
		if m.Unread {
			out[i].Unread++
		}
	}
	return out
}

func (s *Server) rowOf(in string) wire.Changed {
	if rows := s.rows(func(m *Message) bool { return m.In == in }); len(rows) > 0 {
		return wire.Changed{Row: &rows[0]}
	}
	return wire.Changed{}
}

// withRow is the event of a message.
func (s *Server) withRow(m Message) wire.MessageChanged {
	e := wire.MessageChanged{Message: m, Changed: s.rowOf(m.In)}
	if e.Row != nil && e.Row.Last.ID == m.ID {
		e.Row.Last, e.IsLast = nil, true
	}
	return e
}

func (s *Server) getConversations(*http.Request) (int, any, *wire.Error) {
	out := s.rows(func(*Message) bool { return true })
	slices.SortStableFunc(out, func(a, b wire.Conversation) int { return b.Last.Sent.Compare(a.Last.Sent.Time) })
	return 200, wire.Conversations{Conversations: out}, nil
}

func (s *Server) getMessages(r *http.Request) (int, any, *wire.Error) {
	q := r.URL.Query()
	limit, err := strconv.Atoi(cmp.Or(q.Get("limit"), "50"))
	if err != nil || limit < 1 || limit > 200 {
		return 0, nil, refuse(400, "bad_request", "limit must be 1 to 200")
	}
	all := []Message{}
	for _, m := range s.messages {
		if m.Conversation == r.PathValue("id") {
			all = append(all, *m)
		}
	}
	slices.SortFunc(all, func(a, b Message) int { return cmp.Or(cmp.Compare(a.Place, b.Place), cmp.Compare(a.ID, b.ID)) })
	named := cmp.Or(q.Get("before"), q.Get("after"), q.Get("around"))
	i := slices.IndexFunc(all, func(m Message) bool { return m.ID == named || named == "unread" && m.Unread })
	var out wire.Window
	from, to := len(all)-limit, len(all)
	switch {
	case i < 0 && named != "" && named != "unread":
		return 0, nil, refuse(404, "not_found", "there is no such message")
	case i < 0:
	case q.Has("before"):
		from, to = i-limit, i
	case q.Has("after"):
		from, to = i+1, min(to, i+1+limit)
	default:
		out.At, to = all[i].ID, min(to, i+(limit+1)/2)
		from = to - limit
	}
	out.Messages, out.More, out.Newer = all[max(0, from):to], from > 0, to < len(all)
	return 200, out, nil
}

func (s *Server) postRead(r *http.Request) (int, any, *wire.Error) {
	var in wire.Reading
	if err := decode(r, &in); err != nil {
		return 0, nil, err
	}
	for _, id := range in.IDs {
		if m := s.find(id); m != nil && m.In == in.In && m.Unread {
			m.State, m.Unread = "read", false
			s.publish("state", *m)
		}
	}
	return 200, s.rowOf(in.In), nil
}

// getSearch finds texts that have q, all in one answer.
func (s *Server) getSearch(r *http.Request) (int, any, *wire.Error) {
	out := wire.Found{Messages: []Message{}}
	for _, m := range slices.Backward(s.messages) {
		if m.Text != nil && strings.Contains(strings.ToLower(*m.Text), strings.ToLower(r.URL.Query().Get("q"))) {
			out.Messages = append(out.Messages, *m)
		}
	}
	return 200, out, nil
}
