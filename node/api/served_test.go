package api

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

type hidesNothing struct{ httpd.Input }

func (hidesNothing) Hidden(identity.Conversation) bool { return false }

type servedCounter struct {
	User
	count int
}

func (c *servedCounter) Served(_ context.Context, ids []chat.MessageID) error {
	c.count += len(ids)
	return nil
}

func TestStreamedMessagesAreRecordedUnlessTheWebAppConfirmsThem(t *testing.T) {
	hub := NewHub()
	hub.open(alice)
	hub.Update(alice, chat.Update{Kind: chat.UpdateMessage, Message: &chat.Message{ID: chat.MessageID{1}, AwaitsFetch: true}})
	hub.Update(alice, chat.Update{Kind: chat.UpdateMessage, Message: &chat.Message{ID: chat.MessageID{2}}})
	hub.ringOf(&alice).end()
	s := newStreams(hub, callers{}, listen.Timeouts{Beat: 1})
	route := recordingServed(httpd.Table{{Pattern: "GET /v1/events", Handler: s.events}}, nil)[0]
	for site, want := range map[string]int{"": 1, "same-origin": 0} {
		user := new(servedCounter)
		r := &httpd.Request{Request: httptest.NewRequest(http.MethodGet, "/v1/events", nil)}
		r.Header.Set("Sec-Fetch-Site", site)
		r.Header.Set("Last-Event-ID", hub.idText(0))
		r.User = alice
		r.Input = hidesNothing{}
		r.Session = userSession{User: user, session: new(session)}
		if err := route.Handler(httptest.NewRecorder(), r); err != nil {
			t.Fatal(err)
		}
		if user.count != want {
			t.Errorf("Sec-Fetch-Site %q: %d messages recorded, want %d", site, user.count, want)
		}
	}
}
