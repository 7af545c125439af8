package takserver

import (
	"io"
	"net/http"
	"path"
)

type file struct {
	data []byte
	tool string
}

// ServeHTTP serves the archive, and the calls with which ATAK sends a package to a contact. An upload is listed for
// everybody until its tool is changed, and a second upload of a hash is refused.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/Marti/api/cot/sa" {
		s.serveArchive(w, r)
		return
	}
	hash, body := r.URL.Query().Get("hash"), io.Reader(r.Body)
	if part, _, err := r.FormFile("assetfile"); err == nil {
		body = part
	}
	data, err := io.ReadAll(body)
	call := r.Method + " " + path.Base(r.URL.Path)
	if call == "PUT tool" {
		hash = path.Base(path.Dir(r.URL.Path))
	}
	s.mu.Lock()
	if s.files == nil {
		s.files = map[string]file{}
	}
	f, known := s.files[hash]
	status, answer := http.StatusOK, []byte("https://"+r.Host+"/Marti/sync/content?hash="+hash)
	switch {
	case call == "POST missionupload" && (known || err != nil):
		status = http.StatusForbidden
	case call == "POST missionupload":
		s.files[hash] = file{data, "public"}
	case call == "GET search":
		answer = nil
		for hash, f := range s.files {
			if f.tool == "public" {
				answer = append(answer, hash...)
			}
		}
	case !known:
		status = http.StatusNotFound
	case call == "PUT tool":
		s.files[hash] = file{f.data, string(data)}
	case call == "GET content":
		answer = f.data
	}
	s.mu.Unlock()
	w.WriteHeader(status)
	_, _ = w.Write(answer)
}
