// Package fakeapi serves the web app from the real API server, backed by the in-memory node of
// package apitest. A test changes that node, using the JSON types that the browser sees, while
// a browser shows it. Start with New. Middleware in front of the server injects faults: see
// faults.go.
package fakeapi

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api"
	"outrider/node/api/apitest"
	"outrider/node/api/listen"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/position"
)

// A Server is a fake node with one user account. It is safe for concurrent use.
type Server struct {
	faults
	http     *httptest.Server
	page     http.Handler
	uploads  string // a temporary folder
	node     *apitest.Node
	position *apitest.Position
	policy   policy
	account  atomic.Pointer[account]
	running  atomic.Pointer[process]
	roster   atomic.Pointer[wire.Roster]
}

// A process is the part of a node that a restart loses: sessions and events.
type process struct {
	handler  http.Handler
	hub      *api.Hub
	pageLock time.Duration
	ahead    atomic.Int64 // how far its clock is ahead, in nanoseconds
}

// New starts a node that serves page and has one account.
func New(page http.Handler, name, password string) *Server {
	s := &Server{page: page, uploads: must(os.MkdirTemp("", "fakeapi-"))}
	s.node = apitest.NewNode(apitest.NodeState{Banner: chat.Banner{State: chat.BannerAlone}, Status: api.Status{
		Node: sha256.Sum256([]byte("node")), Name: "Alpha", Version: "1.0.0", Uptime: 93784 * time.Second,
		Network: sha256.Sum256([]byte("network")), NetworkName: "eagle", Bundles: 1284, Bytes: 361_000_000, LimitBytes: 2_000_000_000,
	}})
	s.position = apitest.NewPosition(api.OwnPosition{State: position.Off}, time.Now, func(in identity.Conversation) (chat.Person, error) {
		return s.user().Partner(in)
	})
	s.Rename(name, password)
	s.start(0)
	s.http = httptest.NewServer(s.wrap(func(w http.ResponseWriter, r *http.Request) { s.running.Load().handler.ServeHTTP(w, r) }))
	return s
}

func (s *Server) start(pageLock time.Duration) {
	p := &process{hub: api.NewHub(), pageLock: pageLock}
	key := func(id identity.UserID) ([32]byte, error) { return sha256.Sum256(id[:]), nil }
	served := api.New(api.Config{
		Chat: s.node, Node: s.node, Position: s.position, Hub: p.hub, Web: s.page, PageLock: pageLock, Log: slog.Default(),
		Now:      func() time.Time { return time.Now().Add(time.Duration(p.ahead.Load())) },
		Features: []api.Feature{api.ServeKeep(key, s.uploads, 0), api.ServeConfigs(&s.policy), api.ServeCalls(noCalls{})},
	}).Handler()
	p.handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/clock/phone" { // its route is internal to the node
			w.WriteHeader(http.StatusNoContent)
			return
		}
		if r.URL.Path == "/v1/session/remember" { // it has no store of tokens
			http.Error(w, `{"error":{"code":"policy"}}`, http.StatusForbidden)
			return
		}
		if r.URL.Path == "/v1/login" { // its route is internal to the node
			s.serveLoginScreen(w)
			return
		}
		if roster := s.roster.Load(); roster != nil && r.URL.Path == "/v1/roster" { // its route is internal to the node
			w.Header().Set("Content-Type", "application/json")
			_ = json.NewEncoder(w).Encode(roster) // the browser has gone
			return
		}
		served.ServeHTTP(w, r)
	})
	s.running.Store(p)
}

func (s *Server) serveLoginScreen(w http.ResponseWriter) {
	status := s.node.State().Status
	screen := wire.LoginScreen{Node: status.Name, Network: status.NetworkName}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(screen) // a browser that is gone needs no answer
}

// noCalls is a call service with an empty list of calls. field-tests/calls tests real ones.
type noCalls struct{ api.Calls }

func (noCalls) Of(identity.UserID) ([]api.Call, error) { return nil, nil }

// SetRoster sets who was heard when. Until then the node has no roster.
func (s *Server) SetRoster(people ...wire.RosterEntry) {
	s.roster.Store(&wire.Roster{People: people, SilentAfterS: 900})
}

// URL is the page's address.
func (s *Server) URL() string { return s.http.URL }

// Close ends the server and its streams.
func (s *Server) Close() {
	s.Stop()
	s.http.Close()
	os.RemoveAll(s.uploads)
}

// Stop closes every connection, and the server answers nothing until Start.
func (s *Server) Stop() {
	s.set(func() { s.down = true })
	s.CutStreams()
	s.http.CloseClientConnections()
}

// Restart discards sessions and events, like a node that was killed.
func (s *Server) Restart() { s.LockPages(s.running.Load().pageLock) }

// LockPages restarts the node with the setting page.lock_after.
func (s *Server) LockPages(after time.Duration) {
	s.start(after)
	s.CutStreams()
	s.http.CloseClientConnections()
}

// AdvanceClock moves the clock by which the node ages its sessions.
func (s *Server) AdvanceClock(by time.Duration) { s.running.Load().ahead.Add(int64(by)) }

// Lock ends all sessions, as `outrider lock` does.
func (s *Server) Lock() { call[wire.Locked](s.running.Load().handler, "POST", "/v1/lock/all", "", "") }

// An account is the user, with a second API server through which tests read messages
// without touching the browser's sessions.
type account struct {
	user   *apitest.User
	reader http.Handler
	token  string
}

func (s *Server) user() *apitest.User { return s.account.Load().user }

// Rename replaces the account with a new one that has no contacts and no messages.
func (s *Server) Rename(name, password string) {
	id := NewID()
	a := &account{user: apitest.NewUser(apitest.UserState{
		Self:   chat.Person{ID: s.id(id), Name: name, HasKeys: true, Devices: 1, Fingerprint: fingerprint(0)},
		Why:    chat.Why{Summary: chat.Sentence{Code: "state_queued"}, Next: chat.Sentence{Code: "next_queued"}},
		Notify: func(id identity.UserID, u chat.Update) { s.running.Load().hub.Update(id, u) },
	})}
	s.node.Edit(func(n *apitest.NodeState) { n.Users, n.Password = []api.User{a.user}, password })
	a.reader = api.New(api.Config{Chat: s.node, Node: s.node, Position: s.position}).Handler()
	a.token = call[wire.Session](a.reader, "POST", "/v1/session", "", `{"user":"`+id+`","password":"any"}`).Token
	s.account.Store(a)
}

// get makes a GET request in the account's test session and decodes the response.
func get[T any](s *Server, path string) T {
	a := s.account.Load()
	return call[T](a.reader, "GET", path, a.token, "")
}

// call makes a request with the rights of the node's operator and decodes the response. It
// panics on failure.
func call[T any](h http.Handler, method, path, token, body string) (out T) {
	r := httptest.NewRequestWithContext(listen.Visitor{Operator: true}.With(context.Background()), method, path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Authorization", "Bearer "+token)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	if err := json.Unmarshal(w.Body.Bytes(), &out); err != nil || w.Code >= 300 {
		panic(fmt.Sprintf("fakeapi: %s %s: %d %s: %v", method, path, w.Code, w.Body, err))
	}
	return out
}

// must panics on an error, which means a mistake in the test.
func must[T any](v T, err error) T {
	if err != nil {
		panic("fakeapi: " + err.Error())
	}
	return v
}
