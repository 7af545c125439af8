package fakeapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"outrider/node/api/wire"
)

const cookieName = "outrider_session"

func refuse(status int, code, message string) *wire.Error {
	return &wire.Error{Status: status, Code: code, Message: message}
}

func answer(w http.ResponseWriter, status int, v any) {
	w.Header().Set("Content-Type", "application/json; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(status)
	json.NewEncoder(w).Encode(v)
}

func answerError(w http.ResponseWriter, e *wire.Error) {
	if e.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int((e.RetryAfter+time.Second-1)/time.Second)))
	}
	answer(w, e.Status, wire.Failed{Error: e})
}

// A call answers a request of the logged-in user. The lock is held.
type call func(s *Server, r *http.Request) (status int, out any, err *wire.Error)

var calls = map[string]call{
	"GET /v1/session":                     (*Server).getSession,
	"GET /v1/users":                       (*Server).getUsers,
	"GET /v1/keep":                        (*Server).getKeep,
	"GET /v1/uploads/{name}":              (*Server).noUploads,
	"GET /v1/peers":                       (*Server).getPeers,
	"GET /v1/links":                       (*Server).getLinks,
	"GET /v1/contacts":                    (*Server).getContacts,
	"GET /v1/files":                       (*Server).getFiles,
	"POST /v1/users/{id}/release":         (*Server).postRelease,
	"POST /v1/users/{id}/key":             (*Server).postKey,
	"POST /v1/messages/{id}/dismiss":      act("dismiss"),
	"GET /v1/conversations":               (*Server).getConversations,
	"GET /v1/conversations/{id}/messages": (*Server).getMessages,
	"POST /v1/read":                       (*Server).postRead,
	"GET /v1/search":                      (*Server).getSearch,
	"POST /v1/messages":                   (*Server).postMessage,
	"POST /v1/locations":                  (*Server).postLocation,
	"GET /v1/position":                    (*Server).getPosition,
	"GET /v1/locations":                   (*Server).getPlaces,
	"GET /v1/locations/live":              (*Server).getShares,
	"POST /v1/locations/live":             (*Server).postShare,
	"DELETE /v1/locations/live":           (*Server).deleteShare,
	"PUT /v1/locations/live/position":     (*Server).putPlace,
	"GET /v1/messages/{id}":               (*Server).getMessage,
	"GET /v1/messages/{id}/why":           (*Server).getWhy,
	"POST /v1/messages/{id}/retry":        act("retry"),
	"POST /v1/messages/{id}/recall":       act("recall"),
	"POST /v1/messages/{id}/read":         act("read"),
	"GET /v1/failures":                    (*Server).getFailures,
	"GET /v1/policy":                      (*Server).getPolicy,
	"GET /v1/archive":                     (*Server).getArchive,
	"GET /v1/calls":                       (*Server).getCalls,
}

func (s *Server) routes() *http.ServeMux {
	m := http.NewServeMux()
	for pattern, c := range calls {
		m.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			s.mu.Lock()
			status, out, err := c(s, r)
			body, _ := json.Marshal(out) // as it is now, whatever happens while the answer is held back
			lose := s.loseSend && pattern == "POST /v1/messages" && err == nil
			s.loseSend, s.down = s.loseSend && !lose, s.down || lose && s.killed
			s.mu.Unlock()
			s.wait(r)
			switch {
			case lose:
				hangUp(w)
			case err != nil:
				answerError(w, err)
			default:
				answer(w, status, json.RawMessage(body))
			}
		})
	}
	m.HandleFunc("GET /v1/status", s.getStatus)
	m.HandleFunc("GET /v1/login", func(w http.ResponseWriter, _ *http.Request) { answer(w, http.StatusOK, wire.LoginScreen{}) })
	m.HandleFunc("POST /v1/session", s.login)
	m.HandleFunc("DELETE /v1/session", s.logout)
	m.HandleFunc("GET /v1/events", s.stream)
	m.HandleFunc("POST /v1/files", s.postFile)
	m.HandleFunc("GET /v1/files/{id}", s.getFile)
	return m
}

// api checks what the node checks of every request and routes it.
func (s *Server) api(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if r.Method != http.MethodGet && (r.Header.Get("X-Outrider") != "1" || r.Header.Get("Origin") != "http://"+r.Host) {
		answerError(w, refuse(403, "missing_header", "the request lacks X-Outrider or Origin"))
		return
	}
	s.mu.Lock()
	planned, broken := s.fail[r.Method+" "+r.URL.Path]
	s.mu.Unlock()
	if broken {
		s.wait(r)
		answerError(w, &planned)
		return
	}
	free := r.URL.Path == "/v1/login" || r.URL.Path == "/v1/status" || r.Method == http.MethodPost && r.URL.Path == "/v1/session"
	s.noteInput(r)
	if !free && !s.loggedIn(r) {
		answerError(w, s.noSession())
		return
	}
	s.routes().ServeHTTP(w, r)
}

