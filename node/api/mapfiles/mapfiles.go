// Package mapfiles implements the HTTP endpoints that list, download, add, share and remove the node's
// map files (tile archives and GeoJSON layers).
//
// Start with [Routes]. Package api mounts the routes, and API.md describes them.
package mapfiles

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strconv"
	"strings"
	"time"

	"outrider/mesh/memory"
	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/maps"
)

// Mail reads a user's messages and their files, so that a received file can become a map.
type Mail interface {
	Message(ctx context.Context, id chat.MessageID) (chat.Message, error)
	OpenFile(ctx context.Context, id chat.MessageID) (chat.File, io.ReadCloser, error)
}

// Routes returns the endpoints of this package.
func Routes(folder *maps.Folder) (t httpd.Table) {
	t.HandlePersonal("GET /v1/maps", httpd.Operator|httpd.Active, serve(folder, library.list), httpd.Map, httpd.Objects).Describe(httpd.Doc{
		Summary: "List map files", Response: wire.Maps{},
		Text: "Returns `maps` by name. Each has `name`, `size`, `tag` (changes with the file), `kind` (`vector`, `raster` or " +
			"`layer`), `min_zoom`, `max_zoom`, `bounds` (west, south, east, north), `attribution` (plain text), `layers` and " +
			"`removable`. `problem` says why a file cannot be shown. `begun` is the caller's unfinished upload: `name`, " +
			"`size`, `have`.",
	})
	t.HandlePersonal("GET /v1/maps/{name}", httpd.Operator|httpd.Active, serve(folder, library.get), httpd.Map, httpd.Objects).Describe(httpd.Doc{
		Summary: "Download a map file", Query: "message", Response: httpd.Binary, OtherStatus: 206,
		Text: "Supports `Range` and `ETag`, and is never gzipped. With `message`, it returns that message's file as a layer, " +
			"whatever the name, and stores nothing. A layer's `skipped` counts the images and links that were left out.",
	})
	t.HandlePersonal("POST /v1/maps/{name}", httpd.Insiders, serve(folder, library.add), httpd.Map, httpd.Objects, httpd.Files).Describe(httpd.Doc{
		Summary: "Add a map file", Query: "fits upload message size at", Request: httpd.Binary,
		Response: wire.Map{}, Status: 201, OtherStatus: 204, Progress: wire.MapUpload{},
		Text: "Adds the body as a map, or the file of the user's `message` unless that burns after reading. With `fits`, a size " +
			"in bytes, it only checks whether the map would be accepted, and returns 204.\n\n" +
			"With `upload`, a name that the client chooses, and `size`, the bytes that have arrived are kept if the " +
			"connection breaks. `fits` then returns 200 with `have`. The body is the rest of the file, from `at`; any other " +
			"offset gives `wrong_offset`. A user has one such upload. It ends with the user's next one, when it is deleted, " +
			"or after a day.\n\n" +
			"The name has at most 100 bytes, and the extension of a supported format. A name that is taken gives `exists`, " +
			"and a file that is no map `bad_request`. A map has at most 16 GiB (`too_large`). A node holds 32 maps, and " +
			"leaves 64 MiB more than `store.free_floor_mb` free (`store_full`). It adds one at a time (`busy`).",
	})
	t.Handle("POST /v1/maps/{name}/share", httpd.Active, serve(folder, library.share), httpd.Map, httpd.Objects, httpd.Files, httpd.PerItem("max-file")).Describe(httpd.Doc{
		Summary: "Share a map file", Request: wire.Draft{}, Response: wire.Message{}, Status: 201, Idempotent: true,
		Text: "Sends a map or layer of at most 5 GiB to a conversation, as a file message. A layer has the media type " +
			"`" + layerType + "`, which the recipients' web app draws on its map. A recipient stores either kind " +
			"with `POST /v1/maps/{name}` and `message`.",
	})
	t.HandlePersonal("DELETE /v1/maps/{name}", httpd.Insiders, serve(folder, library.remove)).Describe(httpd.Doc{
		Summary: "Remove a map file", Query: "upload",
		Text: "Only the user who added the map and the operator may remove it; others get `not_allowed`. With `upload`, it " +
			"deletes the caller's unfinished upload instead.",
	})
	return t
}

// A library is the map folder as one caller uses it.
type library struct {
	folder *maps.Folder
	userID string // the caller's user id, or "" for the operator
	mail   Mail   // nil without a session
}

