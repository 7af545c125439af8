package api

import (
	"maps"
	"testing"

	"outrider/node/api/drawers"
	"outrider/node/api/find"
	"outrider/node/api/talk"
	"outrider/node/api/transfers"
	"outrider/node/internal/httpapi/httpd"
)

// The handlers of release 2 work with their caller's functions, and return what the router writes.
func TestRelease2CallsMatchTheRouter(t *testing.T) {
	released := talk.Calls()
	for _, more := range []map[string]talk.Call{find.Calls(), drawers.Calls(), transfers.Calls()} {
		maps.Copy(released, more)
	}
	untested := maps.Clone(released)
	for _, c := range endpoints {
		b, old := newBench(t), newBench(t)
		pattern := b.srv.mux.Match(b.socket(c.method, c.path, "").Request)
		if released[pattern] == nil {
			continue
		}
		delete(untested, pattern)
		routes := newRouter(old.srv.logins, old.srv.cfg)
		routes.Handle(pattern, httpd.Users, httpd.JSON(func(r *httpd.Request) (any, error) {
			return released[pattern](talk.Request{
				Request: r.Request, User: r.Session.Talk(), Body: r.Decode, Once: r.IdempotencyKey, Whom: r.Conversation,
				Hidden: r.Hidden, View: messageView, Row: conversationView, Query: r.Query, Patiently: r.WithoutDeadline,
			})
		}))
		token := old.login("Alice")
		old.h = routes.build()
		got := old.socket(c.method, c.path, c.body).bearer(token).do()
		want := b.socket(c.method, c.path, c.body).bearer(b.login("Alice")).do()
		if got.Code != want.Code || got.Body.String() != want.Body.String() {
			t.Errorf("%s: %d %s, want %d %s", pattern, got.Code, got.Body, want.Code, want.Body)
		}
	}
	if len(released) < 23 || len(untested) > 0 {
		t.Errorf("release 2 had 23 handlers; there are %d, and %d were not called", len(released), len(untested))
	}
}
