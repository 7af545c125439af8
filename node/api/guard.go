package api

import (
	"net/http"
	"runtime/debug"

	"outrider/node/api/listen"
	"outrider/node/api/whip"
	"outrider/node/internal/httpapi/apierr"
	"outrider/node/internal/httpapi/httpd"
)

// answerPolicy is the content policy of answers, which are data: should a
// browser be made to show one, it runs and loads nothing. The page's own
// policy comes with the page (node/web).
const answerPolicy = "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// secure sets the headers that every answer of the interface carries.
func secure(h http.Header) {
	h.Set("Content-Security-Policy", answerPolicy)
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("X-Frame-Options", "DENY")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
}

// Handler returns the interface: the routes with everything that holds for all
// requests. It is meant for Listeners, which mark what came by the socket.
func (s *Server) Handler() http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer s.survive(w, r)
		if s.cfg.Date != nil { // clients take the current time from it
			now := s.cfg.Date()
			r = r.WithContext(httpd.WithOffset(r.Context(), httpd.OffsetOf(now)))
			w.Header().Set("Date", now.UTC().Format(http.TimeFormat))
		}
		err := s.gate.Admit(r)
		if err != nil && !listen.From(r).Operator {
			r = whip.AllowCrossOrigin(w, r, s.mux.Match(r))
			err = s.gate.Admit(r)
		}
		if err != nil {
			secure(w.Header())
			apierr.Write(w, err)
			return
		}
		if !listen.IsCall(r.URL.Path) {
			s.serveWeb(w, r)
			return
		}
		secure(w.Header())
		w.Header().Set("Cache-Control", "no-store")
		s.logins.sessions.noteInput(r)
		if s.mux.Match(r) == "" {
			apierr.Write(w, s.mux.NoRoute(w, r))
			return
		}
		if s.cfg.CatchUp != nil {
			s.cfg.CatchUp(r.Context())
		}
		if s.router.console == nil {
			s.mux.ServeHTTP(w, r)
		} else if err := s.router.console.Authenticate(w, r, s.mux); err != nil {
			apierr.Write(w, err)
		}
	})
}

func (s *Server) serveWeb(w http.ResponseWriter, r *http.Request) {
	if s.cfg.Web == nil || listen.From(r).Operator {
		secure(w.Header())
		apierr.Write(w, httpd.Fail(http.StatusNotFound, "not_found", "there is no such path", "the endpoints are under /v1, see API.md"))
		return
	}
	s.cfg.Web.ServeHTTP(w, r)
}

// survive keeps the server alive when a handler panics, which is a bug of
// ours: the log gets the stack, the client an error.
func (s *Server) survive(w http.ResponseWriter, r *http.Request) {
	v := recover()
	if v == nil {
		return
	}
	if v == http.ErrAbortHandler {
		panic(v)
	}
	s.cfg.Log.Error("api: handler panicked", "err", v, "stack", string(debug.Stack()))
	secure(w.Header())
	apierr.Write(w, httpd.Fail(http.StatusInternalServerError, "internal", "the node could not do this", "see the node's log: outrider logs"))
}
