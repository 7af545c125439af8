package drawers

import (
	"io"

	"outrider/node/api/internal/release2"
	"outrider/node/api/talk"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
)

// Names of release 2: see node/COMPATIBILITY.md.

// Calls returns the handlers by pattern.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Calls() map[string]talk.Call {
	return release2.Calls(Routes(), func(h httpd.Handler) talk.Call {
		return func(r talk.Request) (any, error) { return release2.Result(h, nil, release2.Fields(r).Adapt()) }
	})
}

// Put answers POST /v1/drawer/files.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Put(r talk.Request, mediaType string, file io.Reader) (wire.Entry, error) {
	return Upload(release2.Fields(r).Adapt(), mediaType, file)
}

// Open opens what GET /v1/drawer/files/{id} answers with.
//
// Deprecated: the node serves these endpoints through its route table; use package api.
func Open(r talk.Request) (chat.File, io.ReadCloser, error) {
	return Download(release2.Fields(r).Adapt())
}
