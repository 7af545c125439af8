package main

import (
	"context"
	"io"
	"log"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"

	"outrider/field-tests/scenario"
	"outrider/node/api/wire"
)

// newPane returns a proxy for a member's web app, which the page at parent may show in a frame.
//
// The proxy holds the session, because a browser has one session cookie for all ports of a host.
// It passes Host and Origin on, so the node still refuses requests from other sites.
func newPane(ctx context.Context, m *member, parent string) (http.Handler, error) {
	node, err := url.Parse(m.PageURL())
	if err != nil {
		return nil, err
	}
	var session wire.Session
	if err := m.Client().Do(ctx, "POST", "/v1/session", wire.Login{User: m.user, Password: scenario.UserPassword}, &session); err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("/", &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(node)
			r.Out.Host = r.In.Host
			r.Out.Header.Set("Authorization", "Bearer "+session.Token)
		},
		ModifyResponse: func(r *http.Response) error {
			r.Header.Del("X-Frame-Options")
			policies := r.Header["Content-Security-Policy"]
			for i, policy := range policies {
				policies[i] = strings.Replace(policy, "frame-ancestors 'none'", "frame-ancestors "+parent, 1)
			}
			return nil
		},
		Transport: &http.Transport{MaxIdleConnsPerHost: 8},
		ErrorLog:  log.New(io.Discard, "", 0), // every closed tab would print a line
	})
	// A pane could not log in again, so its Log out button only reloads it.
	mux.HandleFunc("DELETE /v1/session", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	return mux, nil
}