func (s *Server) loggedIn(r *http.Request) bool {
	c, err := r.Cookie(cookieName)
	s.mu.Lock()
	defer s.mu.Unlock()
	return err == nil && s.sessions[c.Value]
}

// decode reads a JSON body as strictly as the node does.
func decode(r *http.Request, v any) *wire.Error {
	if !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
		return refuse(415, "bad_content_type", "the body must be JSON")
	}
	b, err := io.ReadAll(io.LimitReader(r.Body, 256<<10))
	if err != nil {
		return refuse(400, "bad_request", "the body ended early")
	}
	if e, ok := errors.AsType[*wire.Error](wire.Parse(b, v)); ok {
		return e
	}
	return nil
}

func (s *Server) session() wire.Session {
	out := wire.Session{UserID: s.me.ID, Name: s.me.Name, Expires: wire.At(time.Now().Add(time.Hour))}
	if s.lock.after > 0 {
		left := int64((s.lock.after - time.Since(s.lock.input)) / time.Second)
		out.LockInS = &left
	}
	return out
}

func (s *Server) login(w http.ResponseWriter, r *http.Request) {
	var in wire.Login
	if err := decode(r, &in); err != nil {
		answerError(w, err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.limit > 0:
		e := refuse(429, "too_many_attempts", "too many attempts to log in")
		e.RetryAfter = s.limit
		answerError(w, e)
	case in.User != s.me.Name || in.Password != s.password:
		answerError(w, refuse(401, "bad_password", "wrong name or password"))
	default:
		token := NewID()
		s.sessions[token] = true
		s.lock.input, s.lock.why = time.Now(), ""
		http.SetCookie(w, &http.Cookie{Name: cookieName, Value: token, Path: "/", HttpOnly: true, SameSite: http.SameSiteStrictMode})
		answer(w, 201, s.session())
	}
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request) {
	c, _ := r.Cookie(cookieName)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, c.Value)
	w.WriteHeader(http.StatusNoContent)
}

func (s *Server) getStatus(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer(w, 200, wire.Status{
		Node: strings.Repeat("nq3k7", 10) + "ab", Name: s.name, Version: s.version, API: "1", UptimeS: 93784,
		Network: &wire.NetworkName{ID: strings.Repeat("w", 52), Name: "eagle"}, Banner: s.banner, Contacts: s.banner.Contacts, Links: s.links,
		Channels: s.radios, Gateway: s.gateway, Warnings: append([]Warning{}, s.warnings...), Store: wire.Store{Bundles: 1284, Bytes: 361_000_000, LimitBytes: 2_000_000_000},
	})
}

func (s *Server) getSession(*http.Request) (int, any, *wire.Error) { return 200, s.session(), nil }

func (s *Server) getUsers(*http.Request) (int, any, *wire.Error) {
	return 200, wire.Users{Users: s.users}, nil
}

func (s *Server) getLinks(*http.Request) (int, any, *wire.Error) {
	return 200, wire.Links{Links: s.links}, nil
}

func (s *Server) getContacts(*http.Request) (int, any, *wire.Error) {
	return 200, wire.Contacts{Contacts: append([]Contact{}, s.contacts...), Hours: 24}, nil
}

func (s *Server) getFiles(r *http.Request) (int, any, *wire.Error) {
	limit, err := strconv.Atoi(r.URL.Query().Get("limit"))
	if err != nil || limit < 1 || limit > 200 {
		return 0, nil, refuse(400, "bad_request", "limit must be 1 to 200")
	}
	out := []Message{}
	before, found := r.URL.Query().Get("before"), false
	all := slices.Clone(s.messages)
	slices.SortStableFunc(all, func(a, b *Message) int { return b.Sent.Compare(a.Sent.Time) })
	for _, m := range all {
		if m.File != nil && (before == "" || found) && len(out) < limit {
			out = append(out, *m)
		}
		found = found || m.ID == before
	}
	return 200, wire.MessagePage{Messages: out, More: len(out) == limit}, nil
}

func (s *Server) postKey(r *http.Request) (int, any, *wire.Error) {
	var in wire.Trust
	if err := decode(r, &in); err != nil {
		return 0, nil, err
	}
	i := slices.IndexFunc(s.users, func(u User) bool { return u.ID == r.PathValue("id") })
	if i < 0 {
		return 0, nil, refuse(404, "not_found", "there is no such person")
	}
	if in.Verified == nil || s.users[i].Fingerprint != in.Fingerprint {
		return 0, nil, refuse(409, "other_key", "the person has another key now")
	}
	s.users[i].Verified, s.users[i].KeyChanged = *in.Verified, false
	s.publish("contact", struct{}{})
	return 200, s.users[i], nil
}

