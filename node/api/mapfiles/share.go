package mapfiles

import (
	"net/http"

	"outrider/node/api/wire"
	"outrider/node/chat"
	"outrider/node/internal/httpapi/httpd"
	"outrider/node/maps"
)

// Media types of shared files. The web app draws a file of layerType without being asked.
const (
	layerType = "application/vnd.outrider.layer+json"
	tilesType = "application/vnd.pmtiles"
)

// share serves POST /v1/maps/{name}/share: it sends a stored map as a file message.
func (l library) share(w http.ResponseWriter, r *httpd.Request) (int, any, error) {
	draft, err := shareDraft(r)
	if err != nil {
		return 0, nil, err
	}
	file, m, err := l.folder.Open(draft.Name)
	if err != nil {
		return 0, nil, apiError(err)
	}
	defer file.Close()
	if m.Size > chat.MaxFileDefault {
		return 0, nil, httpd.Fail(http.StatusRequestEntityTooLarge, "too_large", "a map that is sent has at most 5 GiB", "cut out a smaller area, or carry it on a USB drive")
	}
	sent, err := r.Session.SendFile(r.Context(), draft, newDeadlineReader(w, r, file))
	return 0, nil, httpd.Created(w, r, sent, err)
}

func shareDraft(r *httpd.Request) (chat.FileDraft, error) {
	draft := chat.FileDraft{Name: r.PathValue("name"), MediaType: layerType}
	if maps.IsTiles(draft.Name) {
		draft.MediaType = tilesType
	}
	var in wire.Draft
	err := r.Decode(&in)
	if err != nil {
		return draft, err
	}
	draft.To, draft.Precedence, draft.TTL, err = httpd.Addressed(r, in)
	if err != nil {
		return draft, err
	}
	draft.Once, err = r.IdempotencyKey()
	return draft, err
}