// An operation handles one request. It returns status 0 if it has written the response itself.
type operation func(library, http.ResponseWriter, *httpd.Request) (status int, body any, err error)

func serve(folder *maps.Folder, op operation) httpd.Handler {
	return func(w http.ResponseWriter, r *httpd.Request) error {
		l := library{folder: folder, mail: r.Session}
		if !r.Kind.Has(httpd.Operator) {
			l.userID = r.User.String()
		}
		if r.Session != nil && r.Method == http.MethodPost {
			defer r.Session.Hold()()
		}
		status, body, err := op(l, w, r)
		if err == nil && status != 0 {
			httpd.WriteJSON(w, status, body)
		}
		return err
	}
}

// errorResponses gives the response for each error of package maps.
var errorResponses = []struct {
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

// apiError converts an error of package maps to its response, and returns other errors unchanged.
func apiError(err error) error {
	for _, r := range errorResponses {
		if errors.Is(err, r.is) {
			return &wire.Error{Status: r.status, Code: r.code, Message: sentence(err), Hint: r.hint}
		}
	}
	return err
}

func (l library) view(m maps.Map) wire.Map {
	out := wire.Map{
		Name: m.Name, Size: m.Size, Tag: m.Tag, Kind: m.Kind, MinZoom: m.MinZoom, MaxZoom: m.MaxZoom, Bounds: m.Bounds,
		Attribution: m.Attribution, Layers: m.Layers, Removable: l.userID == "" || l.userID == m.By,
	}
	if m.Problem != nil {
		out.Problem = sentence(m.Problem)
	}
	return out
}

func (l library) list(http.ResponseWriter, *httpd.Request) (int, any, error) {
	all, err := l.folder.List()
	out := wire.Maps{Maps: make([]wire.Map, len(all))}
	for i, m := range all {
		out.Maps[i] = l.view(m)
	}
	if u, ok := l.folder.Begun(l.userID); ok {
		out.Begun = &wire.MapUpload{Name: u.Name, Size: u.Size, Have: u.Have}
	}
	return http.StatusOK, out, err
}

// get serves the file, with range requests. Clients address it by byte offset, so it is never
// gzipped. It stays no-store, because cached tiles would reveal which areas the user looked at.
func (l library) get(w http.ResponseWriter, r *httpd.Request) (int, any, error) {
	if message := r.URL.Query().Get("message"); message != "" {
		return l.preview(r, message)
	}
	file, m, err := l.folder.Open(r.PathValue("name"))
	if err != nil {
		return 0, nil, apiError(err)
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("ETag", `"`+m.Tag+`"`)
	http.ServeContent(w, r.Request, "", time.Time{}, struct {
		io.Reader
		io.Seeker
	}{newDeadlineReader(w, r, file), file})
	return 0, nil, nil
}

// preview returns the file of a message as a layer. Nothing is stored, so it stays private.
func (l library) preview(r *httpd.Request, message string) (int, any, error) {
	_, body, err := l.fileOf(r, message)
	if err != nil {
		return 0, nil, err
	}
	defer body.Close()
	layer, err := maps.Layer(body)
	if err != nil {
		return 0, nil, apiError(err)
	}
	release, err := memory.TryHold(3 * int64(len(layer))) // includes the copies that JSON encoding makes
	if err == nil {
		context.AfterFunc(r.Context(), release)
	}
	return http.StatusOK, json.RawMessage(layer), err
}

// add serves POST /v1/maps/{name}. The map comes from the body, from a message's file, or from
// a resumable upload.
func (l library) add(w http.ResponseWriter, r *httpd.Request) (int, any, error) {
	if r.URL.Query().Has("fits") {
		return l.checkFits(r)
	}
	if r.URL.Query().Has("upload") {
		return l.resumeUpload(w, r)
	}
	from, size := io.Reader(r.Body), r.ContentLength
	if message := r.URL.Query().Get("message"); message != "" {
		file, body, err := l.fileOf(r, message)
		if err != nil {
			return 0, nil, err
		}
		defer body.Close()
		from, size = body, int64(file.Size)
	}
	body := newDeadlineReader(w, r, from)
	m, err := l.folder.Add(r.PathValue("name"), l.userID, body, size)
	if body.err != nil && from == io.Reader(r.Body) {
		return 0, nil, &wire.Error{Status: http.StatusBadRequest, Code: "bad_request", Message: "the map did not arrive whole", Hint: "send it again"}
	}
	return http.StatusCreated, l.view(m), apiError(err)
}

// checkFits tells a client in advance whether a map would be accepted, and how much of a
// resumable upload has arrived. The check is a separate request because a client that is still
// sending a body would not read a refusal.
func (l library) checkFits(r *httpd.Request) (int, any, error) {
	u, err := l.parseUpload(r, "fits")
	if err != nil {
		return 0, nil, err
	}
	if !r.URL.Query().Has("upload") {
		return http.StatusNoContent, nil, apiError(l.folder.Takes(u.Name, u.Size))
	}
	have, err := l.folder.Has(u)
	return http.StatusOK, wire.MapUpload{Name: u.Name, Size: u.Size, Have: have}, apiError(err)
}

// resumeUpload appends the body to a resumable upload.
func (l library) resumeUpload(w http.ResponseWriter, r *httpd.Request) (int, any, error) {
	u, err := l.parseUpload(r, "size")
	if err == nil {
		u.Have, err = byteCount(r, "at")
	}
	if err != nil {
		return 0, nil, err
	}
	body := newDeadlineReader(w, r, r.Body)
	m, err := l.folder.GoOn(u, body)
	if body.err != nil {
		err = maps.ErrOffset
	}
	return http.StatusCreated, l.view(m), apiError(err)
}

// parseUpload returns the upload that r names. sizeParam is the query parameter that has its size.
func (l library) parseUpload(r *httpd.Request, sizeParam string) (u maps.Upload, err error) {
	u = maps.Upload{Name: r.PathValue("name"), By: l.userID, Key: r.URL.Query().Get("upload")}
	u.Size, err = byteCount(r, sizeParam)
	return u, err
}

func byteCount(r *httpd.Request, name string) (int64, error) {
	n, err := strconv.ParseUint(r.URL.Query().Get(name), 10, 63)
	if err != nil {
		return 0, &chat.Plain{Text: name + " is a number of bytes", Is: chat.ErrInvalid}
	}
	return int64(n), nil
}

// fileOf opens the file of a message. It refuses a message that burns after reading.
func (l library) fileOf(r *httpd.Request, message string) (chat.File, io.ReadCloser, error) {
	id, err := chat.ParseMessageID(message)
	if err != nil {
		return chat.File{}, nil, err
	}
	if l.mail == nil {
		return chat.File{}, nil, chat.ErrLocked
	}
	m, err := l.mail.Message(r.Context(), id)
	if err != nil {
		return chat.File{}, nil, err
	}
	if m.BurnAfter > 0 {
		return chat.File{}, nil, &chat.Plain{Text: "a file that burns after reading cannot become a map", Is: chat.ErrState}
	}
	return l.mail.OpenFile(r.Context(), id)
}

func (l library) remove(_ http.ResponseWriter, r *httpd.Request) (int, any, error) {
	if r.URL.Query().Has("upload") {
		l.folder.GiveUp(l.userID)
		return http.StatusNoContent, nil, nil
	}
	return http.StatusNoContent, nil, apiError(l.folder.Remove(r.PathValue("name"), l.userID))
}

// A deadlineReader extends the connection's deadlines with each read, so that a transfer can
// take any time as long as it makes progress.
type deadlineReader struct {
	from  io.Reader
	rc    *http.ResponseController
	pause time.Duration // longest wait for one read
	work  time.Duration // allowed between the last byte and the response
	err   error         // why reading ended early
}

func newDeadlineReader(w http.ResponseWriter, r *httpd.Request, from io.Reader) *deadlineReader {
	p := &deadlineReader{from: from, rc: http.NewResponseController(w), pause: r.Pause}
	if r.Method == http.MethodPost {
		p.work = time.Hour // converting gigabytes on an SD card
	}
	return p
}

func (p *deadlineReader) Read(b []byte) (int, error) {
	_ = p.rc.SetReadDeadline(time.Now().Add(p.pause)) // fails only without a network connection
	_ = p.rc.SetWriteDeadline(time.Now().Add(2*p.pause + p.work))
	n, err := p.from.Read(b)
	if err != nil && err != io.EOF {
		p.err = err
	}
	return n, err
}
