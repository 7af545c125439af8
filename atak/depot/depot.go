// Package depot is the TAK bridge's file server for one user. It serves the encrypted
// upload spool, the data packages in the saved files of the user's rooms, missions,
// and map exports.
//
// It knows no clients and no chat: Host says what it needs of them.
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
	"outrider/atak/mission"
)

// Limits.
const (
	MaxPackage  = 256 << 20      // bytes of one uploaded file
	maxSpool    = 1 << 30        // bytes of one user's uploads and packages to fetch
	spoolTime   = 24 * time.Hour // how long an upload is kept
	maxFileName = 255            // bytes
	progress    = time.Minute    // longest pause inside an upload or a download
)

// PackageType is the media type of a data package that is sent to be opened.
const PackageType = "application/x-zip-compressed"

// Errors that callers tell apart.
var (
	ErrNotFound = errors.New("atak: not found")
	ErrFull     = errors.New("atak: no space for another file")
	ErrTooLarge = errors.New("atak: the file is too large")
	ErrBad      = errors.New("bad request")
)

func bad(format string, args ...any) error { return fmt.Errorf(format+": %w", append(args, ErrBad)...) }

// A Held is the file of a message.
type Held struct {
	ID, Name, Type string
	Size           int64
	Sender         string // the name of the user, for a file that was received
}

// A Host is the bridge, for one user.
type Host interface {
	mission.Session

	// Files lists those of a conversation that have come whole.
	Files(ctx context.Context, in string) ([]Held, error)
	// SendFile returns the message, when that is durable. Repeated under one once, it makes no second.
	SendFile(ctx context.Context, to string, f Held, once string, r io.Reader) (string, error)
	OpenFile(ctx context.Context, id string) (io.ReadCloser, error)
	Read(ctx context.Context, id string)

	Objects(ctx context.Context) ([]cot.Event, error)
	// Tracks returns those of a uid, or with none all.
	Tracks(ctx context.Context, uid string, span mission.Span) ([]geo.Feature, error)
	// Tell says something to the user's clients.
	Tell(text string)
}

// A Depot is that of one user.
type Depot struct {
	Host
	Spool *Spool
	Node  string // names the server in answers
}

// Missions returns those of the user.
func (h Depot) Missions() mission.Service { return mission.Service{Host: h} }

// A Call serves one request; its caller answers an error.
type Call func(Depot, http.ResponseWriter, *http.Request) error

// Calls are the calls by their patterns.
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
	}
}

// allowCopying gives a call the time to copy files. The deadline for reading moves
// too: net/http ends the request's context with it.
func allowCopying(w http.ResponseWriter) error {
	rc, end := http.NewResponseController(w), time.Now().Add(10*progress)
	return errors.Join(rc.SetReadDeadline(end), rc.SetWriteDeadline(end))
}

func (h Depot) serveMissions(w http.ResponseWriter, r *http.Request) error {
	if err := allowCopying(w); err != nil {
		return err
	}
	return h.Missions().Serve(w, r, h.Node)
}

// refuse says no in a chat too: clients show little of an answer.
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

// param finds a query parameter whatever its case: clients differ.
func param(r *http.Request, name string) string {
	for k, v := range r.URL.Query() {
		if strings.EqualFold(k, name) && len(v) > 0 {
			return v[0]
		}
	}
	return ""
}

// WriteJSON answers with a value. Clients expect it under several media types.
func WriteJSON(w http.ResponseWriter, contentType string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("atak: encode answer: %w", err)
	}
	return WriteText(w, contentType, string(b))
}

// WriteText answers; a client that has gone hears nothing.
func WriteText(w http.ResponseWriter, contentType, text string) error {
	w.Header().Set("Content-Type", contentType)
	_, _ = io.WriteString(w, text)
	return nil
}
