// Package mapfiles implements the HTTP endpoints for the node's map files. Package
// api routes them, and API.md describes them.
package mapfiles

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/maps"
)

// Mail is what a user's files are read by.
type Mail interface {
	Message(ctx context.Context, id chat.MessageID) (chat.Message, error)
	OpenFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error)
}

// A Request is one call of the operator or of a user who is logged in.
type Request struct {
	*http.Request
	Maps  *maps.Folder
	By    string        // the user's id; "" is the operator
	Mail  Mail          // nil without a session
	Pause time.Duration // the longest between two pieces of a map
}

// A Call answers by itself, or returns a status with what is to be sent as JSON.
type Call func(http.ResponseWriter, Request) (status int, answer any, err error)

// Calls are the calls by their patterns.
func Calls() map[string]Call {
	return map[string]Call{"GET /v1/maps": list, "GET /v1/maps/{name}": get, "POST /v1/maps/{name}": add, "DELETE /v1/maps/{name}": remove}
}

var refusals = []struct {
	is         error
	status     int
	code, hint string
}{
	{maps.ErrNotMap, http.StatusBadRequest, "bad_request", "`outrider help maps` tells where maps come from"},
	{maps.ErrName, http.StatusBadRequest, "bad_request", "give the file another name"},
	{maps.ErrExists, http.StatusConflict, "exists", "remove the old one, or give this one another name"},
	{maps.ErrNotFound, http.StatusNotFound, "not_found", "`outrider map list` shows those that there are"},
	{maps.ErrTooLarge, http.StatusRequestEntityTooLarge, "too_large", "cut out a smaller area, or fewer zoom levels"},
	{maps.ErrTooMany, http.StatusInsufficientStorage, "store_full", "remove a map that is no longer needed"},
	{maps.ErrNoRoom, http.StatusInsufficientStorage, "store_full", "remove a map, or cut out a smaller area"},
	{maps.ErrBusy, http.StatusServiceUnavailable, "busy", "try again when it is there"},
	{maps.ErrOffset, http.StatusConflict, "wrong_offset", "ask with fits how much has arrived"},
	{maps.ErrNotYours, http.StatusForbidden, "not_allowed", "`outrider map remove` on the node removes any"},
}

func sentence(err error) string { return strings.TrimPrefix(err.Error(), "maps: ") }

func refused(err error) error {
	for _, r := range refusals {
		if errors.Is(err, r.is) {
			return &wire.Error{Status: r.status, Code: r.code, Message: sentence(err), Hint: r.hint}
		}
	}
	return err
}

func (r Request) view(m maps.Map) wire.Map {
	out := wire.Map{
		Name: m.Name, Size: m.Size, Tag: m.Tag, Kind: m.Kind, MinZoom: m.MinZoom, MaxZoom: m.MaxZoom, Bounds: m.Bounds,
		Attribution: m.Attribution, Layers: m.Layers, Removable: r.By == "" || r.By == m.By,
	}
	if m.Problem != nil {
		out.Problem = sentence(m.Problem)
	}
	return out
}

func list(_ http.ResponseWriter, r Request) (int, any, error) {
	all, err := r.Maps.List()
	out := wire.Maps{Maps: make([]wire.Map, len(all))}
	for i, m := range all {
		out.Maps[i] = r.view(m)
	}
	if u, ok := r.Maps.Begun(r.By); ok {
		out.Begun = &wire.MapUpload{Name: u.Name, Size: u.Size, Have: u.Have}
	}
	return http.StatusOK, out, err
}

