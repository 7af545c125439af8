package fakeapi

import (
	"net/http"
	"time"

	"outrider/node/api/wire"
)

// Archive says who archives, by name; nobody without any.
func (s *Server) Archive(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.archive = names
	s.publish("archive", struct{}{})
}

// HoldBack says that a message of a person is held back for its key.
func (s *Server) HoldBack(from Person) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.heldBack = []wire.Refused{{Code: "old_key", Count: 1, From: []Person{from}}}
	s.publish("archive", struct{}{})
}

func (s *Server) postRelease(r *http.Request) (int, any, *wire.Error) {
	if len(s.heldBack) == 0 || s.heldBack[0].From[0].ID != r.PathValue("id") {
		return 200, wire.Released{}, nil
	}
	s.heldBack = nil
	s.publish("archive", struct{}{})
	return 200, wire.Released{Opened: 1}, nil
}

func (s *Server) getArchive(*http.Request) (int, any, *wire.Error) {
	out := wire.Archive{Readers: []wire.ArchiveReader{}, Refused: append([]wire.Refused{}, s.heldBack...)}
	for _, n := range s.archive {
		out.Readers = append(out.Readers, wire.ArchiveReader{User: Person{ID: "archive-" + n, Name: n}, Since: since, HasKeys: true})
	}
	return 200, out, nil
}

// since is when archives and policies began.
var since = wire.At(time.Date(2026, 3, 4, 5, 6, 7, 8e6, time.UTC))