// getPosition answers as a node without a receiver, or where SetFix has put it.
func (s *Server) getPosition(*http.Request) (int, any, *wire.Error) {
	if s.fix == nil {
		return 200, wire.Position{State: "off"}, nil
	}
	return 200, wire.Position{State: "fix", Fix: s.fix}, nil
}

// SetFix says where the node is.
func (s *Server) SetFix(lat, lon float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fix = &wire.Fix{Lat: lat, Lon: lon, Time: wire.At(time.Now())}
}

func (s *Server) getPeers(*http.Request) (int, any, *wire.Error) {
	out := wire.Peers{Peers: []wire.Peer{}, Refused: []wire.Offender{}}
	for _, l := range s.links {
		out.Peers = append(out.Peers, wire.Peer{ID: l.Node, Name: l.Name, Addrs: []string{l.Addr}, Up: l.Up, InReach: slices.Contains(s.inReach, l.Node), Blocked: l.Blocked, LastHeard: l.LastHeard})
	}
	return 200, out, nil
}

// person finds whom to, or in, names; -1 is nobody.
func (s *Server) person(to, in string) int {
	return slices.IndexFunc(s.users, func(u User) bool { return u.ID == to || in == "dm:"+u.ID })
}

// addressed makes the message of a draft. The lock is held.
func (s *Server) addressed(d wire.Draft) (*Message, *wire.Error) {
	var m *Message
	i := s.person(d.To, d.In)
	name, group := s.groups[d.In]
	switch {
	case group:
		m = s.base(Person{}, true)
		InGroup(d.In, name)(m)
	case i < 0:
		return nil, refuse(404, "not_found", "there is no such person")
	default:
		m = s.base(s.users[i].Person, true)
		if !s.users[i].HasKeys {
			m.State = "waiting-for-keys"
		}
	}
	if d.Precedence != "" {
		if !slices.Contains([]string{"routine", "priority", "immediate", "flash"}, d.Precedence) {
			return nil, refuse(400, "bad_request", "precedence must be routine, priority, immediate or flash")
		}
		m.Precedence = d.Precedence
	}
	if d.TTLS != nil {
		if *d.TTLS < 60 {
			return nil, refuse(400, "bad_request", "ttl_s must be 60 or more")
		}
		m.Expires = wire.At(m.Sent.Add(time.Duration(*d.TTLS) * time.Second))
	}
	return m, nil
}

// accept takes a message once for each Idempotency-Key.
func (s *Server) accept(r *http.Request, m *Message) (int, any, *wire.Error) {
	if key := r.Header.Get("Idempotency-Key"); key != "" {
		if known := s.once[key]; known != nil {
			return 201, *known, nil
		}
		s.once[key] = m
	}
	s.messages = append(s.messages, m)
	s.publish("message", *m)
	return 201, *m, nil
}

func (s *Server) postMessage(r *http.Request) (int, any, *wire.Error) {
	var in wire.NewText
	if err := decode(r, &in); err != nil {
		return 0, nil, err
	}
	if in.Text == "" || len(in.Text) > 32<<10 {
		return 0, nil, refuse(400, "bad_request", "text must have 1 to 32768 bytes")
	}
	m, err := s.addressed(in.Draft)
	if err != nil {
		return 0, nil, err
	}
	m.Text = &in.Text
	return s.accept(r, m)
}

func (s *Server) postLocation(r *http.Request) (int, any, *wire.Error) {
	var in wire.NewLocation
	if err := decode(r, &in); err != nil {
		return 0, nil, err
	}
	if in.Lat == nil || in.Lon == nil || len(in.Note) > 200 {
		return 0, nil, refuse(400, "bad_request", "lat and lon are needed, note has at most 200 bytes")
	}
	m, err := s.addressed(in.Draft)
	if err != nil {
		return 0, nil, err
	}
	m.Type, m.Location = "location", &Location{Lat: *in.Lat, Lon: *in.Lon, AccuracyM: uint32(in.AccuracyM), Note: in.Note}
	return s.accept(r, m)
}

