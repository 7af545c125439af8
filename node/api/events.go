package api

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"time"

	"outrider/mesh/identity"
	"outrider/node/api/listen"
	"outrider/node/internal/httpapi/httpd"
)

// streams are the open event streams, which are bounded.
type streams struct {
	hub      *Hub
	callers  callers
	timeouts listen.Timeouts

	mu  sync.Mutex
	all int
	by  map[identity.UserID]int
}

func newStreams(hub *Hub, who callers, times listen.Timeouts) *streams {
	return &streams{hub: hub, callers: who, timeouts: times, by: make(map[identity.UserID]int)}
}

func (s *streams) add(m *router) {
	m.HandlePersonal("GET /v1/events", httpd.Operator|httpd.Users, s.events).Describe(httpd.Doc{
		Summary: "Stream live events", Response: httpd.EventStream,
		Text: "A stream of server-sent events (WHATWG HTML 9.2). On the socket without a session, it carries only the node's " +
			"own events, `banner` and `link`.",
	})
}

// A stream writes server-sent events (WHATWG HTML, section 9.2). Every write
// has a deadline, so a reader that stops reading is cut off, not waited for.
type stream struct {
	w       http.ResponseWriter
	rc      *http.ResponseController
	timeout time.Duration
}

// open begins a stream of a user, of the operator for nil. close must follow unless
// there is an error. A nil stream without one belongs to a reader who is gone.
func (s *streams) open(w http.ResponseWriter, user *identity.UserID) (st *stream, close func(), err error) {
	if !s.enter(user) {
		return nil, nil, tooManyStreams()
	}
	st = &stream{w: w, rc: http.NewResponseController(w), timeout: s.timeouts.Progress}
	h := w.Header()
	h.Set("Content-Type", "text/event-stream; charset=utf-8")
	h.Set("X-Accel-Buffering", "no")
	w.WriteHeader(http.StatusOK)
	if st.comment("ok") != nil {
		st = nil
	}
	return st, func() { s.leave(user) }, nil
}

// Stream implements httpd.Streams.
func (s *streams) Stream(w http.ResponseWriter, run func(httpd.SendEvent)) error {
	st, close, err := s.open(w, nil)
	if err != nil {
		return err
	}
	defer close()
	if st != nil {
		run(st.send)
	}
	return nil
}

func tooManyStreams() error {
	f := httpd.Fail(http.StatusTooManyRequests, "too_many_streams", "too many event streams are open", "close one")
	f.RetryAfter = 5 * time.Second
	return f
}

// send writes one event. Data is JSON and so has no line breaks.
func (st *stream) send(id, kind string, data []byte) error {
	var b strings.Builder
	if id != "" {
		b.WriteString("id: " + id + "\n")
	}
	b.WriteString("event: " + kind + "\ndata: ")
	b.Write(data)
	b.WriteString("\n\n")
	return st.write(b.String())
}

func (st *stream) comment(text string) error { return st.write(": " + text + "\n\n") }

func (st *stream) write(text string) error {
	if err := st.rc.SetWriteDeadline(time.Now().Add(st.timeout)); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	if _, err := st.w.Write([]byte(text)); err != nil {
		return err
	}
	if err := st.rc.Flush(); err != nil && !errors.Is(err, http.ErrNotSupported) {
		return err
	}
	return nil
}

// events is GET /v1/events: a user's events with a session, the node's own
// through the socket without one.
func (s *streams) events(w http.ResponseWriter, r *httpd.Request) error {
	ses := sessionOf(r)
	var user *identity.UserID
	if ses != nil {
		user = &r.User
	}
	rg := s.hub.ringOf(user)
	if rg == nil {
		return httpd.ErrNoSession
	}
	st, close, err := s.open(w, user)
	if err != nil {
		return err
	}
	defer close()
	if st != nil {
		s.follow(r, st, rg, ses)
	}
	return nil
}

// follow writes events until the client goes, the session ends, or the server
// stops.
func (s *streams) follow(r *httpd.Request, st *stream, rg *ring, ses *session) {
	pos, ok := s.startPosition(r, rg, st)
	beat := time.NewTicker(s.timeouts.Beat)
	defer beat.Stop()
	var ended chan struct{}
	if ses != nil {
		ended = ses.ended
	}
	for ok {
		evs, last, reset, more, over := rg.after(pos)
		if reset {
			if st.send(s.hub.idText(last), "reset", []byte("{}")) != nil {
				return
			}
			pos = last
			continue
		}
		for _, e := range evs {
			pos = e.seq
			if !s.visible(r, e) {
				continue
			}
			servedIn(r).add(e.unconfirmed)
			if st.send(s.hub.idText(e.seq), e.kind, e.data) != nil {
				return
			}
		}
		if over {
			return
		}
		select {
		case <-more:
		case <-servedIn(r).due():
			servedIn(r).record(r.Context())
		case <-beat.C:
			if st.comment("beat") != nil {
				return
			}
		case <-ended:
			return
		case <-r.Context().Done():
			return
		}
		if ses != nil && !s.callers.sessions.alive(ses) {
			return
		}
	}
}

// visible keeps events about neighbours from those who may not list them. The standing
// is checked for each, since it can change while a stream is open.
func (s *streams) visible(r *httpd.Request, e event) bool {
	if e.kind == "link" && !r.Kind.Has(httpd.Operator) {
		return s.callers.user(sessionOf(r)).Kind.Has(httpd.Insiders)
	}
	return !r.Hidden(e.in)
}

// startPosition finds where a stream goes on: behind Last-Event-ID if that is
// still in the ring, else at the newest event after a reset.
func (s *streams) startPosition(r *httpd.Request, rg *ring, st *stream) (uint64, bool) {
	id := r.Header.Get("Last-Event-ID")
	if id != "" {
		if seq, ok := s.hub.position(id); ok {
			return seq, true
		}
	}
	_, last, _, _, _ := rg.after(^uint64(0))
	if id == "" {
		// The first event names the place, so that a stream that is cut
		// before anything happened can resume too.
		return last, st.send(s.hub.idText(last), "hello", []byte(fmt.Sprintf(`{"version":%q}`, httpd.Version))) == nil
	}
	return last, st.send(s.hub.idText(last), "reset", []byte("{}")) == nil
}

// enter counts a stream, unless there are too many.
func (s *streams) enter(user *identity.UserID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.all >= MaxStreams || user != nil && s.by[*user] >= MaxUserStreams {
		return false
	}
	s.all++
	if user != nil {
		s.by[*user]++
	}
	return true
}

func (s *streams) leave(user *identity.UserID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all--
	if user == nil {
		return
	}
	if s.by[*user]--; s.by[*user] == 0 {
		delete(s.by, *user)
	}
}
