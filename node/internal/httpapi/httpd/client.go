package httpd

import (
	"context"
	"net/http"

	"outrider/mesh/identity"
)

// BrowserCookie names the cookie that shows that a user has logged in with a browser before.
const BrowserCookie = "outrider_browser"

// A Client describes the sender of a request to code that sees only its context.
type Client struct {
	Operator bool            // at the Unix socket
	User     identity.UserID // whose session the request has, or zero
	Browser  string          // the value of BrowserCookie, not verified
}

type clientKey struct{}

// ClientOf returns the zero Client for a context that is not a request's.
func ClientOf(ctx context.Context) Client {
	c, _ := ctx.Value(clientKey{}).(Client)
	return c
}

func withClient(r *http.Request, caller Caller) *http.Request {
	c := Client{Operator: caller.Kind.Has(Operator), User: caller.User}
	if cookie, err := r.Cookie(BrowserCookie); err == nil {
		c.Browser = cookie.Value
	}
	return r.WithContext(context.WithValue(r.Context(), clientKey{}, c))
}
