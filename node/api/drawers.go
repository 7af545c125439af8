package api

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"outrider/node/api/drawers"
)

// drawerRoutes binds the calls of package drawers that move files.
func drawerRoutes(m *router) {
	m.user("POST /v1/drawer/files", func(w http.ResponseWriter, r *http.Request, ses *session) error {
		return m.files.taking(w, r, ses, func(body io.Reader) (any, error) {
			return drawers.Put(talkRequest(w, r, ses, m.timeouts.Progress), mediaType(r), body)
		})
	})
	m.user("GET /v1/drawer/files/{id}", func(w http.ResponseWriter, r *http.Request, ses *session) error {
		defer m.sessions.transfer(ses)()
		file, body, err := drawers.Open(talkRequest(w, r, ses, m.timeouts.Progress))
		if err != nil {
			return err
		}
		defer body.Close()
		w.Header().Set("Content-Type", "application/octet-stream")
		w.Header().Set("Content-Disposition", disposition(file.Name))
		w.Header().Set("Content-Length", strconv.FormatUint(file.Size, 10))
		if r.Method == http.MethodHead {
			return nil
		}
		if _, err := io.Copy(&progressWriter{w: w, rc: http.NewResponseController(w), timeout: m.files.progress}, body); err != nil {
			panic(http.ErrAbortHandler) // the length is announced: the client must see that it is cut
		}
		return nil
	})
}

// taking gives a call its body as a file, and answers with what it has made of it.
func (f fileRoutes) taking(w http.ResponseWriter, r *http.Request, ses *session, call func(io.Reader) (any, error)) error {
	defer f.sessions.transfer(ses)()
	if r.ContentLength > f.most {
		return f.tooLarge()
	}
	body := &progressReader{r: &limitedBody{r: r.Body, left: f.most}, rc: http.NewResponseController(w), timeout: f.progress}
	out, err := call(body)
	_ = body.rc.SetWriteDeadline(time.Now().Add(f.progress))
	switch {
	case errors.Is(err, errFileTooLarge):
		return f.tooLarge()
	case err != nil && body.err != nil:
		return bodyError(body.err)
	case err == nil:
		writeJSON(w, http.StatusCreated, out)
	}
	return err
}
