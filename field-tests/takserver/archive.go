package takserver

import (
	"bytes"
	"net/http"
	"slices"
	"strings"
	"time"

	"outrider/atak/cot"
)

// A record is an event with the time at which the server got it.
type record struct {
	cot.Event
	at time.Time
}

// serveArchive answers GET /Marti/api/cot/sa with the events of at most a day, newest first and with
// their <marti> elements. Unless isFiltered is false, it has only positions and chat.
func (s *Server) serveArchive(w http.ResponseWriter, r *http.Request) {
	if s.Program == OpenTAKServer {
		return // it has the route, with an empty answer
	}
	query := r.URL.Query()
	start, badStart := time.Parse(time.RFC3339, query.Get("start"))
	end, badEnd := time.Parse(time.RFC3339, query.Get("end"))
	if badStart != nil || badEnd != nil || start.After(end) || end.Sub(start) > 24*time.Hour {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	var events bytes.Buffer
	s.mu.Lock()
	for _, e := range slices.Backward(s.log) {
		wanted := query.Get("isFiltered") == "false" || strings.HasPrefix(e.Type, "a-") || strings.HasPrefix(e.Type, "b-t-f")
		if wanted && !e.at.Before(start) && !e.at.After(end) {
			events.Write(append(e.XML(), '\n'))
		}
	}
	s.mu.Unlock()
	if s.Program != TAKServer || s.NoArchive || events.Len() == 0 {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	_, _ = w.Write([]byte("<?xml version='1.0' encoding='UTF-8' standalone='yes'?><events>" + events.String() + "</events>"))
}
