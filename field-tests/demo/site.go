package main

import (
	"context"
	"embed"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"time"
)

//go:embed static
var static embed.FS

// A site serves the demo page and its three panes, each on a loopback port of its own.
type site struct {
	url    string
	page   *port
	panes  map[*member]*port
	unit   *unit
	patrol *patrol
}

// A port is an HTTP server whose address is known before its handler. Early requests wait.
type port struct {
	listener net.Listener
	server   http.Server
}

func listenPort() (*port, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	return &port{listener: l, server: http.Server{ReadHeaderTimeout: time.Minute}}, nil
}

func (p *port) origin() string { return "http://" + p.listener.Addr().String() }

func (p *port) serve(h http.Handler) {
	p.server.Handler = h
	go func() { _ = p.server.Serve(p.listener) }() // until close
}

func (p *port) close() {
	_ = p.server.Close()
	_ = p.listener.Close() // in case it was never served
}

func listenSite(u *unit) (*site, error) {
	page, err := listenPort()
	if err != nil {
		return nil, err
	}
	s := &site{url: page.origin() + "/", page: page, panes: map[*member]*port{}, unit: u}
	for _, m := range u.members {
		pane, err := listenPort()
		if err != nil {
			s.close()
			return nil, err
		}
		s.panes[m] = pane
	}
	return s, nil
}

// serve starts to answer requests.
func (s *site) serve(ctx context.Context, p *patrol) error {
	s.patrol = p
	err := forAll(s.unit.members, func(m *member) error {
		pane, err := newPane(ctx, m, s.page.origin())
		if err == nil {
			s.panes[m].serve(pane)
		}
		return err
	})
	if err == nil {
		s.page.serve(s.routes())
	}
	return err
}

// close may be called more than once.
func (s *site) close() {
	s.page.close()
	for _, pane := range s.panes {
		pane.close()
	}
}

func (s *site) routes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) { http.ServeFileFS(w, r, static, "static/demo.html") })
	mux.Handle("GET /static/", http.FileServerFS(static))
	mux.HandleFunc("GET /state", s.serveState)
	mux.Handle("POST /text", action(s.patrol.sendCheck))
	mux.Handle("POST /file", action(s.patrol.sendScan))
	for name, end := range s.unit.ends() {
		for verb, up := range map[string]bool{"cut": false, "restore": true} {
			mux.Handle("POST /links/"+name+"/"+verb, action(func(ctx context.Context) error { return s.unit.relay().API.SetLink(ctx, end.node, up) }))
		}
	}
	guarded := http.NewCrossOriginProtection().Handler(mux)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// The panes accept only this origin as their parent. This also stops DNS rebinding.
		if "http://"+r.Host != s.page.origin() {
			http.Redirect(w, r, s.url, http.StatusSeeOther)
			return
		}
		w.Header().Set("Content-Security-Policy", "default-src 'self'; img-src data:; frame-src http://127.0.0.1:*; frame-ancestors 'none'")
		w.Header().Set("Cache-Control", "no-store")
		guarded.ServeHTTP(w, r)
	})
}

// An action is what a button of the page does.
type action func(context.Context) error

func (a action) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if err := a(r.Context()); err != nil {
		http.Error(w, err.Error(), http.StatusConflict)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// pageState is the response to GET /state. Its maps are keyed by the name of a node.
type pageState struct {
	Panes map[string]string `json:"panes"` // URLs
	Links map[string]string `json:"links"` // see unit.links
	Last  *textStatus       `json:"last"`
}

func (s *site) serveState(w http.ResponseWriter, r *http.Request) {
	links, linksErr := s.unit.links(r.Context())
	last, lastErr := s.patrol.lastText(r.Context())
	if err := errors.Join(linksErr, lastErr); err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	state := pageState{Panes: map[string]string{}, Links: links, Last: last}
	for m, pane := range s.panes {
		screen := "chats/c/" + s.patrol.chats[m]
		if m == s.unit.relay() {
			screen = "map"
		}
		state.Panes[m.Name] = pane.origin() + "/#/" + screen
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(state) // fails only if the browser has left
}
