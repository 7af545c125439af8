// Package depot is the TAK bridge's file server for one user. It serves the files in the user's
// spool (an encrypted store of uploads and pending downloads), the data packages in the saved
// files of the user's rooms, missions, and map exports.
//
// Start with [Calls], which lists the HTTP handlers of a [Depot], and [Spool], which stores the
// files. The package reaches clients and chat only through [Host].
package depot

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"outrider/atak/cot"
	"outrider/atak/datapkg"
	"outrider/atak/geo"
	"outrider/atak/internal/marti"
	"outrider/atak/mission"
)

// Limits.
const (
	MaxPackage  = 256 << 20      // bytes of one uploaded file
	maxSpool    = 1 << 30        // bytes of one user's uploads and pending downloads
	spoolTime   = 24 * time.Hour // how long an upload is kept
	maxFileName = 255            // bytes
	maxStall    = time.Minute    // longest pause inside an upload or a download
)

// PackageType is the media type of a data package that the recipient's client should import.
const PackageType = "application/x-zip-compressed"

// Errors that callers can test for.
var (
	ErrNotFound = errors.New("atak: not found")
	ErrFull     = errors.New("atak: no space for another file")
	ErrTooLarge = errors.New("atak: the file is too large")
	ErrBad      = errors.New("bad request")
)

func bad(format string, args ...any) error { return fmt.Errorf(format+": %w", append(args, ErrBad)...) }

// A Held describes the file that is attached to a message.
type Held struct {
	ID, Name, Type string
	Size           int64
	Sender         string // the sender's name, for a received file
	Filed          bool   // it was sent for a drawer's entry

	// ContentID identifies the bytes of a file that is to be sent. Files with one ContentID share one
	// encrypted copy.
	ContentID string
	// QuickPic says that a file that is to be sent is a photo with its marker appended.
	QuickPic bool
}

// A Host gives a Depot access to one user's messages, map and clients. The bridge implements it.
type Host interface {
	mission.Session

	// Files lists a conversation's completely received files.
	Files(ctx context.Context, in string) ([]Held, error)
	// SendFile returns the message's id when the message is durable. The parameter "once" is an
	// idempotency key.
	SendFile(ctx context.Context, to string, f Held, once string, r io.Reader) (string, error)
	OpenFile(ctx context.Context, id string) (io.ReadCloser, error)
	Read(ctx context.Context, id string) // marks a message as read

	Objects(ctx context.Context) ([]cot.Event, error) // the objects on the user's map
	// Tracks returns the tracks of one uid, or all tracks if uid is empty.
	Tracks(ctx context.Context, uid string, span mission.Span) ([]geo.Feature, error)
	// Tell shows a notice on the user's clients.
	Tell(text string)
}

// A Depot is one user's file server.
type Depot struct {
	Host
	Spool *Spool
	Node  string // the server's id in responses
}

// Missions returns the user's mission service.
func (h Depot) Missions() mission.Service { return mission.Service{Host: h} }

// A Call handles one request. If it returns an error, the caller writes the response.
type Call func(Depot, http.ResponseWriter, *http.Request) error

// Calls returns the handlers by their http.ServeMux patterns.
func Calls() map[string]Call {
	return map[string]Call{
		"GET /Marti/sync/missionquery":               Depot.missionQuery,
		"POST /Marti/sync/missionupload":             Depot.missionUpload,
		"POST /Marti/sync/upload":                    Depot.upload,
		"GET /Marti/sync/content":                    Depot.content,
		"GET /Marti/sync/search":                     Depot.search,
		"DELETE /Marti/sync/delete":                  Depot.remove,
		"GET /Marti/sync/{hash}/metadata":            Depot.metadata,
		"PUT /Marti/api/sync/metadata/{hash}/{what}": Depot.setMetadata,
		"GET /files/api/config":                      Depot.filesConfig,
		"GET /Marti/files/api/config":                Depot.filesConfig,
		mission.Prefix:                               Depot.serveMissions,
		mission.Prefix + "/":                         Depot.serveMissions,
		"GET /Marti/api/cot/xml/{uid}":               Depot.latestEvent,
		"GET /Marti/api/cot/xml/{uid}/all":           Depot.eventHistory,
		"GET /Marti/api/cot/sa":                      Depot.eventHistory,
		"/Marti/ExportMissionKML":                    Depot.exportKML,
		"GET /Marti/TracksKML":                       Depot.exportKML,
		"POST /Marti/TracksKML":                      Depot.refuseTrack,
		"GET /Marti/api/cot":                         Depot.latestEvents,
		"POST /Marti/api/cot":                        Depot.latestEvents,
		"GET /Marti/api/sync/search":                 searchAs("Resource", marti.File.Resource),
		"GET /Marti/api/files/metadata":              searchAs("Files", marti.File.Summary),
		"GET /Marti/api/files/metadata/count":        Depot.countFiles,
		"GET /Marti/api/files/{hash}":                Depot.content,
		"DELETE /Marti/api/files/{hash}":             Depot.remove,
	}
}

// allowCopying extends a request's deadlines, for a handler that copies files. It extends the
// read deadline too, because net/http cancels the request's context when that deadline passes.
func allowCopying(w http.ResponseWriter) error {
	rc, end := http.NewResponseController(w), time.Now().Add(10*maxStall)
	return errors.Join(rc.SetReadDeadline(end), rc.SetWriteDeadline(end))
}

func (h Depot) serveMissions(w http.ResponseWriter, r *http.Request) error {
	if err := allowCopying(w); err != nil {
		return err
	}
	return h.Missions().Serve(w, r, h.Node)
}

// refuse returns a 403 error, and also sends its text as a chat message, because clients show
// little of a response.
func (h Depot) refuse(text string) error {
	h.Tell(text)
	return &mission.Refusal{Status: http.StatusForbidden, Text: text}
}

// explain tells the user why a transfer failed, if it did. ATAK drops the text of an HTTP error.
func (h Depot) explain(what string, err error) {
	switch {
	case err == nil:
	case errors.Is(err, ErrTooLarge):
		h.Tell(fmt.Sprintf("%s: it has more than %d MiB. Split it, or send it in the web app.", what, MaxPackage>>20))
	case errors.Is(err, ErrFull):
		h.Tell(what + ": the node has no space for it. Delete packages from the server, or try again later.")
	case errors.Is(err, ErrBad), errors.Is(err, datapkg.ErrUnsafe):
		h.Tell(what + ": " + strings.TrimSuffix(err.Error(), ": "+ErrBad.Error()) + ".")
	default:
		h.Tell(what + ": the node failed to store it. Try again, or ask the node's operator.")
	}
}

// WriteJSON writes v as the response. Clients expect JSON under several media types.
func WriteJSON(w http.ResponseWriter, contentType string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("atak: encode answer: %w", err)
	}
	return WriteText(w, contentType, string(b))
}

// WriteText writes text as the response. It ignores write errors, which mean that the client has gone.
func WriteText(w http.ResponseWriter, contentType, text string) error {
	w.Header().Set("Content-Type", contentType)
	_, _ = io.WriteString(w, text)
	return nil
}
