package takserver

import (
	"encoding/json"
	"io"
	"net/http"
	"path"
	"slices"
)

type file struct {
	Name, Hash, CreatorUid string // as in the answer to a search

	data   []byte
	public bool
}

// ServeHTTP serves the archive, and the calls with which ATAK sends a package to a contact:
//
//   - TAK Server and goatak list an upload for everybody until its tool is changed, and refuse a second upload of a hash.
//   - OpenTAKServer lists all files, whatever their tool. It answers an upload whose name or hash it
//     has already with success, but does not record it.
//   - taky hides an upload. It deletes the creator's earlier file of that name, and fails to serve an unknown hash.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/Marti/api/cot/sa" {
		s.serveArchive(w, r)
		return
	}
	call, hash := r.Method+" "+path.Base(r.URL.Path), r.URL.Query().Get("hash")
	if path.Base(r.URL.Path) == "tool" {
		hash = path.Base(path.Dir(r.URL.Path))
	}
	name, body, err := bodyOf(r)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	status, answer := http.StatusOK, []byte(s.urlOf(r.Host, hash))
	s.mu.Lock()
	switch f := s.find(hash); {
	case call == "POST missionupload":
		status = s.store(&file{Name: name, Hash: hash, CreatorUid: r.URL.Query().Get("creatorUid"), data: body, public: s.Program != Taky})
	case call == "GET search":
		answer = s.list()
	case f == nil && call == "GET content" && s.Program == Taky:
		status = http.StatusInternalServerError
	case f == nil:
		status = http.StatusNotFound
	case call == "PUT tool":
		f.public = string(body) == "public" || s.Program == OpenTAKServer
	case call == "GET content", call == "GET tool":
		answer = f.data
	}
	s.mu.Unlock()
	w.WriteHeader(status)
	_, _ = w.Write(answer)
}

// bodyOf returns the file of an upload with its name, or the body of another request.
func bodyOf(r *http.Request) (name string, body []byte, err error) {
	if r.Method != http.MethodPost {
		body, err = io.ReadAll(r.Body)
		return "", body, err
	}
	part, header, err := r.FormFile("assetfile")
	if err != nil {
		return "", nil, err
	}
	defer part.Close()
	body, err = io.ReadAll(part)
	return header.Filename, body, err
}

func (s *Server) urlOf(host, hash string) string {
	if s.Program == OpenTAKServer {
		return "https://" + host + "/Marti/api/sync/metadata/" + hash + "/tool"
	}
	return "https://" + host + "/Marti/sync/content?hash=" + hash
}

func (s *Server) find(hash string) *file {
	for _, f := range s.files {
		if f.Hash == hash {
			return f
		}
	}
	return nil
}

func (s *Server) store(f *file) (status int) {
	known := s.find(f.Hash) != nil
	switch {
	case s.Program == Taky:
		s.files = slices.DeleteFunc(s.files, func(old *file) bool { return old.Name == f.Name && old.CreatorUid == f.CreatorUid })
	case s.Program == OpenTAKServer:
		if known || slices.ContainsFunc(s.files, func(old *file) bool { return old.Name == f.Name }) {
			return http.StatusOK
		}
	case known:
		return http.StatusForbidden
	}
	s.files = append(s.files, f)
	return http.StatusOK
}

func (s *Server) list() []byte {
	listed := slices.DeleteFunc(slices.Clone(s.files), func(f *file) bool { return !f.public })
	answer, _ := json.Marshal(map[string]any{"resultCount": len(listed), "results": listed}) // plain values only
	return answer
}
