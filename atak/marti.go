package atak

import (
	"cmp"
	"errors"
	"net/http"
	"strings"
	"time"

	"outrider/atak/datapkg"
	"outrider/atak/depot"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
	"outrider/atak/stream"
)

// The HTTPS interface implements the Marti API calls that stock clients make. Every call needs a
// client certificate, and returns only the data of that certificate's user.

// requestTimeout is the timeout of a request that carries no file.
const requestTimeout = 15 * time.Second

// A sessionHandler serves one user's request.
type sessionHandler func(w http.ResponseWriter, r *http.Request, d *userSession) error

// authenticated wraps a handler: it finds the user of the request's certificate, sets the
// deadlines, and converts errors to responses.
func (s *Server) authenticated(h sessionHandler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close") // some libraries open a connection per call and never close it
		rc := http.NewResponseController(w)
		err := errors.Join(rc.SetReadDeadline(time.Now().Add(requestTimeout)), rc.SetWriteDeadline(time.Now().Add(requestTimeout)))
		if err != nil || r.TLS == nil {
			http.Error(w, "not served", http.StatusInternalServerError)
			return
		}
		us, err := s.session(r.Context(), *r.TLS)
		if err == nil {
			defer us.clients.release()
			us.files.reachedAt(r)
			err = h(w, r, us)
		} else {
			s.refused()
		}
		if err != nil {
			s.fail(w, r, err)
		}
	}
}

// statuses maps errors to HTTP status codes.
var statuses = []struct {
	is     error
	status int
}{
	{ErrRefused, http.StatusForbidden}, {ErrNotFound, http.StatusNotFound}, {ErrFull, http.StatusInsufficientStorage},
	{ErrTooLarge, http.StatusRequestEntityTooLarge}, {depot.ErrBad, http.StatusBadRequest},
	{datapkg.ErrUnsafe, http.StatusBadRequest},
}

// statusOf returns the HTTP status for a refusal, and 0 for any other error.
func statusOf(err error) int {
	if no, ok := errors.AsType[*mission.Refusal](err); ok {
		return no.Status
	}
	if _, ok := errors.AsType[marti.Invalid](err); ok {
		return http.StatusBadRequest
	}
	for _, st := range statuses {
		if errors.Is(err, st.is) {
			return st.status
		}
	}
	return map[stream.Reason]int{stream.Forbidden: http.StatusForbidden, stream.NoReceiver: http.StatusNotFound}[reasonOf(err)]
}

// httpLossReason returns the reason under which a failed request is counted.
func httpLossReason(err error) stream.Reason {
	return cmp.Or(map[int]stream.Reason{
		http.StatusBadRequest: stream.Malformed, http.StatusForbidden: stream.Forbidden, http.StatusNotFound: stream.NoReceiver,
		http.StatusConflict: stream.NoReceiver, http.StatusRequestEntityTooLarge: stream.TooLarge, http.StatusInsufficientStorage: stream.Full,
	}[statusOf(err)], stream.Failed)
}

func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	if r.Method != http.MethodGet && r.Method != http.MethodHead { // a failed read loses no data
		kind := stream.File
		if strings.HasPrefix(r.URL.Path, mission.Prefix) {
			kind = stream.Mission
		}
		s.lose(kind, httpLossReason(err))
	}
	if status := statusOf(err); status != 0 {
		http.Error(w, err.Error(), status)
		return
	}
	if r.Context().Err() == nil {
		s.log.Warn("atak: a request failed", "err", err)
	}
	http.Error(w, "the request failed on the node; see outrider logs there", http.StatusInternalServerError)
}

// answer writes data in the JSON envelope that most Marti responses use.
func (s *Server) answer(w http.ResponseWriter, kind string, data any) error {
	return depot.WriteJSON(w, "application/json", marti.Envelope(s.tag, kind, data))
}

func noContent(w http.ResponseWriter, _ *http.Request, _ *userSession) error {
	w.WriteHeader(http.StatusNoContent)
	return nil
}

func (s *Server) version(w http.ResponseWriter, _ *http.Request, _ *userSession) error {
	return depot.WriteText(w, "text/plain", "Outrider "+s.cfg.Version)
}

func (s *Server) versionConfig(w http.ResponseWriter, r *http.Request, _ *userSession) error {
	return s.answer(w, "ServerConfig", map[string]string{"version": s.cfg.Version, "api": "3", "hostname": r.Host})
}

func (s *Server) groupCache(w http.ResponseWriter, _ *http.Request, _ *userSession) error {
	return s.answer(w, "java.lang.Boolean", false)
}
