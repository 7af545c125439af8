package api

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// confirmedByWebApp are the routes whose messages the web app confirms with POST /v1/fetched. If it
// does not, they have not arrived.
var confirmedByWebApp = []string{"GET /v1/events", "GET /v1/conversations", "GET /v1/conversations/{id}/messages", "GET /v1/alerts"}

// streamGrace is how long the reader of an event stream has to confirm a message before it is
// recorded, which costs a bundle to its author.
const streamGrace = time.Second

// A servedRecorder is a User who records the messages that a client may hold without confirming them.
type servedRecorder interface {
	Served(ctx context.Context, ids []chat.MessageID) error
}

// servedMessages collects the unconfirmed messages in one response. A nil value ignores them.
type servedMessages struct {
	user  servedRecorder
	log   *slog.Logger
	ids   []chat.MessageID
	grace <-chan time.Time
}

// recordingServed returns a copy of the table whose handlers record the messages that they serve.
func recordingServed(table httpd.Table, log *slog.Logger) httpd.Table {
	table = slices.Clone(table)
	for i, route := range table {
		confirmed := slices.Contains(confirmedByWebApp, route.Pattern)
		table[i].Handler = func(w http.ResponseWriter, r *httpd.Request) error {
			ses, _ := r.Session.(userSession)
			user, records := ses.User.(servedRecorder)
			confirms := confirmed && fromWebApp(r.Request)
			if records && !confirms {
				ses.served = &servedMessages{user: user, log: log}
				r.Session = ses
				defer ses.served.record(r.Context())
			}
			return route.Handler(w, r)
		}
	}
	return table
}

// fromWebApp recognises the app's calls by their header, and its event stream by the browser's.
func fromWebApp(r *http.Request) bool {
	return r.Header.Get(idleHeader) != "" || r.Header.Get("Sec-Fetch-Site") == "same-origin"
}

func servedIn(r *httpd.Request) *servedMessages {
	ses, _ := r.Session.(userSession)
	return ses.served
}

// unconfirmedID returns the ID of a message that no client has confirmed, and otherwise zero.
func unconfirmedID(m *chat.Message) chat.MessageID {
	if m == nil || !m.AwaitsFetch {
		return chat.MessageID{}
	}
	return m.ID
}

func (s *servedMessages) add(id chat.MessageID) {
	if s != nil && !id.IsZero() {
		s.ids = append(s.ids, id)
	}
}

// due returns a channel that fires when a stream should call record.
func (s *servedMessages) due() <-chan time.Time {
	if s == nil {
		return nil
	}
	if s.grace == nil && len(s.ids) > 0 {
		s.grace = time.After(streamGrace)
	}
	return s.grace
}

// record hands the collected messages to chat. A failure must not keep the user from reading.
func (s *servedMessages) record(ctx context.Context) {
	if s == nil || len(s.ids) == 0 {
		return
	}
	if err := s.user.Served(context.WithoutCancel(ctx), s.ids); err != nil {
		s.log.Debug("api: cannot record which messages were served", "err", err)
	}
	s.ids = nil
	s.grace = nil
}
