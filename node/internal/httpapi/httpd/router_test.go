package httpd

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlyTheNamedAudienceReachesAHandler(t *testing.T) {
	kinds := []Audience{0, Anonymous, Loopback, Operator, AdminPage, AdminToken, Member, Guest, Blocked, Revoked}
	for _, audience := range kinds {
		for _, kind := range kinds {
			var served, refused bool
			table := Table{{Pattern: "GET /", Audience: audience, Handler: func(http.ResponseWriter, *Request) error { served = true; return nil }}}
			NewRouter(table, Config{
				Identify: func(*http.Request, Route) (Caller, error) { return Caller{Kind: kind}, nil },
				Fail:     func(http.ResponseWriter, *Request, error) { refused = true },
			}).ServeHTTP(httptest.NewRecorder(), httptest.NewRequest("GET", "/", nil))
			if want := kind == audience && audience != 0; served != want || refused == want {
				t.Errorf("a route for %q, called as %q: served %v, refused %v", audience, kind, served, refused)
			}
		}
	}
}