func (s *Server) postFile(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the browser stopped the upload
	}
	q := r.URL.Query()
	for k := range q {
		if !slices.Contains([]string{"to", "in", "name", "precedence", "ttl_s"}, k) {
			answerError(w, refuse(400, "bad_request", "the query has an unknown field"))
			return
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	m, failed := s.addressed(wire.Draft{To: q.Get("to"), In: q.Get("in"), Precedence: q.Get("precedence")})
	if failed != nil {
		answerError(w, failed)
		return
	}
	n := uint64(len(body))
	m.Type, m.File = "file", &File{Name: q.Get("name"), Size: n, MediaType: r.Header.Get("Content-Type"), Have: n, Total: n, Complete: true}
	s.content[m.ID] = body
	_, out, _ := s.accept(r, m)
	answer(w, 201, out)
}

func (s *Server) getFile(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	m, data := s.find(r.PathValue("id")), s.content[r.PathValue("id")]
	s.mu.Unlock()
	switch {
	case m == nil || m.File == nil:
		answerError(w, refuse(404, "not_found", "there is no such file"))
	case !m.File.Complete:
		answerError(w, refuse(409, "not_complete", "parts of the file have not arrived"))
	default:
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", "attachment")
		w.Header().Set("Content-Length", strconv.Itoa(len(data)))
		w.Write(data)
	}
}

func (s *Server) getMessage(r *http.Request) (int, any, *wire.Error) {
	if m := s.find(r.PathValue("id")); m != nil {
		return 200, *m, nil
	}
	return 0, nil, refuse(404, "not_found", "there is no such message")
}

func (s *Server) getWhy(r *http.Request) (int, any, *wire.Error) {
	m := s.find(r.PathValue("id"))
	if m == nil {
		return 0, nil, refuse(404, "not_found", "there is no such message")
	}
	w, ok := s.why[m.ID]
	if !ok {
		w = Why{Summary: "The message is " + m.State + ".", Facts: []string{"This node holds a copy."}, Next: "It goes at the next contact."}
	}
	w.Message, w.State = *m, m.State
	return 200, w, nil
}

func act(action string) call {
	return func(s *Server, r *http.Request) (int, any, *wire.Error) {
		m := s.find(r.PathValue("id"))
		if m == nil {
			return 0, nil, refuse(404, "not_found", "there is no such message")
		}
		switch {
		case action == "retry" && m.Outgoing && (m.State == "failed" || m.State == "queued"):
			m.State, m.Reason, m.Hint, m.ReasonCode = "queued", "", "", ""
		case action == "recall" && m.Outgoing && m.State != "recalled" && m.State != "expired":
			m.State, m.Reason, m.Hint, m.Text = "recalled", "", "", nil
		case action == "dismiss" && m.Outgoing && slices.Contains(stuck, m.State):
			m.Dismissed = true
		case action == "read" && !m.Outgoing:
			m.State, m.Unread = "read", false
		default:
			return 0, nil, refuse(409, "wrong_state", "not possible in this state")
		}
		s.publish("state", *m)
		return 200, *m, nil
	}
}

// stuck are the states of failures.
var stuck = []string{"failed", "expired", "waiting-for-keys"}

func (s *Server) getFailures(*http.Request) (int, any, *wire.Error) {
	out := []Message{}
	for _, m := range s.messages {
		if m.Outgoing && !m.Dismissed && slices.Contains(stuck, m.State) {
			out = append(out, *m)
		}
	}
	return 200, wire.Messages{Messages: out}, nil
}

// stream is GET /v1/events, with resumption behind Last-Event-ID.
func (s *Server) stream(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	if s.noEvents {
		s.mu.Unlock()
		answerError(w, refuse(502, "bad_gateway", "no streams here"))
		return
	}
	s.streams++
	mine := s.streams
	at := len(s.events)
	var epoch, n int
	resumed := false
	if id := r.Header.Get("Last-Event-ID"); id != "" {
		if _, err := fmt.Sscanf(id, "e%d-%d", &epoch, &n); err == nil && epoch == s.epoch && n <= at {
			at, resumed = n, true
		}
	}
	s.mu.Unlock()
	w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
	send := func(seq int, kind string, data any) {
		b, _ := json.Marshal(data)
		fmt.Fprintf(w, "id: e%d-%d\nevent: %s\ndata: %s\n\n", s.epoch, seq, kind, b)
	}
	switch {
	case !resumed && r.Header.Get("Last-Event-ID") != "":
		send(at, "reset", struct{}{})
	case !resumed:
		send(at, "hello", map[string]string{"version": "1"})
	}
	for {
		s.mu.Lock()
		for ; at < len(s.events); at++ {
			send(at+1, s.events[at].kind, s.events[at].data)
		}
		ended, more := mine < s.cut, s.changed
		s.mu.Unlock()
		if ended {
			return
		}
		w.(http.Flusher).Flush()
		select {
		case <-more:
		case <-r.Context().Done():
			return
		}
	}
}

// getCalls: nobody calls anybody here; field-tests/calls has real calls.
func (s *Server) getCalls(*http.Request) (int, any, *wire.Error) {
	return http.StatusOK, wire.Calls{Calls: []wire.Call{}}, nil
}
