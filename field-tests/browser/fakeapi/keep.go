package fakeapi

import (
	"crypto/sha256"
	"fmt"
	"net/http"

	"outrider/node/api/wire"
)

func (s *Server) getKeep(*http.Request) (int, any, *wire.Error) {
	return 200, wire.Keep{Secret: fmt.Sprintf("%x", sha256.Sum256([]byte(s.me.ID))), Stamp: "one"}, nil
}

// noUploads is a node without room for a file in parts, which then comes whole.
func (*Server) noUploads(*http.Request) (int, any, *wire.Error) {
	return 0, nil, refuse(http.StatusInsufficientStorage, "no_room_for_upload", "the disk has no space for this file twice")
}
