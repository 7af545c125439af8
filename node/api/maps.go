package api

import (
	"net/http"

	"outrider/node/api/listen"
	"outrider/node/api/mapfiles"
	"outrider/node/maps"
)

// ServeMaps adds the calls of package mapfiles, for the operator and for users.
func ServeMaps(folder *maps.Folder) Feature {
	return func(m *router) {
		for pattern, call := range mapfiles.Calls() {
			m.operatorOrUser(pattern, func(w http.ResponseWriter, r *http.Request) error {
				in, operator := mapfiles.Request{Request: r, Maps: folder, Pause: m.timeouts.Progress}, listen.From(r).Operator
				changes := r.Method != http.MethodGet && r.Method != http.MethodHead
				if _, byCookie := tokenOf(r); changes {
					if err := requireIntent(r, byCookie); err != nil {
						return err
					}
				}
				if ses := m.sessions.of(r); ses != nil {
					if in.Mail = ses.user; !operator {
						in.By = ses.id.String()
					}
					if changes {
						defer m.sessions.transfer(ses)()
					}
				} else if !operator { // it has just ended
					return m.sessions.missing(r)
				}
				status, answer, err := call(w, in)
				if err == nil && answer != nil {
					writeJSON(w, status, answer)
				} else if err == nil && status != 0 {
					w.WriteHeader(status)
				}
				return err
			})
		}
	}
}
