package api

import (
	"errors"
	"io"
	"net/http"
	"strconv"
	"time"

	"outrider/node/api/drawers"
	"outrider/node/api/wire"
	"outrider/node/internal/httpapi/httpd"
)

// drawerRoutes adds the endpoints that upload and download a conversation's saved files (its
// "drawer"). Package drawers has the other endpoints for saved files.
func drawerRoutes(m *router) {
	m.Handle("POST /v1/drawer/files", httpd.Active, func(w http.ResponseWriter, r *httpd.Request) error {
		return m.files.receiveUpload(w, r, func(body io.Reader) (any, error) {
			return drawers.Upload(r, mediaType(r), body)
		})
	}, httpd.SavedFiles, httpd.PerItem("max-file")).Describe(httpd.Doc{
		Summary: "Upload a saved file", Query: "to in folder name", Request: httpd.Binary, Response: wire.Entry{}, Status: 201,
		Text: "The body is a file that was not sent as a message. Returns the entry.",
	})
	m.Handle("GET /v1/drawer/files/{id}", httpd.Users, func(w http.ResponseWriter, r *httpd.Request) error {
		defer r.Session.Hold()()
		file, body, err := drawers.Download(r)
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
			panic(http.ErrAbortHandler) // Content-Length is already sent, so only an abort shows the truncation
		}
		return nil
	}, httpd.PerItem("files"), httpd.PerItem("max-file")).Describe(httpd.Doc{
		Summary: "Download a saved file", Query: "to in", Response: httpd.Binary,
		Text: "Returns the entry's content as `GET /v1/files/{id}` returns a file.",
	})
}

// receiveUpload passes the request body to the function consume, limited in size and with a
// deadline for each read. It responds 201 with that function's result.
func (f fileRoutes) receiveUpload(w http.ResponseWriter, r *httpd.Request, consume func(io.Reader) (any, error)) error {
	defer r.Session.Hold()()
	if r.ContentLength > f.most {
		return fileTooLarge(f.most)
	}
	body := &progressReader{r: &limitedBody{r: r.Body, left: f.most}, rc: http.NewResponseController(w), timeout: f.progress}
	out, err := consume(body)
	_ = body.rc.SetWriteDeadline(time.Now().Add(f.progress))
	switch {
	case errors.Is(err, errFileTooLarge):
		return fileTooLarge(f.most)
	case err != nil && body.err != nil:
		return httpd.BodyError(body.err)
	case err == nil:
		httpd.WriteJSON(w, http.StatusCreated, out)
	}
	return err
}