// get answers ranges of the file as it lies there: readers count its bytes, so it is
// never gzipped. It stays no-store: the tiles in a cache would tell where one looked.
func get(w http.ResponseWriter, r Request) (int, any, error) {
	file, m, err := r.Maps.Open(r.PathValue("name"))
	if err != nil {
		return 0, nil, refused(err)
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("ETag", `"`+m.Tag+`"`)
	http.ServeContent(w, r.Request, "", time.Time{}, struct {
		io.Reader
		io.Seeker
	}{r.paced(w, file), file})
	return 0, nil, nil
}

func add(w http.ResponseWriter, r Request) (int, any, error) {
	if r.URL.Query().Has("fits") {
		return fits(r)
	}
	if r.URL.Query().Has("upload") {
		return goOn(w, r)
	}
	from, size := io.Reader(r.Body), r.ContentLength
	if message := r.URL.Query().Get("message"); message != "" {
		file, body, err := r.fileOf(message)
		if err != nil {
			return 0, nil, err
		}
		defer body.Close()
		from, size = body, int64(file.Size)
	}
	body := r.paced(w, from)
	m, err := r.Maps.Add(r.PathValue("name"), r.By, body, size)
	if body.err != nil && from == io.Reader(r.Body) {
		return 0, nil, &wire.Error{Status: http.StatusBadRequest, Code: "bad_request", Message: "the map did not arrive whole", Hint: "send it again"}
	}
	return http.StatusCreated, r.view(m), refused(err)
}

// fits answers beforehand: a client that is still sending does not hear a refusal.
func fits(r Request) (int, any, error) {
	u, err := r.upload("fits")
	if err != nil {
		return 0, nil, err
	}
	if !r.URL.Query().Has("upload") {
		return http.StatusNoContent, nil, refused(r.Maps.Takes(u.Name, u.Size))
	}
	have, err := r.Maps.Has(u)
	return http.StatusOK, wire.MapUpload{Name: u.Name, Size: u.Size, Have: have}, refused(err)
}

func goOn(w http.ResponseWriter, r Request) (int, any, error) {
	u, err := r.upload("size")
	if err == nil {
		u.Have, err = r.bytes("at")
	}
	if err != nil {
		return 0, nil, err
	}
	body := r.paced(w, r.Body)
	m, err := r.Maps.GoOn(u, body)
	if body.err != nil {
		err = maps.ErrOffset
	}
	return http.StatusCreated, r.view(m), refused(err)
}

func (r Request) upload(size string) (u maps.Upload, err error) {
	u = maps.Upload{Name: r.PathValue("name"), By: r.By, Key: r.URL.Query().Get("upload")}
	u.Size, err = r.bytes(size)
	return u, err
}

func (r Request) bytes(name string) (int64, error) {
	n, err := strconv.ParseUint(r.URL.Query().Get(name), 10, 63)
	if err != nil {
		return 0, &chat.Plain{Text: name + " is a number of bytes", Is: chat.ErrInvalid}
	}
	return int64(n), nil
}

// fileOf opens the file of a message, unless its sender wanted it gone after reading.
func (r Request) fileOf(message string) (chat.File, io.ReadCloser, error) {
	id, err := chat.ParseMessageID(message)
	if err != nil {
		return chat.File{}, nil, err
	}
	if r.Mail == nil {
		return chat.File{}, nil, chat.ErrLocked
	}
	m, err := r.Mail.Message(r.Context(), id)
	if err != nil {
		return chat.File{}, nil, err
	}
	if m.BurnAfter > 0 {
		return chat.File{}, nil, &chat.Plain{Text: "a file that burns after reading cannot become a map", Is: chat.ErrState}
	}
	return r.Mail.OpenFile(r.Context(), id)
}

func remove(_ http.ResponseWriter, r Request) (int, any, error) {
	if r.URL.Query().Has("upload") {
		r.Maps.GiveUp(r.By)
		return http.StatusNoContent, nil, nil
	}
	return http.StatusNoContent, nil, refused(r.Maps.Remove(r.PathValue("name"), r.By))
}

// A pacer lets a call take as long as it needs while its bytes keep moving.
type pacer struct {
	from  io.Reader
	rc    *http.ResponseController
	pause time.Duration
	err   error // why reading ended early
}

func (r Request) paced(w http.ResponseWriter, from io.Reader) *pacer {
	return &pacer{from: from, rc: http.NewResponseController(w), pause: r.Pause}
}

func (p *pacer) Read(b []byte) (int, error) {
	_ = p.rc.SetReadDeadline(time.Now().Add(p.pause)) // not supported: no network under it
	_ = p.rc.SetWriteDeadline(time.Now().Add(2 * p.pause))
	n, err := p.from.Read(b)
	if err != nil && err != io.EOF {
		p.err = err
	}
	return n, err
}
