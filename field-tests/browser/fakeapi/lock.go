package fakeapi

import (
	"net/http"
	"strconv"
	"time"

	"outrider/node/api/wire"
)

// pageLock is what the node knows of the person at the page.
type pageLock struct {
	after time.Duration // without input; 0: never
	input time.Time
	why   string // code of who comes without a session
}

// LockPages ends sessions when nobody has touched the page for so long.
func (s *Server) LockPages(after time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lock = pageLock{after: after, input: time.Now()}
}

// Lock ends all sessions, as `outrider lock` does.
func (s *Server) Lock() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.sessions)
	s.lock.why = "locked"
	s.cut = s.streams + 1
	s.wake()
}

// noteInput takes what the page says of its person, and ends the sessions when
// that was too long ago.
func (s *Server) noteInput(r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lock.after == 0 || len(s.sessions) == 0 {
		return
	}
	if ago, err := strconv.Atoi(r.Header.Get("Outrider-Idle")); err == nil {
		s.lock.input = time.Now().Add(-time.Duration(ago) * time.Second) // there is one window, and tests move its clock
	}
	if time.Since(s.lock.input) >= s.lock.after {
		clear(s.sessions)
		s.lock.why = "page_locked"
	}
}

// noSession is the answer to who has none.
func (s *Server) noSession() *wire.Error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lock.why != "" {
		return refuse(401, s.lock.why, "the session was locked")
	}
	return refuse(401, "no_session", "you are not logged in")
}
